// What the operator learns about TLS: metrics, expired certificates and failed handshakes. Pure.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "backends/tls/tally.h"
#include "consensus/base/time.h"
#include "proxy/config/settings.h"
#include "proxy/control/timeline/event_batch.h"

namespace quorate::control {

/// Returns an empty text if the settings have no profile.
std::string render_tls_metrics(const config::Settings& settings, const tls::Tally::Counts& counts,
                               std::chrono::sys_seconds now);

/// Returns a sentence for each file that has expired, in the profiles that are in use.
std::vector<std::string> expired_certificates(const config::Settings& settings,
                                              std::chrono::sys_seconds now);

/// Returns true if a listener's certificate has expired, and a load balancer has no other listener
/// to send clients to.
bool have_listeners_expired(const config::Settings& settings, std::chrono::sys_seconds now);

/// Gives each party and reason at most one line a minute. The first failure gets its line at once.
class HandshakeLog {
 public:
  static constexpr base::Duration kPause = std::chrono::minutes(1);

  void on_counts(const tls::Tally::Counts& counts, base::Instant now, EventBatch& batch);

 private:
  struct Told {
    uint64_t total = 0;
    base::Instant pause_ends{};
  };
  std::array<std::array<Told, tls::kReasonNames.size()>, tls::kPartyNames.size()> told_{};
};

}  // namespace quorate::control
