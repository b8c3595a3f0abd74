// Profile: one [tls.NAME] with the content of its files, checked and ready for handshakes on both
// sides. A Profile never changes, and all threads may use it.
#pragma once

#include <openssl/types.h>

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "backends/tls/certificate.h"
#include "backends/tls/choice.h"
#include "consensus/base/result.h"

namespace quorate::tls {

/// What a profile is made from.
struct Material {
  std::string name{};
  std::string certificate{};   ///< PEM: the own certificate, then its intermediates; may be empty
  std::string key{};           ///< PEM; empty if `certificate` is
  std::string key_password{};  ///< for an encrypted key
  std::string ca{};            ///< PEM: the trusted certificates; if empty, those of the system
  Clients clients = Clients::kNone;
  Version min_version = Version::k12;
  std::string ciphers{};      ///< see ciphers.h; empty for the default
  std::string server_name{};  ///< sent and expected when connecting; if empty, the address's host
  Verify verify = Verify::kFull;
  UserFrom user_from = UserFrom::kNone;
  bool is_pinned = false;  ///< `ca` is the other end's own certificate, whatever its dates are
};

struct Mistake {
  std::string_view key;  ///< of [tls.NAME]: certificate, key, key_password, ca or ciphers
  std::string message;
};

class Profile {
 public:
  /// Reports unreadable PEM, a key that does not fit, and unknown ciphers. The dates are the
  /// caller's concern: see mistakes_at(). The first call runs self_test(); if that fails, every
  /// call fails.
  static base::Result<std::shared_ptr<const Profile>, std::vector<Mistake>> make(
      const Material& material);
  Profile(const Profile&) = delete;
  Profile& operator=(const Profile&) = delete;
  ~Profile();

  /// Reports each needed certificate (chain.h) that is not valid at `now`, and a `ca` without any
  /// valid certificate.
  std::vector<Mistake> mistakes_at(std::chrono::sys_seconds now) const;
  /// Returns true if a client that connects to `host`, a name or an IP address, accepts the name of
  /// the own certificate.
  bool covers(const std::string& host) const;
  /// Returns why another holder of this profile would refuse the own certificate, from a server or
  /// from a client. Returns nullopt if it would not.
  std::optional<std::string> why_untrusted(bool as_server) const;

  /// The own certificate and its intermediates. Empty if the profile has none.
  const std::vector<Certificate>& chain() const { return chain_; }
  /// The certificates of `ca`. Empty if the system's are used.
  const std::vector<Certificate>& authorities() const { return authorities_; }
  /// Changes with the content of `certificate` or `ca`: 64 hexadecimal digits.
  const std::string& fingerprint() const { return fingerprint_; }
  /// The Material, without the content of the files and without the password.
  const Material& options() const { return options_; }
  /// Differs between profiles whose tickets must not be mixed: 31 bytes.
  const std::string& ticket_scope() const { return ticket_scope_; }
  SSL_CTX* context() const { return context_; }

 private:
  Profile() = default;
  static base::Result<std::shared_ptr<const Profile>, std::vector<Mistake>> make_untested(
      const Material& material);
  void use_certificate(const Material& material, std::vector<Mistake>& mistakes);
  void use_authorities(const Material& material, std::vector<Mistake>& mistakes);

  SSL_CTX* context_ = nullptr;
  Material options_;
  std::vector<Certificate> chain_;
  std::vector<Certificate> authorities_;
  std::string fingerprint_;
  std::string ticket_scope_;
};

}  // namespace quorate::tls
