// ObserverCore: the core of an observer (a proxy without a vote). Events and time in, output out.
//
// The ObserverCore connects to one voter, receives a snapshot of the map and then each change, and
// uses the same apply() as the voters. If the connection closes or times out, the ObserverCore
// tries the next voter, and keeps its current map meanwhile. Requests are forwarded to the voter.
// Each Keepalive is confirmed at once, so no timer fires while the voter is well.
//
// Each move costs a voter a handshake, so thousands of moves would prolong an overload. An observer
// therefore waits longer if it runs late itself, or has just left several voters in vain.
//
// The class does no I/O, reads no clock, runs no health checks, and is not thread-safe.
// subscription.cpp handles the connection and the map; observer_core.cpp handles time, requests and
// output.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/base/random.h"
#include "consensus/group/connectivity.h"
#include "consensus/group/local_health.h"
#include "consensus/group/messages.h"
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
  ObserverCore(const ObserverCore&) = delete;
  ObserverCore& operator=(const ObserverCore&) = delete;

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
  /// An idle observer gets fewer Keepalives, and so needs longer to notice a silent voter.
  void set_idle(bool is_idle, Instant now);

  /// Starts a request. Its outcome appears in exactly one output.
  void request(RequestId id, Request request, Instant now);

  ObserverOutput take_output();
  Instant next_deadline() const;

  const cluster::ClusterMap& map() const { return map_; }
  /// Returns the voter's table, which is empty without a voter. Never returns nullptr.
  std::shared_ptr<const Connectivity> connectivity() const { return connectivity_; }
  ObserverCoreStatus status(Instant now) const;

 private:
  enum class Link : uint8_t { kNone, kConnecting, kOpen };
  struct Pending {
    std::optional<RequestId> id;  ///< nullopt for the request that opens this process's session
    Request what;
    Instant deadline{};
    bool sent = false;
  };

  // subscription.cpp
  void connect();
  void lose();
  void leave(const std::string& why);
  Duration wanted_interval() const;
  void adjust_interval();
  Duration timeout() const { return interval_ * options_.max_missed_keepalives; }
  size_t failed_rounds() const;
  Instant deadline_of_link() const;
  void check_link();
  void handle(Piece message);
  void handle(const Changes& message);
  void handle(const Keepalive& message);
  void handle(const ProposeEnd& message);
  void handle(const Goodbye& message);
  void handle(Advertisements message);
  void send_health();
  void take_map(const std::string& bytes);
  bool apply(const FeedEntry& entry);
  void become_outdated(const std::string& why);
  void watch_map();
  void confirm();
  bool is_ahead_of_only_voter() const;
  void check_whether_behind();
  std::vector<std::string> known_voters() const;

  // observer_core.cpp
  void send(const ObserverMessage& message);
  void send_waiting();
  void start(std::optional<RequestId> id, Request what);
  void finish(uint64_t number, Outcome outcome);
  void expire_requests();
  void want_session();
  void note(EventKind kind, std::string text) { output_.events.push_back({kind, std::move(text)}); }

  ProcessInfo process_;
  Options options_;
  base::Random random_;
  Instant now_;

  // The connection.
  std::vector<std::string> voters_;  ///< the initial addresses
  std::string voter_;
  raft::MemberId voters_id_{};
  cluster::Program voters_program_;
  Link link_ = Link::kNone;
  const bool goes_backwards_ = random_.below(2) == 0;  ///< through the list of voters
  bool is_idle_ = false;
  Duration interval_{};
  LocalHealth local_health_;
  Duration leaderless_timeout_{};     ///< on this connection
  bool has_excused_silence_ = false;  ///< since the last message
  bool heard_anything_ = false;       ///< on this connection
  size_t tries_ = 0;                  ///< attempts since a voter last brought the map up to date
  Instant next_try_{};
  Instant heard_{};  ///< the time of the last message, or the start of the attempt to connect
  Instant led_{};    ///< the last time that the voter knew a leader
  bool is_leaderless_ = false;  ///< the last Keepalive of any voter has named no leader
  raft::Term term_ = 0;
  std::optional<MemberId> leader_;  ///< as last reported by the voter
  Instant next_confirm_{};
  uint64_t messages_ = 0;  ///< Pieces and Changes on this connection

  // The map.
  cluster::ClusterMap map_;
  bool has_map_ = false;
  bool map_changed_ = false;
  std::string snapshot_;  ///< the pieces received so far
  Index voters_index_ = 0;
  Instant behind_since_;
  /// The voter's later entries continue another history, so the map stays until a recovery.
  bool is_voter_set_back_ = false;
  std::string outdated_;  ///< ObserverCoreStatus::outdated
  SessionId session_{};

  // Link states.
  HealthSummary health_;
  std::shared_ptr<const Connectivity> connectivity_ = std::make_shared<const Connectivity>();

  // Requests.
  uint64_t last_request_ = 0;
  std::map<uint64_t, Pending> pending_;
  bool session_asked_ = false;
  Instant next_session_try_{};
  int busy_refusals_ = 0;        ///< in a row
  std::string session_refusal_;  ///< the last refusal, so that it is logged only once
  Index session_index_ = 0;      ///< the session is not expected in the map before this index

  ObserverOutput output_;
};

}  // namespace quorate::group
