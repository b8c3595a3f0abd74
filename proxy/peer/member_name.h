// The rule by which a certificate names a member. The peer port and `quorate check` use it.
#pragma once

#include <algorithm>
#include <string_view>

#include "backends/tls/certificate.h"

namespace quorate::peer {

/// Returns true if the common name, or a DNS name, equals `member`. Wildcards do not count, nor
/// does "member.domain": the owner of another domain could then pose as the member.
inline bool names_member(const tls::Certificate& certificate, std::string_view member) {
  if (member.empty()) return false;
  return certificate.common_name == member ||
         std::ranges::find(certificate.dns_names, member) != certificate.dns_names.end();
}

}  // namespace quorate::peer
