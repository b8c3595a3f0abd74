// Failure: why a TLS connection did not begin, or ended early.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

namespace quorate::tls {

enum class Reason : uint8_t {
  kTimeout,
  kOverload,  ///< closed to make room for a newer handshake
  kClosed,    ///< the other end closed the connection during the handshake
  kNotTls,
  kVersion,
  kCipher,
  kNoCertificate,
  kUntrusted,
  kExpired,  ///< or not valid yet
  kWrongName,
  kRefused,  ///< the other end does not accept this end's certificate
  kBadRecord,
  kProtocol,
};

/// The labels of the metric, by Reason.
inline constexpr std::array<std::string_view, 13> kReasonNames{
    "timeout",   "overload", "closed",     "not_tls", "version",    "cipher",  "no_certificate",
    "untrusted", "expired",  "wrong_name", "refused", "bad_record", "protocol"};

struct Failure {
  Reason reason = Reason::kProtocol;
  std::string why;  ///< for the operator; has no text from the other end
};

/// Explains an alert that the other end has sent (RFC 8446, section 6).
Failure failure_of_alert(uint8_t description);

}  // namespace quorate::tls
