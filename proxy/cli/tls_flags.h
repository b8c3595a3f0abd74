// The options with which a command connects over TLS. They have the names of redis-cli's options.
#pragma once

#include <string>

#include "backends/tls/choice.h"
#include "backends/tls/profile.h"
#include "consensus/base/result.h"

namespace CLI {
class App;
}

namespace quorate::cli {

struct TlsFlags {
  bool tls = false;
  std::string cacert{};  ///< the path of a file, as are `cert` and `key`
  std::string cert{};
  std::string key{};
  std::string sni{};
  bool insecure = false;

  bool operator==(const TlsFlags&) const = default;
};

/// Adds --tls, --cacert, --cert, --key, --sni and --insecure. `prefix` is empty, or a word such as
/// "source-". `whom` names the other end in the help: "the source". `flags` must outlive `command`.
void add_tls_flags(CLI::App& command, TlsFlags& flags, const std::string& prefix,
                   const std::string& whom);

/// Returns a Choice for TLS, whatever `flags.tls` says, or an error message that names the option.
/// `material` has the values for the options that are not given.
base::Result<tls::Choice, std::string> choice_of(const TlsFlags& flags,
                                                 const std::string& prefix = {},
                                                 tls::Material material = {});

}  // namespace quorate::cli
