// ObserverCore: the core of an observer (a proxy without a vote). Events and time in, output out.
//
// The ObserverCore connects to one voter, receives a snapshot of the map and then each change, and
// uses the same apply() as the voters. If the connection closes or times out, the ObserverCore
// tries the next voter, and keeps its current map meanwhile. Requests are forwarded to the voter.
//
// The class does no I/O, reads no clock, runs no health checks, and is not thread-safe.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/group/connectivity.h"
#include "consensus/group/options.h"
#include "consensus/group/output.h"

namespace quorate::group {

struct ObserverCoreStatus {
  std::string voter;               ///< the address of the current voter; may be empty
  bool connected = false;          ///< the voter has sent a message on this connection
  Index index = 0;                 ///< the last applied index
  raft::Term term = 0;             ///< the term last reported on this connection, or 0
  std::optional<MemberId> leader;  ///< the leader last reported on this connection
  Index voters_index = 0;          ///< the voter's last reported applied index
  /// The time since which the map may be stale, or kNever. The proxy keeps serving a stale map.
  Instant behind_since = base::kNever;
  bool is_voter_set_back = false;  ///< the only voter has lost entries that this observer has
  SessionId session{};
  /// The reason why this program is too old to apply further changes, or empty.
  std::string outdated;

  Index behind_by() const { return voters_index > index ? voters_index - index : 0; }
};

class ObserverCore {
 public:
  /// `voters` are the initial addresses; the map supplies more. `seed` must differ at each start.
  ObserverCore(ProcessInfo process, const Options& options, std::vector<std::string> voters,
               uint64_t seed, Instant now);
  ~ObserverCore();

  // ---- Events. `now` never goes back. on_message() returns false if the message is invalid; the
  // caller must then close the connection.

  /// `member` and `program` are the voter's, from the handshake.
  void on_connected(raft::MemberId member, const cluster::Program& program, Instant now);
  /// Reports that the connection has closed, or that connecting has failed.
  void on_lost(Instant now);
  [[nodiscard]] bool on_message(std::string_view bytes, Instant now);
  /// Passes consecutive failures of this process's client traffic at a backend on to the voter.
  void on_traffic(BackendSerial backend, uint32_t failures_in_a_row, Instant now);
  void on_time(Instant now);
  /// Sets what the other proxies learn about this proxy's service.
  void set_health(HealthSummary health);
  /// Replaces the initial addresses after a reload of the configuration.
  void set_voters(std::vector<std::string> voters);

  /// Starts a request. Its outcome appears in exactly one output.
  void request(RequestId id, Request request, Instant now);

  ObserverOutput take_output();
  Instant next_deadline() const;

  const cluster::ClusterMap& map() const;
  std::shared_ptr<const cluster::ClusterMap> published() const;
  /// Returns the voter's table, which is empty without a voter. Never returns nullptr.
  std::shared_ptr<const Connectivity> connectivity() const;
  ObserverCoreStatus status(Instant now) const;

 private:
  class State;
  std::unique_ptr<State> state_;
};

}  // namespace quorate::group
