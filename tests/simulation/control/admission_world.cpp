// A world in which each voter runs ReplicaAdmission for a quorum pool of three or four servers.
// Servers restart with old or no data, lose power together, are flushed, evict keys, and answer at
// another's address. Writes, resyncs and the operator are models. Each half of the slots has one
// value. In half of the worlds the servers sync every write; one of them may still come back with
// an older log, and each may start from its snapshot. Some other worlds have cluster version 3.
//
// A replica *counts* if it has a place in the latest map, and its server has the map's run_id and
// incarnation. The checks:
//
//   - A replica that counts has each write that it has acknowledged, or that a recovery has
//   promised.
//   - A server that is admitted without a place is empty.
//   - Stored data is deleted only if, for each of its slots, a majority of the other replicas was
//     intact at some time since its process began.
//   - A replica that counts is emptied only by a leader that cannot know of its admission yet.
//   - A server with the data of another backend is not emptied.
//   - Stored data is deleted only after the map has given it up (from cluster version 4 on).
//   - With synced logs, each majority has each acknowledged write, unless an operator has
//   recovered.
//   - After the last fault, a server that has evicted keys is dismissed, and then all replicas
//   count.
//   - With synced logs, all replicas then count again after a power failure or a rolling restart.
//     No server is emptied for that, and no operator is needed.
#include <algorithm>
#include <array>
#include <bitset>
#include <functional>
#include <iterator>
#include <memory>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "backends/redis/quorum/acceptor.h"
#include "proxy/control/quorum/replica_admission.h"
#include "tests/simulation/control/worlds.h"
#include "tests/simulation/kit/disk.h"
#include "tests/simulation/kit/swarm.h"

namespace quorate::control_simulation {
namespace {

using cluster::Persistence;
using control::AdmitResult;
using control::AdmitTask;
using control::ReplicaAdmission;

constexpr size_t kHalves = 2;
constexpr uint16_t kSlotsInHalf = cluster::kSlots / kHalves;
constexpr uint8_t kReplicas = 3;
/// An old map, a visit and a late request follow each other.
constexpr Duration kLongestIgnorance = 2 * kLongestDelay + 2s;

using Values = std::array<uint64_t, kHalves>;

enum class Fault : uint8_t {
  kKill,       ///< the server then starts with its files
  kLosePower,  ///< likewise
  kPowerFailure,
  kRestartEmpty,  ///< this and the next three start a server without its log
  kRestartFromSnapshot,
  kRestartCleanly,
  kRestartTwo,
  kFlush,
  kEvict,
  kAlias,
  kRestartVoter,
  kCutOffFollower,
  kCutLink,
  kChangeLeader,
  kRecover,
  kEnd,
};

/// The first half of the slots belongs on the first three servers, and the second on the last
/// three.
size_t first_server_of(size_t half, size_t servers) { return half * (servers - kReplicas); }

ClusterMap quorum_map(size_t servers) {
  ClusterMap map =
      map_with_pool({.consistency = cluster::Consistency::kQuorum, .replicas = kReplicas}, servers);
  cluster::Pool& pool = map.pools.at(kPool);
  pool.slots.clear();
  pool.replica_sets.assign(kHalves, {.count = kReplicas});
  for (uint16_t half = 0; half < kHalves; ++half) {
    pool.slots.push_back({.first = static_cast<uint16_t>(half * kSlotsInHalf),
                          .count = kSlotsInHalf,
                          .replica_set = half});
    for (size_t i = 0; i < kReplicas; ++i)
      pool.replica_sets[half].places[i] = {serial_of(first_server_of(half, servers) + i), 1};
  }
  return map;
}

const cluster::SlotRun& run_in(const ClusterMap& map, size_t half) {
  return run_of(map.pools.at(kPool), static_cast<uint16_t>(half * kSlotsInHalf));
}

const cluster::SlotReplicas& replicas_in(const ClusterMap& map, size_t half) {
  return map.pools.at(kPool).replica_sets[run_in(map, half).replica_set];
}

class AdmissionWorld {
 public:
  explicit AdmissionWorld(Group& group)
      : group_(group),
        servers_(kReplicas + group.below(2)),
        takes_marks_(!group.one_in(4)),
        ticks_per_fault_(size_t{5} << group.below(3)),
        syncs_(group.one_in(2)),
        is_old_version_(!syncs_ && group.one_in(2)),
        unreliable_(group.below(servers_.size())),
        swarm_(kit::draw_swarm(kit::kinds_below(Fault::kEnd), group)) {}

  std::string describe() const {
    return "admission, " + std::to_string(servers_.size()) + " servers" +
           (takes_marks_ ? "" : " that refuse marks") + (syncs_ ? ", synced logs" : "") +
           (is_old_version_ ? ", cluster version 3" : "");
  }

  void run() {
    static const std::array<ClusterMap, 2> first_maps = {quorum_map(3), quorum_map(4)};
    ClusterMap first = first_maps[servers_.size() - kReplicas];
    if (is_old_version_) first.cluster_version = 3;
    group_.found(first);
    group_.on_commit = [this](const auto& change) { on_commit(change); };
    for (Server& server : servers_) {
      server = {.process = new_process()};
      if (syncs_) turn_log_on(server);
    }
    for (size_t voter = 0; voter < kVoters; ++voter) start_voter(voter);
    for (int ticks = 0; ticks < 200; ++ticks) {
      if (group_.one_in(ticks_per_fault_)) strike(group_.below(servers_.size()));
      tick();
    }
    group_.calm_down();
    end_alias();
    await("a server that has evicted keys stays admitted", [this] {
      return std::ranges::none_of(servers_, [this](const Server& server) {
        return server.has_evicted && backend_at(server) != nullptr;
      });
    });
    note_redundancy();
    for (Server& server : servers_) {
      if (server.has_evicted) restart(server, {});
    }
    await("some replicas do not count again", [this] { return is_healthy(); });
    if (syncs_) survive_restarts();
  }

 private:
  /// What a file holds.
  struct Data {
    cluster::Nonce marker{};
    cluster::DataMark mark{};
    Values values{};
    BackendSerial owner{};  ///< the backend that has written the marker

    uint64_t user_keys() const { return (values[0] != 0 ? 1 : 0) + (values[1] != 0 ? 1 : 0); }
  };
  struct Server {
    bool has_log() const { return cluster::has_log(disk.persistence()); }

    std::string process;
    Data data;
    kit::Disk<Data> disk{Persistence::kSnapshots};
    Instant down_until{};
    bool has_evicted = false;
    bool has_loaded_snapshot = false;  ///< and was not admitted since
    Values loaded{};                   ///< at the start of the process
    /// By half: the other backends that were intact at some time since then, and if they were
    /// enough.
    std::array<std::bitset<kMaxServers>, kHalves> were_intact{};
    std::bitset<kHalves> was_redundant{};
    Instant counts_since = base::kNever;
  };
  /// One task, with its connection.
  struct Visit {
    size_t voter;
    std::shared_ptr<ReplicaAdmission> admission;
    AdmitTask task;
    size_t server;
    AdmitResult result{};
    Instant deadline{};
    bool has_ended = false;
  };
  using VisitPointer = std::shared_ptr<Visit>;

  void tick() {
    group_.run_for(kTick);
    for (size_t voter = 0; voter < kVoters; ++voter) {
      for (const AdmitTask& task : admissions_[voter]->on_tick(input_of(voter))) begin(voter, task);
    }
    for (size_t half = 0; half < kHalves; ++half) {
      check_values(half);
      if (group_.one_in(3)) write(half);
      if (group_.one_in(5)) resync(half);
    }
    if (group_.one_in(10) && has_operator_) recover();
    if (syncs_ && group_.one_in(5)) note_persistence();
  }

  /// A model of PersistenceWatch, and of the saves that precede the emptying of a server.
  void note_persistence() {
    cluster::NotePersistence note;
    for (size_t i = 0; i < servers_.size(); ++i) {
      const cluster::NotePersistence::Server seen{
          serial_of(i), servers_[i].process,
          servers_[i].has_log() ? Persistence::kAlways : Persistence::kSnapshots};
      if (changes_record(group_.latest(), seen)) note.servers.push_back(seen);
      const cluster::Saves saves = group_.latest().backends.at(serial_of(i)).saves;
      if (saves.is_pending()) group_.commit(cluster::NoteSave{serial_of(i), saves.requested});
    }
    if (!note.servers.empty()) group_.propose(group_.leader(), note, [](auto) {});
  }

  void survive_restarts() {
    for (Server& server : servers_) turn_log_on(server);
    // The requests and the recoveries of the last faults must have ended.
    const Instant rested = group_.now() + kLongestIgnorance;
    await("the map does not record the synced logs", [&] {
      return group_.now() > rested && is_healthy() &&
             group_.pool().replica_sets[0].count == kReplicas &&
             std::ranges::all_of(group_.latest().backends, [](const auto& one) {
               return one.second.persistence == Persistence::kAlways;
             });
    });
    has_operator_ = false;
    const uint64_t emptied = group_.counts[kEmptiedServers];
    const size_t first = group_.below(servers_.size());
    if (group_.one_in(2)) {
      fail_power();
    } else {
      for (size_t i = 0; i < servers_.size(); ++i) {
        crash(servers_[(first + i) % servers_.size()], true);
        for (Duration waited{}; waited < 1s; waited += kTick) tick();
      }
    }
    await("the pool does not recover by itself", [this] { return is_healthy(); });
    if (group_.counts[kEmptiedServers] != emptied)
      throw Violation{"a server with a synced log is emptied"};
  }

  void await(const char* violation, const std::function<bool()>& is_reached) {
    for (const Instant end = group_.now() + 30s; !is_reached(); tick()) {
      if (group_.now() > end) throw Violation{violation};
    }
  }

  // ---- The voters, with a model of AdmissionDriver.

  void start_voter(size_t voter) {
    admissions_[voter] =
        std::make_shared<ReplicaAdmission>([this] { return cluster::Nonce{1, ++markers_}; });
  }

  ReplicaAdmission::Input input_of(size_t voter) const {
    const Group::Member& member = group_.members[voter];
    return {*member.map, member.leads, [](BackendSerial) { return true; }, group_.now()};
  }

  void begin(size_t voter, const AdmitTask& task) {
    const size_t address = index_of(task.backend);
    const size_t index = address == 0 && has_alias_ ? servers_.size() - 1 : address;
    const auto visit = std::make_shared<Visit>(
        Visit{voter, admissions_[voter], task, index, {.backend = task.backend}});
    if (task.action == AdmitTask::Action::kAdmit) {
      group_.say("voter %zu decides to admit backend %zu, and to %s its data", voter, address,
                 task.keeps ? "keep" : "delete");
      check_decision(*visit);
      if (group_.one_in(4)) group_.after(group_.delay(), [this, index] { strike(index); });
    }
    set_timeout(visit);
    group_.send(voter, index, [this, visit] { read(visit); });
  }

  void set_timeout(const VisitPointer& visit) {
    visit->deadline = group_.now() + visit->task.timeout;
    group_.at(visit->deadline, [this, visit] {
      if (visit->has_ended || group_.now() < visit->deadline) return;
      ++group_.counts[kTimeouts];
      end(*visit, "no answer");
    });
  }

  void read(const VisitPointer& visit) {
    const Server& server = servers_[visit->server];
    if (group_.now() < server.down_until) return;
    const Data& data = server.data;
    if (data.owner != visit->task.backend && !data.mark.origin && data.user_keys() != 0 &&
        backend_at(server) == nullptr) {
      ++group_.counts[kUnmarkedDuplicates];
      group_.reach("unmarked_duplicate");
    }
    const uint64_t keys = data.user_keys() + (data.marker ? 1 : 0) + (data.mark.origin ? 1 : 0);
    AdmitResult found{.backend = visit->task.backend,
                      .who = {.run_id = server.process,
                              .process = server.process,
                              .role = "master",
                              .eviction_policy = "noeviction",
                              .evicted_keys = server.has_evicted ? 1U : 0U,
                              .keys = keys,
                              .all_keys = keys,
                              .has_log = server.has_log()}};
    found.refusal = redis::refusal_for(found.who).value_or("");
    if (found.refusal.empty()) {
      if (data.marker) found.marker = redis::acceptor::to_text(data.marker);
      found.mark = data.mark;
    }
    group_.send(visit->voter, visit->server, [this, visit, found] {
      if (visit->has_ended) return;
      visit->result = found;
      if (!found.refusal.empty() || visit->task.action < AdmitTask::Action::kAdmit)
        return end(*visit, {});
      if (const auto change = control::change_since_check(visit->task, found)) {
        ++group_.counts[kChangedServers];
        return end(*visit, *change);
      }
      set_timeout(visit);
      group_.send(visit->voter, visit->server, [this, visit] { act(visit); });
    });
  }

  /// The request may arrive after the visit has ended.
  void act(const VisitPointer& visit) {
    Server& server = servers_[visit->server];
    if (server.process != visit->result.who.process) return;  // the connection has ended
    const bool admits = visit->task.action == AdmitTask::Action::kAdmit;
    if (!admits && takes_marks_) server.data.mark = visit->task.mark;
    const bool is_admitted = admits && admit(server, *visit);
    group_.send(visit->voter, visit->server, [this, visit, admits, is_admitted] {
      if (visit->has_ended) return;
      visit->result.admitted = is_admitted;
      if (admits && !is_admitted) visit->result.refusal = "has another marker";
      end(*visit, {});
    });
  }

  /// Does what scripts/admit.lua does. Returns false for a refusal.
  bool admit(Server& server, const Visit& visit) {
    Data& data = server.data;
    const AdmitTask& task = visit.task;
    if (data.marker == task.next) return true;
    const auto expected =
        redis::acceptor::parse_nonce(visit.result.marker).value_or(cluster::Nonce{});
    if (data.marker != expected || (!data.marker && data.user_keys() != 0)) return false;
    group_.say("voter %zu writes a marker to server %zu, and %s its data", visit.voter,
               visit.server, task.keeps ? "keeps" : "deletes");
    note_redundancy();
    if (!task.keeps) {
      check_emptying(server, visit);
      if (is_old_version_) lose_values(server);  // a recovery may be about to name this server
      data = {};
    }
    data.marker = task.next;
    data.owner = task.backend;
    server.counts_since = base::kNever;
    return true;
  }

  void end(Visit& visit, const std::string& failure) {
    visit.has_ended = true;
    if (visit.admission != admissions_[visit.voter]) return;  // the voter has restarted
    visit.result.failure = failure;
    const ReplicaAdmission::Output output =
        visit.admission->on_result(input_of(visit.voter), visit.result);
    if (!output.new_refusal.empty())
      group_.say("voter %zu: backend %zu %s", visit.voter, index_of(visit.task.backend),
                 output.new_refusal.c_str());
    if (output.task) begin(visit.voter, *output.task);
    if (!output.proposal) return;
    group_.propose(visit.voter, *output.proposal,
                   [this, admission = visit.admission, backend = visit.task.backend](auto index) {
                     admission->on_outcome(backend, index.has_value(), group_.now());
                   });
  }

  // ---- The workers and the operator.

  /// Returns the backend whose run_id and incarnation the server has, or nullptr.
  const cluster::Backend* backend_at(const Server& server) const {
    if (!server.data.marker) return nullptr;
    const cluster::Backend& backend = group_.latest().backends.at(server.data.owner);
    return backend.incarnation == server.data.marker && backend.run_id == server.process ? &backend
                                                                                         : nullptr;
  }

  /// Returns the server that workers accept for the backend, or nullptr.
  Server* intact_server_of(BackendSerial serial) {
    for (Server& server : servers_) {
      if (server.data.owner == serial && !server.has_evicted && backend_at(server) != nullptr)
        return &server;
    }
    return nullptr;
  }

  std::vector<Server*> intact_servers_of(size_t half) {
    std::vector<Server*> intact;
    for (const auto& place : replicas_in(group_.latest(), half).all()) {
      if (Server* server = intact_server_of(place.backend)) intact.push_back(server);
    }
    return intact;
  }

  size_t majority_of(size_t half) const {
    return replicas_in(group_.latest(), half).count / 2U + 1;
  }

  bool is_healthy() {
    return intact_servers_of(0).size() == kReplicas && intact_servers_of(1).size() == kReplicas;
  }

  void store(Server& server, size_t half) {
    owed_[index_of(server.data.owner)][half] = server.data.values[half] = version_;
  }

  void write(size_t half) {
    std::vector<Server*> intact = intact_servers_of(half);
    if (intact.size() < majority_of(half)) return;
    if (intact.size() > majority_of(half) && group_.one_in(3))
      intact.erase(intact.begin() + static_cast<ptrdiff_t>(group_.below(intact.size())));
    acknowledged_[half] = ++version_;
    for (Server* server : intact) {
      store(*server, half);
      if (group_.one_in(4)) server->disk.replace(server->data);
    }
  }

  /// Moves the half to its three servers in one step.
  void resync(size_t half) {
    const cluster::SlotReplicas before = replicas_in(group_.latest(), half);
    if (intact_servers_of(half).size() < majority_of(half)) return;
    const uint32_t configuration = run_in(group_.latest(), half).configuration + 1;
    cluster::SlotReplicas next{.count = kReplicas};
    std::vector<Server*> added;
    for (size_t i = 0; i < kReplicas; ++i) {
      const BackendSerial serial = serial_of(first_server_of(half, servers_.size()) + i);
      next.places[i] = {serial, configuration};
      if (before.contains(serial)) continue;
      if (added.emplace_back(intact_server_of(serial)) == nullptr) return;
    }
    if (added.empty() && before.count == kReplicas) return;
    ++group_.counts[kResyncs];
    group_.say("half %zu is resynced", half);
    note_redundancy();
    // A move ends when a majority of the old replicas and each new one are complete.
    if (before.count != kReplicas)
      std::ranges::copy(intact_servers_of(half), std::back_inserter(added));
    for (Server* server : added) store(*server, half);
    set_replicas(half, next);
  }

  void set_replicas(size_t half, const cluster::SlotReplicas& next) {
    group_.edit([&](ClusterMap& map) {
      std::vector sets = {replicas_in(map, 0), replicas_in(map, 1)};
      std::vector runs = {run_in(map, 0), run_in(map, 1)};
      sets[half] = next;
      ++runs[half].configuration;
      for (uint16_t i = 0; i < kHalves; ++i)
        runs[i] = {static_cast<uint16_t>(i * kSlotsInHalf),
                   kSlotsInHalf,
                   runs[i].configuration,
                   {},
                   {},
                   i};
      map.pools.at(kPool).replica_sets = sets;
      map.pools.at(kPool).slots = runs;
    });
  }

  /// Runs `quorate pool recover` at some voter.
  void recover() {
    const size_t voter = group_.below(kVoters);
    if (group_.is_cut_off(voter)) return;
    group_.after(group_.delay(),
                 [this, returned = admissions_[voter]->returned(*group_.members[voter].map)] {
                   for (const auto& [serial, run_id, marker] : returned) {
                     const cluster::Backend& backend = group_.latest().backends.at(serial);
                     if (backend.incarnation || backend.run_id != run_id) return;
                   }
                   bool has_thawed = false;
                   for (size_t half = 0; half < kHalves; ++half) {
                     if (is_frozen(group_.pool(), run_in(group_.latest(), half)))
                       has_thawed = thaw(half, returned) || has_thawed;
                   }
                   if (has_thawed) admit_recovered(returned);
                 });
  }

  /// Does what cluster::ThawSlots does. The real change places all slots, which takes longer than
  /// the rest of a world.
  bool thaw(size_t half, const std::vector<cluster::ThawSlots::Returned>& returned) {
    cluster::SlotReplicas next;
    auto owed = owed_;
    for (const auto& place : replicas_in(group_.latest(), half).all()) {
      if (place.backend != BackendSerial{}) next.places[next.count++] = place;
      if (place.former == BackendSerial{}) continue;
      const cluster::Backend& former = group_.latest().backends.at(place.former);
      if (!former.incarnation &&
          std::ranges::count(returned, place.former, &cluster::ThawSlots::Returned::backend) == 0) {
        return false;
      }
      next.places[next.count++] = {place.former, place.joined};
      const auto server = std::ranges::find(servers_, former.run_id, &Server::process);
      owed[index_of(place.former)][half] = server != servers_.end() ? server->loaded[half] : 0;
    }
    if (next.count != 0) {
      next.count = static_cast<uint8_t>(2 * next.count - 1);  // a majority needs them all
    } else {
      const BackendSerial beginner = serial_of(first_server_of(half, servers_.size()));
      if (!group_.latest().backends.at(beginner).incarnation) return false;
      next.places[next.count++] = {beginner, run_in(group_.latest(), half).configuration + 1};
      owed[index_of(beginner)][half] = 0;
    }
    ++group_.counts[kRecoveries];
    group_.say("half %zu is recovered", half);
    note_redundancy();
    owed_ = owed;
    acknowledged_[half] = 0;
    set_replicas(half, next);
    return true;
  }

  /// Does the rest of cluster::ThawSlots.
  void admit_recovered(const std::vector<cluster::ThawSlots::Returned>& returned) {
    for (const auto& [serial, run_id, marker] : returned) {
      if (marker && holds_slots(group_.pool(), serial))
        group_.commit(cluster::AdmitBackend{serial, {}, marker});
    }
  }

  // ---- The faults.

  std::string new_process() { return "run-" + std::to_string(++processes_) + "."; }

  void turn_log_on(Server& server) {
    const bool pretends = &server == &servers_[unreliable_];
    server.disk.set_persistence(pretends ? Persistence::kEverySecond : Persistence::kAlways);
  }

  void restart(Server& server, Data data, bool has_log = false) {
    ++group_.counts[kRestarts];
    group_.say("server %zu restarts with %llu keys", static_cast<size_t>(&server - servers_.data()),
               static_cast<unsigned long long>(data.user_keys()));
    server = {.process = new_process(),
              .data = data,
              .down_until = group_.now() + (group_.one_in(2) ? Duration() : group_.some_time(3s)),
              .has_loaded_snapshot = !has_log,
              .loaded = data.values};
    server.disk.replace(data);
    if (has_log) turn_log_on(server);
  }

  /// The server starts again with its files.
  void crash(Server& server, bool loses_power) {
    note_redundancy();
    if (server.has_evicted) return restart(server, {});
    kit::Disk<Data>& disk = server.disk;
    disk.on_write(server.data);  // stands for all writes of the process
    // No log is older than its admission.
    if (disk.after_power_failure().marker != server.data.marker) disk.sync();
    loses_power ? disk.on_power_failure() : disk.on_kill();
    restart(server, disk.after_kill(), server.has_log());
  }

  void fail_power() {
    ++group_.counts[kPowerFailures];
    group_.say("the power fails");
    for (Server& server : servers_) crash(server, true);
    for (size_t voter = 0; voter < kVoters; ++voter) start_voter(voter);
  }

  /// The server loses its values. A recovery cannot promise more than the server has.
  void lose_values(Server& server) {
    server.data.values = server.loaded = {};
    for (const auto& [serial, backend] : group_.latest().backends) {
      if (backend.run_id == server.process && !backend.incarnation) owed_[index_of(serial)] = {};
    }
  }

  void strike(size_t index) {
    if (group_.is_calm()) return;
    note_redundancy();
    Server& server = servers_[index];
    Server& other = servers_[(index + 1 + group_.below(servers_.size() - 1)) % servers_.size()];
    // An operator turns the log on again.
    if (syncs_ && backend_at(server) != nullptr) turn_log_on(server);
    switch (swarm_[group_.below(swarm_.size())]) {
      case Fault::kKill: return crash(server, false);
      case Fault::kLosePower: return crash(server, true);
      case Fault::kPowerFailure: return fail_power();
      case Fault::kRestartEmpty: return restart(server, {});
      case Fault::kRestartFromSnapshot: return restart(server, server.disk.last_save());
      case Fault::kRestartCleanly: return restart(server, server.data);
      case Fault::kRestartTwo:
        restart(server, server.data);
        return restart(other, group_.one_in(2) ? other.disk.last_save() : Data());
      case Fault::kFlush:
        group_.say("server %zu is flushed", index);
        lose_values(server);
        server.data = {};
        return;
      case Fault::kEvict:
        group_.say("server %zu evicts keys", index);
        server.has_evicted = true;
        lose_values(server);
        group_.after(group_.some_time(20s), [this, &server] {
          note_redundancy();
          if (server.has_evicted && !group_.is_calm()) restart(server, {});
        });
        return;
      case Fault::kAlias:
        if (has_alias_) return end_alias();
        group_.say("the first address leads to the last server");
        has_alias_ = true;
        group_.after(group_.some_time(10s), [this] { end_alias(); });
        if (group_.one_in(2)) restart(servers_.back(), servers_.back().data);
        return;
      case Fault::kRestartVoter: return start_voter(group_.below(kVoters));
      case Fault::kCutOffFollower: return group_.cut_off_follower();
      case Fault::kCutLink: return group_.cut_link();
      case Fault::kRecover: return recover();
      case Fault::kChangeLeader:
      case Fault::kEnd: return group_.change_leader();
    }
  }

  /// The operator restarts the server, and empties it if the first backend has taken it.
  void end_alias() {
    if (!std::exchange(has_alias_, false)) return;
    group_.say("the first address leads to its own server");
    note_redundancy();
    Server& server = servers_.back();
    const ClusterMap& map = group_.latest();
    // After a flush, the server may have got the mark again, but not the marker.
    const bool has_only_mark =
        !server.data.marker &&
        server.data.mark.origin == origin_of(map, map.backends.at(serial_of(0)));
    restart(server, server.data.owner == serial_of(0) || has_only_mark ? Data() : server.data);
  }

  // ---- The checks.

  /// Must be called before a replica stops being intact.
  void note_redundancy() {
    for (Server& server : servers_) {
      for (size_t half = 0; half < kHalves; ++half) {
        bool has_place = false;
        for (const auto& place : replicas_in(group_.latest(), half).all()) {
          if (place.backend == server.data.owner || place.former == server.data.owner) {
            has_place = server.data.owner != BackendSerial{};
          } else if (intact_server_of(place.backend) != nullptr) {
            server.were_intact[half].set(index_of(place.backend));
          }
        }
        if (!has_place || server.were_intact[half].count() >= majority_of(half))
          server.was_redundant.set(half);
      }
    }
  }

  bool counts(const Server& server) const {
    const cluster::Backend* backend = backend_at(server);
    return backend != nullptr && !server.has_evicted && holds_slots(group_.pool(), backend->serial);
  }

  void check_values(size_t half) {
    for (Server* server : intact_servers_of(half)) {
      server->counts_since = std::min(server->counts_since, group_.now());
      if (server->data.values[half] < owed_[index_of(server->data.owner)][half])
        throw Violation{"a replica counts, but has lost its data"};
    }
    const auto lacking = std::ranges::count_if(intact_servers_of(half), [&](const Server* server) {
      return server->data.values[half] < acknowledged_[half];
    });
    if (!is_old_version_ && static_cast<size_t>(lacking) >= majority_of(half))
      throw Violation{"a majority lacks an acknowledged write"};
  }

  void check_decision(const Visit& visit) const {
    const Server& server = servers_[visit.server];
    if (!counts(server) || visit.task.keeps || server.process != visit.task.process) return;
    if (group_.members[visit.voter].map->backends.at(server.data.owner).incarnation ==
        server.data.marker)
      throw Violation{"a voter decides to empty a replica that counts in its own map"};
  }

  void check_emptying(const Server& server, const Visit& visit) {
    const Data& data = server.data;
    if (data.user_keys() == 0) return;
    ++group_.counts[kEmptiedServers];
    if (data.owner != visit.task.backend)
      throw Violation{"the server of another backend is emptied"};
    const cluster::Backend& backend = group_.latest().backends.at(data.owner);
    if (!is_old_version_ && !backend.incarnation && backend.run_id == server.process &&
        !cluster::validate(group_.latest(), cluster::DismissBackend{data.owner, {}, true})) {
      throw Violation{"a server is emptied whose data a recovery could still use"};
    }
    if (!server.was_redundant.all())
      throw Violation{"a server is emptied that may have the only copy"};
    if (counts(server) && server.counts_since < group_.now() - kLongestIgnorance)
      throw Violation{"a replica is emptied that has long counted"};
  }

  void on_commit(const cluster::Change& change) {
    if (std::holds_alternative<cluster::ThawSlots>(change)) ++group_.counts[kAutomaticRecoveries];
    if (const auto* readmitted = std::get_if<cluster::ReadmitBackend>(&change)) {
      const auto found = std::ranges::find(servers_, readmitted->run_id, &Server::process);
      if (found != servers_.end() && found->has_loaded_snapshot)
        throw Violation{"a server is readmitted that has loaded a snapshot"};
      // Its log may be older. The check of the majorities shows that no write is lost.
      owed_[index_of(readmitted->backend)] = {};
    }
    const auto* admitted = std::get_if<cluster::AdmitBackend>(&change);
    Server* server = admitted != nullptr ? intact_server_of(admitted->backend) : nullptr;
    if (server != nullptr) server->has_loaded_snapshot = false;
    if (server != nullptr && !counts(*server) && server->data.user_keys() != 0)
      throw Violation{"a server is admitted with its old data"};
  }

  Group& group_;
  std::vector<Server> servers_;
  const bool takes_marks_;  // a full server refuses them
  const size_t ticks_per_fault_;
  const bool syncs_;
  const bool is_old_version_;
  const size_t unreliable_;  // the server whose disk only pretends to sync
  const std::vector<Fault> swarm_;
  bool has_operator_ = true;
  Values acknowledged_{};
  std::array<std::shared_ptr<ReplicaAdmission>, kVoters> admissions_;
  std::array<Values, kMaxServers> owed_{};  // by backend: the least values that it must have
  bool has_alias_ = false;                  // the first address leads to the last server
  uint64_t version_ = 1;
  uint64_t markers_ = 0;
  uint64_t processes_ = 0;
};

}  // namespace

void run_admission_world(Group& group, std::string& setting) {
  AdmissionWorld world(group);
  setting = world.describe();
  world.run();
}

}  // namespace quorate::control_simulation
