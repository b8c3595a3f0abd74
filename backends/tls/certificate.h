// Certificate: the names and dates of an X.509 certificate, as plain values.
#pragma once

#include <openssl/types.h>

#include <chrono>
#include <string>
#include <vector>

namespace quorate::tls {

/// The names come from another party. They may contain any bytes, so escape them for output.
struct Certificate {
  std::string subject{};                   ///< as in RFC 2253: "CN=app,O=shop"
  std::string common_name{};               ///< UTF-8; empty if the subject has none, or several
  std::vector<std::string> dns_names{};    ///< the subject alternative names of type DNS
  std::vector<std::string> other_names{};  ///< those of the types URI, e-mail and IP address
  /// In seconds, because a certificate may last until the year 9999.
  std::chrono::sys_seconds not_before{};
  std::chrono::sys_seconds not_after{};
  std::string issuer{};  ///< like `subject`

  static Certificate of(const X509& x509);
};

std::chrono::sys_seconds end_of(const X509& x509);

}  // namespace quorate::tls
