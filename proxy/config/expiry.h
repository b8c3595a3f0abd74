// Expiry: when the certificates of a profile end. `quorate check`, the status and the metrics all
// ask here, so they agree.
#pragma once

#include <chrono>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/config/settings.h"

namespace quorate::config {

inline constexpr std::chrono::days kExpiryNotice{14};

struct Expiry {
  std::string profile;
  std::string_view file;  ///< the key of the profile: "certificate" or "ca"
  std::string subject;
  std::chrono::sys_seconds not_after;

  bool is_near(std::chrono::sys_seconds now) const { return not_after - now < kExpiryNotice; }
  /// Returns "CN=app expires in 3 days, on 2030-01-04 12:00 UTC", or "CN=app expired on …".
  std::string text(std::chrono::sys_seconds now) const;
  /// Returns text() after its key: "tls.site.ca: CN=app expires …".
  std::string line(std::chrono::sys_seconds now) const;
};

/// Returns the certificate of each file that expires first. A bundle of CAs often has old ones, so
/// an expired CA counts only if all have expired. For the own chain, see backends/tls/chain.h.
std::vector<Expiry> expiries_of(const TlsSettings& settings, std::chrono::sys_seconds now);

}  // namespace quorate::config
