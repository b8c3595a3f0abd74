#include "backends/tls/failure.h"

#include <openssl/ssl.h>

namespace quorate::tls {

Failure failure_of_alert(uint8_t description) {
  const std::string name = description == SSL_AD_CERTIFICATE_REQUIRED
                               ? "certificate required"
                               : SSL_alert_desc_string_long(description);
  const std::string said = " (alert: " + name + ")";
  switch (description) {
    case SSL_AD_CLOSE_NOTIFY:
      return {Reason::kClosed, "the other end closed the connection during the handshake"};
    case SSL_AD_PROTOCOL_VERSION:
      return {Reason::kVersion, "the two ends have no version of TLS in common" + said};
    case SSL_AD_HANDSHAKE_FAILURE:
    case SSL_AD_INSUFFICIENT_SECURITY:
      return {Reason::kRefused,
              "the other end needs a client certificate, or another cipher" + said};
    case SSL_AD_CERTIFICATE_REQUIRED:
      return {Reason::kRefused, "the other end needs a client certificate" + said};
    case SSL_AD_BAD_CERTIFICATE:
    case SSL_AD_UNSUPPORTED_CERTIFICATE:
    case SSL_AD_CERTIFICATE_REVOKED:
    case SSL_AD_CERTIFICATE_EXPIRED:
    case SSL_AD_CERTIFICATE_UNKNOWN:
    case SSL_AD_UNKNOWN_CA:
    case SSL_AD_ACCESS_DENIED:
    case SSL_AD_DECRYPT_ERROR:
      return {Reason::kRefused, "the other end refuses our certificate" + said};
    default: return {Reason::kProtocol, "the other end reports an error" + said};
  }
}

}  // namespace quorate::tls
