// TrafficRecorder: one worker's record of what the real clients see during a drill. Meter feeds it.
//
// The control thread asks for the record again and again, and the counting stops by itself when the
// questions stop. So a drill that ends in any way leaves no cost behind.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "proxy/relay/shared/recorded_traffic.h"
#include "proxy/session/session.h"

namespace quorate::relay {

/// A wait of this length is a pause: it is never left to sampling, and its client counts as hit.
inline constexpr base::Duration kClientPause = std::chrono::milliseconds(50);

class TrafficRecorder {
 public:
  bool is_on(base::Instant now) const { return now < until_; }
  /// Keeps the counting on. Another drill's number starts the counts at 0.
  void renew(uint64_t drill, base::Instant now);

  /// Counts a command that has ended. `waited` is nullopt for a blocking command.
  void on_command(const session::Session& session, std::optional<base::Duration> waited,
                  std::optional<link::Failure> failure);
  /// Notes the wait of a command that is still open.
  void on_waiting(const session::Session& session, base::Duration waited);
  /// Returns the counts, and starts a new period for RecordedTraffic::longest_us and waiting_us.
  RecordedPools take();

 private:
  static constexpr base::Duration kTimeout = std::chrono::seconds(10);
  /// The bound of each pool's table. A new client then replaces the client that was hit least.
  static constexpr size_t kMaxClients = 128;
  static constexpr size_t kNameBytes = 64;

  struct Pool {
    RecordedTraffic seen;
    std::map<std::pair<std::string, std::string>, AffectedClient> clients;  ///< by host and name
  };

  static AffectedClient& client_of(Pool& pool, const session::Session& session);

  uint64_t drill_ = 0;
  base::Instant until_ = base::Instant::min();
  std::map<cluster::PoolId, Pool> pools_;
};

}  // namespace quorate::relay
