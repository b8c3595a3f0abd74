// Choice: says whether a connection uses TLS, and with which profile. Addresses and plans carry a
// Choice, so they need no header of OpenSSL.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

namespace quorate::tls {

class Profile;

/// What a listener asks of its clients.
enum class Clients : uint8_t {
  kNone,      ///< no certificate
  kOptional,  ///< a valid certificate, or none
  kRequired,  ///< a valid certificate
};
enum class Version : uint8_t { k12, k13 };
/// What a connecting side checks in the server's certificate.
enum class Verify : uint8_t {
  kFull,  ///< the CA and the name
  kCa,    ///< only the CA
  kNone,
};
/// The part of a client's certificate that names a user.
enum class UserFrom : uint8_t { kNone, kCommonName, kAlternativeName };

/// The other end of a connection.
enum class Party : uint8_t {
  kClient,
  kBackend,
  /// Both ends must show a certificate of the profile's CA, whatever `clients` and `verify` say.
  /// The caller compares the names.
  kMember,
  kAdmin,
};

struct Choice {
  std::string name{};  ///< the NAME of [tls.NAME]; empty for a plain connection
  std::shared_ptr<const Profile> profile{};  ///< set if `name` is; a reload makes a new one
  /// The DNS name that gave the address to connect to. Empty if the address is the name.
  std::string resolved_from{};

  explicit operator bool() const { return !name.empty(); }
  /// New certificates do not make another Choice, so they close no connection.
  bool operator==(const Choice& other) const { return name == other.name; }
};

}  // namespace quorate::tls
