// Relay: all decisions of one worker between its clients and its backends. Events go in: bytes,
// time, and sockets that connect or close. The work for the io layer comes out in core().turn. The
// relay has no socket, no clock and no thread.
//
//   client bytes --> ClientReader --> Dialect --> Links, Requests ---------+
//                                                                          | worker, backend
//   client bytes <-- Output <----------------- Delivery <-- LinkReader <---+
//                       ^                         |
//                       +-- a Receiver (Joins) <--+ no reply: Timeouts, LinkRecovery --> LinkCloser
//
// This class passes each event to the part that handles it, and then runs the sessions that the
// event has woken. core.h lists the parts that dialects use. Only the relay's own worker calls it.
#pragma once

#include <memory>
#include <vector>

#include "proxy/relay/backends/fence_lease.h"
#include "proxy/relay/backends/idle_backends.h"
#include "proxy/relay/backends/link_reader.h"
#include "proxy/relay/backends/migration_pause.h"
#include "proxy/relay/backends/script_errors.h"
#include "proxy/relay/backends/timeouts.h"
#include "proxy/relay/clients/client_reader.h"
#include "proxy/relay/clients/shedding.h"
#include "proxy/relay/core.h"
#include "proxy/relay/policy_adoption.h"
#include "proxy/relay/pool_exits.h"
#include "proxy/relay/shards/replica_acks.h"

namespace quorate::relay {

class Relay {
 public:
  /// `facts` must outlive the relay.
  Relay(uint32_t worker, uint64_t seed, ProcessFacts& facts);

  Core& core() { return core_; }
  /// Sets the dialects, which were built on core(). The call must come before the first event.
  void set_dialects(const Dialects& dialects) { core_.dialects = dialects; }
  /// If the plan lacks a pool of the former plan, the io layer must flush before the next event.
  void adopt(std::shared_ptr<const ServingPlan> plan, base::Instant now);
  /// Returns the leaving pools that on_time() has found to be done.
  std::vector<FinishedExit> take_finished_exits() { return exits_.take_finished(); }
  /// Returns true while a rollout must wait for this worker: for its commands under former key
  /// policies, or for the names of its links.
  bool has_old_policies() const;
  std::vector<WorkerReport::Writes> writes() const { return acks_.writes(); }

  // --- clients ---

  Session& open_session(cluster::PoolId pool, uint64_t client_id, base::Instant now);
  /// `begin` points to the session's carry, and the new bytes follow it. After the call, only
  /// Turn::borrowed() may still point into these bytes.
  void on_client_bytes(Session& session, const char* begin, const char* end, base::Instant now);
  /// The socket has taken `count` bytes of the session's output.
  void on_client_sent(Session& session, size_t count, base::Instant now);
  /// The client has closed its sending side.
  void on_client_end(Session& session, base::Instant now);
  /// The socket is gone. The session is freed, or continues without `io` (disconnects.h).
  void on_client_closed(Session& session, base::Instant now);
  /// Drops the output of a session without `io`, and frees the session if it is done.
  void on_unread(Session& session, base::Instant now);

  // --- backends ---

  void on_link_connected(link::Link& link, base::Instant now);
  /// The bytes are laid out as for on_client_bytes().
  void on_link_bytes(link::Link& link, const char* begin, const char* end, base::Instant now);
  void on_link_sent(link::Link& link, size_t count, base::Instant now);
  void on_link_closed(link::Link& link, LinkLoss loss, base::Instant now);
  void on_backend_news(cluster::BackendId id, BackendNews news, base::Instant now);

  // --- the process ---

  /// Handles the timer that Turn::next_deadline() has requested.
  void on_time(base::Instant now);
  /// Returns true if clients were shed. The process' resident memory has just been measured.
  bool on_memory_measured(base::Instant now);
  /// Continues the work that has waited for the measurement, once the shed clients are closed.
  void renew_memory(base::Instant now);
  /// Finishes the turn's work on replies that wait for replicas. The io layer calls it each time
  /// before it writes to the links.
  void before_writing() {
    if (fence_lease_.has_ended()) [[unlikely]]
      renew_fence_lease();
    if (acks_.is_used()) [[unlikely]]
      run_acks();
  }
  /// Returns what the real clients have seen since the first call with this drill's number.
  RecordedPools record_traffic(uint64_t drill, base::Instant now);
  /// Begins the shutdown: each session is closed as soon as its commands are answered.
  void drain(base::Instant now);
  /// Runs `event()` as an event of the relay. Messages for a dialect or a receiver enter here.
  template <class Event>
  void handle(base::Instant now, Event&& event) {
    core_.turn.set_now(now);
    event();
    run_ready_work();
  }

 private:
  void adopt_pool(cluster::PoolId id, Primaries::Changes& changes);
  /// Applies a changed user list, and closes the clients that Dialect::renew_user() rejects.
  void renew_users(cluster::PoolId id);
  /// Runs the links, sessions and receivers that the current event has scheduled.
  void run_ready_work();
  void run_acks();
  void renew_fence_lease();
  void run_ready_work_if_any() {
    if (core_.turn.has_ready_work()) [[unlikely]]
      run_ready_work();
  }

  Core core_;
  Disconnects disconnects_;
  ClientReader client_reader_;
  LinkRecovery recovery_;
  Timeouts timeouts_;
  Handshakes handshakes_;
  ReplyGuard guard_;
  ReplicaAcks acks_;
  ScriptErrors script_errors_;
  LinkReader link_reader_;
  MigrationPause migration_pause_{core_, handshakes_};
  PolicyAdoption adoption_{core_};
  FenceLease fence_lease_{core_};
  IdleBackends idle_backends_{core_};
  Shedding shedding_{core_};
  PoolExits exits_{core_, disconnects_};
  bool draining_ = false;
};

}  // namespace quorate::relay
