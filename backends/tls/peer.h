// Peer: what a finished handshake has shown about the other end.
#pragma once

#include <optional>
#include <string>

#include "backends/tls/certificate.h"

namespace quorate::tls {

struct Peer {
  std::optional<Certificate> certificate{};  ///< only if it was verified
  std::string version{};                     ///< "TLSv1.3"
  std::string cipher{};                      ///< OpenSSL's name
  bool is_resumed = false;
};

}  // namespace quorate::tls
