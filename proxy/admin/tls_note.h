// A proxy whose admin port has TLS leaves a note beside its token. With the note, the commands of
// the proxy's user need no options, so a container's health check and systemd's reload keep
// working. A command trusts exactly the certificate that the proxy has loaded, whatever the files
// contain by now. The note contains no secret.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "proxy/config/settings.h"

namespace quorate::admin {

struct TlsNote {
  std::string host{};    ///< of admin.listen
  std::string served{};  ///< PEM: the port's certificate
  /// The paths of a client's certificate and key. Both are empty unless the port requires them.
  std::string certificate{};
  std::string key{};
};

/// Returns the [tls.NAME] of the admin port, with absolute paths. REQUIRES: the port has TLS.
config::TlsSettings tls_of_admin(const config::Settings& settings, const std::string& config_file);

/// Writes the note, or removes it if the port has no TLS. Returns an error message, or
/// nullopt.
std::optional<std::string> leave_tls_note(uint16_t port, const config::Settings& settings,
                                          const std::string& config_file);
std::optional<TlsNote> find_tls_note(uint16_t port);

}  // namespace quorate::admin
