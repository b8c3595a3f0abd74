#include "proxy/control/metrics/tls_report.h"

#include <fmt/format.h>

#include <algorithm>

#include "proxy/config/address.h"
#include "proxy/config/expiry.h"
#include "proxy/config/tls_profiles.h"
#include "proxy/control/metrics/metrics_page.h"

namespace quorate::control {
namespace {

bool uses_profile(const config::Settings& settings, const std::string& name) {
  const auto in_address = [&](const config::Address& address) { return address.tls.name == name; };
  const auto in_pool = [&](const config::PoolSettings& pool) {
    return pool.backend_tls.name == name || std::ranges::any_of(pool.listen, in_address) ||
           std::ranges::any_of(pool.sentinel_listen, in_address) ||
           std::ranges::any_of(pool.backends, in_address, &config::BackendSettings::address);
  };
  return settings.admin.tls.name == name || settings.cluster.tls.name == name ||
         std::ranges::any_of(settings.pools, in_pool);
}

}  // namespace

std::string render_tls_metrics(const config::Settings& settings, const tls::Tally::Counts& counts,
                               std::chrono::sys_seconds now) {
  if (settings.tls.empty()) return {};
  MetricsPage page;
  page.family(
      "quorate_tls_certificate_expiry_seconds",
      "Seconds left until the first loaded certificate of the file expires; negative afterwards.");
  for (const config::TlsSettings& profile : settings.tls) {
    for (const config::Expiry& expiry : config::expiries_of(profile, now)) {
      page.sample(fmt::format(R"(profile="{}",file="{}")", expiry.profile, expiry.file),
                  (expiry.not_after - now).count());
    }
  }
  page.family("quorate_tls_handshakes_total", "TLS handshakes that have succeeded.");
  for (size_t party = 0; party < counts.size(); ++party) {
    page.sample(fmt::format(R"(party="{}",kind="full")", tls::kPartyNames[party]),
                counts[party].full);
    page.sample(fmt::format(R"(party="{}",kind="resumed")", tls::kPartyNames[party]),
                counts[party].resumed);
  }
  page.family("quorate_tls_handshake_failures_total",
              "TLS handshakes that have failed, and connections that a TLS error has ended.");
  for (size_t party = 0; party < counts.size(); ++party) {
    for (size_t reason = 0; reason < tls::kReasonNames.size(); ++reason) {
      page.sample(fmt::format(R"(party="{}",reason="{}")", tls::kPartyNames[party],
                              tls::kReasonNames[reason]),
                  counts[party].failures[reason].total);
    }
  }
  return page.take();
}

std::vector<std::string> expired_certificates(const config::Settings& settings,
                                              std::chrono::sys_seconds now) {
  std::vector<std::string> sentences;
  for (const config::TlsSettings& profile : settings.tls) {
    for (const config::Expiry& expiry : config::expiries_of(profile, now)) {
      if (expiry.not_after < now && uses_profile(settings, profile.name))
        sentences.push_back(expiry.line(now));
    }
  }
  return sentences;
}

bool have_listeners_expired(const config::Settings& settings, std::chrono::sys_seconds now) {
  const auto is_over = [now](const config::Expiry& expiry) {
    return expiry.file == "certificate" && expiry.not_after < now;
  };
  bool has_expired = false;
  for (const config::PoolSettings& pool : settings.pools) {
    for (const config::Address& address : pool.listen) {
      const config::TlsSettings* profile = config::find_profile(settings, address.tls.name);
      if (profile != nullptr && std::ranges::any_of(config::expiries_of(*profile, now), is_over)) {
        has_expired = true;
      } else if (!address.is_unix() && !config::is_loopback(address)) {
        return false;
      }
    }
  }
  return has_expired;
}

void HandshakeLog::on_counts(const tls::Tally::Counts& counts, base::Instant now,
                             EventBatch& batch) {
  for (size_t party = 0; party < counts.size(); ++party) {
    for (size_t reason = 0; reason < tls::kReasonNames.size(); ++reason) {
      const tls::Tally::Failures& failures = counts[party].failures[reason];
      Told& told = told_[party][reason];
      if (failures.total == told.total || now < told.pause_ends) continue;
      batch.lines.push_back({EventLevel::kWarn,
                             "TLS handshakes failed",
                             {{"party", std::string(tls::kPartyNames[party])},
                              {"reason", std::string(tls::kReasonNames[reason])},
                              {"times", std::to_string(failures.total - told.total)},
                              {"last_address", failures.last_address},
                              {"last_why", failures.last_why}}});
      told = {failures.total, now + kPause};
    }
  }
}

}  // namespace quorate::control
