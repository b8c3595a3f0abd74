#include "proxy/config/expiry.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "backends/tls/chain.h"
#include "backends/tls/profile.h"
#include "consensus/base/format.h"

namespace quorate::config {

std::string Expiry::text(std::chrono::sys_seconds now) const {
  const std::string name = subject.empty() ? "the certificate" : subject;
  if (not_after < now) return fmt::format("{} expired on {}", name, base::format_date(not_after));
  const auto days = std::chrono::floor<std::chrono::days>(not_after - now).count();
  const std::string left =
      days == 0 ? "less than a day" : base::counted(static_cast<uint64_t>(days), "day");
  return fmt::format("{} expires in {}, on {}", name, left, base::format_date(not_after));
}

std::string Expiry::line(std::chrono::sys_seconds now) const {
  return fmt::format("tls.{}.{}: {}", profile, file, text(now));
}

std::vector<Expiry> expiries_of(const TlsSettings& settings, std::chrono::sys_seconds now) {
  std::vector<Expiry> expiries;
  if (settings.loaded.profile == nullptr) return expiries;
  const auto add = [&](std::string_view file, const std::vector<tls::Certificate>& all,
                       auto order) {
    const auto first = std::ranges::min_element(all, {}, order);
    if (first != all.end())
      expiries.push_back({settings.name, file, first->subject, first->not_after});
  };
  const tls::Profile& profile = *settings.loaded.profile;
  add("certificate", tls::certification_path(profile.chain(), profile.authorities(), now),
      &tls::Certificate::not_after);
  add("ca", profile.authorities(), [now](const tls::Certificate& one) {
    return std::pair(one.not_after < now, std::chrono::abs(one.not_after - now));
  });
  return expiries;
}

}  // namespace quorate::config
