// World: proxies with the production coordinator, model backends, clients and a network, all in
// virtual time. One seed determines everything.
//
//   clients ─ proxies ═══ backends     connections keep their order and may be cut;
//                ║                     requests on a cut connection may still run late
//                ╚═══ other proxies    forwards behave in the same way
//   the group                          has one map, which proxies receive late
//
// A world checks that each key's history is linearizable, that each version has one state, and that
// service resumes after the faults. Commands repair much by themselves, so half of the worlds first
// pause their clients: the group's record, the fences and the replicas must then agree.
//
// In a world with transactions, the calls on all keys must be strictly serializable
// (serial_history.h), locks and records must follow their rules (lock_audit.h), and none may be
// left at the end. The slot of the records suffers the same faults as the other slots.
//
// A byzantine world has a liar among its backends, and an end of its own (byzantine.cpp).
//
// Not simulated: several workers in a proxy, slots without keys, the group's own choice of owners,
// a live proxy whose session ends, `pool recover`, and the relay between clients and coordinator.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "consensus/base/random.h"
#include "consensus/cluster/cluster_change.h"
#include "proxy/drill/canary/history.h"
#include "proxy/quorum/coordinator.h"
#include "tests/simulation/kit/disk.h"
#include "tests/simulation/kit/event_queue.h"
#include "tests/simulation/quorum/counts.h"
#include "tests/simulation/quorum/liar.h"
#include "tests/simulation/quorum/lock_audit.h"
#include "tests/simulation/quorum/owned.h"
#include "tests/simulation/quorum/profile.h"
#include "tests/simulation/quorum/serial_history.h"
#include "tests/simulation/quorum/simulated_server.h"
#include "tests/simulation/quorum/workload.h"

namespace quorate::quorum_simulation {

namespace acceptor = redis::acceptor;
using base::Duration;
using base::Instant;
using canary::Event;
using canary::EventOutcome;
using canary::History;
using canary::Verb;

/// The wall time at which a world begins. A proxy's clock differs by at most the skew.
inline constexpr std::chrono::microseconds kWallEpoch{1'000'000'000};
inline constexpr std::chrono::microseconds kLargestSkew{20'000};

/// Returns the run_id that a server process reports.
std::string run_id_of(uint32_t backend, uint64_t process);

class World : private kit::EventQueue {
 public:
  /// With `runs_scripts`, backends also run the real scripts. The world is otherwise the same.
  World(uint64_t seed, Mix mix, bool verbose, bool runs_scripts);
  /// Throws a Violation if a check fails.
  void run();

  const Profile& profile() const { return profile_; }
  const Counts& counts() const { return counts_; }
  using EventQueue::cases;
  uint64_t trace() const { return trace_; }
  /// Returns true if the search for a serial order has reached its bound.
  bool is_undecided() const { return is_undecided_; }

 private:
  using File = std::shared_ptr<const SimulatedServer>;
  struct Backend {
    File memory() const { return std::make_shared<SimulatedServer>(server); }

    SimulatedServer server;
    cluster::Nonce incarnation{};
    Instant paused_until{};
    uint64_t process = 0;  // incremented at each start
    kit::Disk<File> disk{cluster::Persistence::kSnapshots};
  };
  struct Connection {
    bool up = true;
    uint64_t epoch = 1;
    Instant last_there{};
    Instant last_batched_there{};
    Instant last_back{};
    std::deque<quorum::RequestId> unanswered;
  };
  struct Pending {
    uint32_t key = 0;
    size_t event = 0;
    uint32_t client = 0;
    bool is_transaction = false;
  };
  struct Proxy {
    std::unique_ptr<quorum::Coordinator> coordinator;
    uint64_t life = 0;  // incremented at each start
    cluster::SessionId session{};
    Instant paused_until{};
    int64_t skew_us = 0;
    Instant wakes_at{};
    bool is_leaving = false;
    std::shared_ptr<const cluster::ReplicaTable> told;
    std::map<uint64_t, Pending> pending;
    std::vector<Connection> connections;
    std::deque<std::function<void(Proxy&)>> deferred;  ///< events queued during a pause
  };
  struct ForwardedCommand {
    uint32_t from = 0;
    uint64_t from_life = 0;
    uint64_t link_epoch = 0;
    quorum::ForwardId id{};
  };
  struct PeerLink {
    bool up = true;
    uint64_t epoch = 1;
    Instant last[2]{};
  };
  struct Client {
    uint32_t proxy = 0;
    uint32_t under_way = 0;
    uint32_t connection = 0;
    std::vector<test::Call> plan;  ///< the next calls, in a world with transactions
    std::vector<size_t> watches;   ///< the WATCH calls for the last call of `plan`
  };
  struct Key {
    std::string name;
    bool is_list = false;
    uint32_t sent = 0;
    History history;
  };

  // world.cpp: the trace, clients, final checks
  Duration delay();
  void note(const std::string& line);
  void client_turn(uint32_t client);
  void submit(uint32_t client, uint32_t key, Verb verb);
  void end_of(Proxy& proxy, uint64_t id, quorum::End end, std::string_view reply);
  void check_owners() const;
  void check_damage_reports() const;
  void wake_owners();
  void final_reads();
  void check();
  void check_histories() const;
  void add_counters();
  bool all_ended() const;

  // calls.cpp: the clients of a world with transactions or with a liar
  void add_workload();
  void call_turn(uint32_t client);
  void submit_call(uint32_t client, test::Call call);
  void end_call(size_t place, EventOutcome known, std::string_view reply);
  void note_published(std::string_view messages);
  void final_calls();
  void check_messages();
  void check_calls();

  // locks.cpp: locks and records on the backends
  void add_record_keys();
  void on_written(uint32_t proxy, uint32_t backend, const std::string& key);
  void strike(uint32_t proxy, uint16_t slot);
  void check_nothing_left() const;

  // byzantine.cpp: the liar, rewrites, and the end of a byzantine world
  void add_liar();
  bool is_liar(uint32_t backend) const { return liar_ && backend == profile_.liar; }
  Liar::Reply answer_of(uint32_t backend, uint32_t proxy, const acceptor::Request& request);
  bool has_vacant_place() const;
  void raise_watermark(cluster::SlotRun& run, const base::Version& watermark);
  void outlast_liar();
  /// Runs the world until `check` passes. Throws its Violation if that takes too long.
  void wait_for(const std::function<void()>& check);
  void check_settled();
  void call_on_each_key(const std::function<test::Words(size_t)>& command_on);
  bool is_liar_accused() const;
  void check_forger_is_accused();
  void end_lies();
  void wait_until_freed();
  void damage_once(const std::string& key);

  // network.cpp: carrying out the coordinators' output
  /// Returns what a message between the two takes besides delay().
  Duration distance(uint32_t proxy, uint32_t backend) const;
  void on_proxy(uint32_t proxy, std::function<void(Proxy&)> what);
  void on_proxy_later(uint32_t proxy, uint64_t life, Instant when,
                      std::function<void(Proxy&)> what);
  void run_deferred(uint32_t proxy, uint64_t life);
  void carry_out(uint32_t proxy);
  void send(uint32_t proxy, quorum::RequestId id, cluster::BackendSerial backend,
            const acceptor::Request& request);
  struct Journey {
    uint32_t proxy = 0;
    uint64_t life = 0;
    uint32_t backend = 0;
    uint64_t process = 0;
    uint64_t epoch = 0;
    quorum::RequestId id{};
    std::shared_ptr<test::OwnedRequest> request;
  };
  void arrive(const Journey& journey, bool is_late);
  /// Without an answer, the request is lost after its timeout.
  void send_back(const Journey& journey, std::shared_ptr<test::OwnedAnswer> answer, Duration wait);
  void cut(uint32_t proxy, uint32_t backend);
  PeerLink& link(uint32_t a, uint32_t b) { return links_[{std::min(a, b), std::max(a, b)}]; }
  void forward(uint32_t proxy, const quorum::Output::Forwarded& forwarded);
  /// Returns the time at which the forward arrives. Its sender loses the owner, before or after.
  Instant strike_forward(uint32_t from, uint32_t to, Instant arrives);
  void forwarded_command_ended(uint32_t proxy, quorum::ForwardedCommandId id, quorum::End end,
                               std::string reply, quorum::OwnerVersion owner);
  void cut_peers(uint32_t a, uint32_t b);
  void check_version(uint32_t backend, std::string_view key);
  /// Checks that the backend has every chosen value up to its GC watermark.
  void check_watermark(uint32_t backend, uint16_t slot) const;
  /// Notes the case of a sweep that finds a tombstone which only the other replicas were told to
  /// drop.
  void watch_sweep(uint32_t backend);
  quorum::Now now_of(const Proxy& proxy) const;

  // nemesis.cpp: faults, and the group
  void start_proxy(uint32_t proxy);
  void kill_proxy(uint32_t proxy);
  void publish();
  void tell(uint32_t proxy);
  void slot_request(uint32_t proxy, const quorum::Output::SlotRequest& slot_request);
  void end_session(cluster::SessionId session);
  cluster::SessionId any_session();
  bool may_own(cluster::SessionId session);
  void fault();
  void cut_backend(uint32_t backend);
  void fill_memory(uint32_t backend);
  Instant for_some_time();
  void pause(uint32_t proxy);
  void hand_over(uint32_t proxy);
  // The steps of a hand-over: the transactions, the slots, and then the end of the session.
  void give_up(uint32_t proxy, quorum::OwnerWork work);
  void wait_until_quiescent(uint32_t proxy, quorum::OwnerWork work);
  void change_slot(cluster::SlotRun& run);
  void change_slots();
  void exclude_owner();
  void damage_fence();
  bool is_damaged(uint32_t backend) const {
    return profile_.has(Fault::kDamageFence) && backend == 0;
  }
  bool is_faulty(uint32_t backend) const {
    return is_damaged(backend) || (is_liar(backend) && !has_liar_stopped_);
  }
  void heal();

  // moves.cpp: moving slots, backends that lose their data
  cluster::Pool& pool() { return map_.pools.at(cluster::PoolSerial{1}); }
  uint16_t members_of(const cluster::SlotReplicas& replica_set);
  void begin_move();
  void begin_move(cluster::SlotRun& run, const cluster::SlotReplicas& to);
  void end_move(uint16_t slot, uint32_t configuration);
  bool all_places_filled();
  void lose_what_another_lacks(uint32_t index);
  void lose_memory(uint32_t backend, bool must_load_file = false);
  void save(uint32_t backend) { backends_[backend].disk.replace(backends_[backend].memory()); }
  /// Without a file, the backend starts empty.
  void restart(uint32_t backend, const File& file);
  bool is_expected_process(const Proxy& proxy, uint32_t backend) const;
  void swap_addresses(uint32_t backend);
  void readmit(uint32_t backend);
  void evict(uint32_t backend);
  void fill_places();
  const test::AcceptorModel& model_of(uint32_t backend) const {
    return backends_[backend].server.model();
  }
  base::Version version_at(uint32_t backend, const std::string& key) const;
  bool is_member(uint32_t backend, const std::string& key) const;
  std::string state_at(uint32_t backend, const std::string& key) const;
  bool is_forgotten_elsewhere(uint32_t backend, const std::string& key) const;
  void check_members(bool are_forgotten);

  // power.cpp: restarts with synced logs
  /// Applies the change to the map, unless that refuses it. publish() must follow.
  bool commit(const cluster::Change& change);
  void prepare_power_failure();
  void fail_power();
  bool has_lost_data();
  void restart_with_log(uint32_t backend, bool loses_power);
  void follow_restarts();
  bool readmit_synced();
  bool refill_slots();
  bool has_all_replicas(const cluster::SlotReplicas& replica_set) const;

  base::Random random_;
  Profile profile_;
  bool is_calm_ = false;
  uint64_t trace_ = kit::kEmptyDigest;
  Counts counts_;
  std::vector<Backend> backends_;
  std::vector<Proxy> proxies_;
  std::map<std::pair<uint32_t, uint32_t>, PeerLink> links_;
  std::vector<Client> clients_;
  std::vector<Key> keys_;             // with transactions, the keys of the records come last
  std::optional<Workload> workload_;  // only with transactions or a liar, like the next five
  test::SerialHistory calls_;
  size_t first_final_call_ = 0;
  std::map<std::string, Instant> published_;
  LockAudit audit_{counts_};
  bool is_undecided_ = false;
  std::optional<Liar> liar_;
  bool has_liar_stopped_ = false;
  uint64_t next_operation_ = 1;
  uint64_t next_forwarded_ = 1;
  uint64_t next_value_ = 1;
  std::map<uint64_t, ForwardedCommand> forwarded_commands_;
  cluster::ClusterMap map_;
  std::shared_ptr<const cluster::ReplicaTable> table_;
  bool group_down_ = false;
  bool is_recovering_ = false;  // from a restart with a log until all replicas are back
  bool is_following_ = false;   // a step of follow_restarts() is due
  uint32_t open_slot_requests_ = 0;
  bool are_swapped_ = false;                   // two servers have each other's address
  std::map<std::string, std::string> states_;  // by key and version
  // Writes that no pass can wait for: on former replicas, or from connections that were cut.
  std::map<std::pair<uint32_t, std::string>, base::Version> late_writes_;
  /// By slot and backend: the watermark of the last list of tombstones.
  std::map<uint16_t, std::map<uint32_t, base::Version>> dropped_up_to_;
};

}  // namespace quorate::quorum_simulation
