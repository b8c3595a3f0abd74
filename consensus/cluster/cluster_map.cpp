#include "consensus/cluster/cluster_map.h"

#include <algorithm>
#include <set>

#include "consensus/base/assert.h"
#include "consensus/cluster/changes/change_steps.h"

namespace quorate::cluster {
namespace {

/// Checks the invariants of a map and keeps the first violation.
class Inspection {
 public:
  explicit Inspection(const ClusterMap& map) : map_(map) {}

  std::optional<std::string> result() {
    // No real counter reaches this bound, and additions below it cannot overflow.
    constexpr uint64_t kMax = uint64_t{1} << 60;
    require(map_.index <= kMax && map_.epoch <= kMax && map_.next_member <= kMax &&
                map_.next_lease <= kMax && map_.last_drill <= kMax,
            "numbers that cannot have been given");
    require(map_.cluster_version >= kFirstClusterVersion &&
                map_.cluster_version <= kNewestClusterVersion,
            "a cluster version that is not known");
    inspect_members();
    inspect_sessions();
    inspect_pools();
    inspect_backends();
    inspect_stand_ins();
    inspect_leases();
    return problem_;
  }

 private:
  void require(bool holds, const char* what) {
    if (!holds && !problem_) problem_ = what;
  }

  void inspect_members() {
    require(map_.members.size() <= kMaxMembersInMap + raft::kMaxMembers, "too many members");
    std::set<std::string_view> names;
    for (const auto& [id, member] : map_.members) {
      require(id == member.id && number(id) != 0, "a member under another number");
      require(number(id) < map_.next_member, "a member with a number not given yet");
      require(member.name.empty() || names.insert(member.name).second, "two members of one name");
      require(member.release.size() <= kMaxReleaseBytes, "a release with too long a name");
      require(member.zone.size() <= kMaxNameBytes, "a zone with too long a name");
    }
  }

  void inspect_sessions() {
    require(map_.sessions.size() <= kMaxSessions, "too many sessions");
    for (const auto& [id, session] : map_.sessions) {
      require(id == session.id && number(id) != 0, "a session under another number");
      require(number(id) < map_.next_session, "a session with a number not given yet");
      require(session.member == MemberId{} || map_.members.contains(session.member),
              "a session of a member that is not there");
      require(session.policies_epoch <= map_.epoch && session.keys.size() <= kMaxPools,
              "a session with policies that there cannot be");
    }
  }

  void inspect_pools() {
    require(map_.pools.size() <= kMaxPools, "too many pools");
    std::set<std::string_view> names;
    std::set<uint64_t> epochs;
    for (const auto& [serial, pool] : map_.pools) {
      require(serial == pool.serial && number(serial) != 0, "a pool under another number");
      require(number(serial) < map_.next_pool, "a pool with a number not given yet");
      require(names.insert(pool.spec.name).second, "two pools of one name");
      require(epochs.insert(pool.epoch).second, "two pools with one epoch");
      require(pool.epoch > 0 && pool.epoch <= map_.epoch, "a pool with an epoch not given yet");
      require(!steps::problem_with(pool.spec), "a pool that could not be defined");
      require(!steps::placement_problem(map_, pool), "a pool that could not be placed");
      const Rollout& rollout = pool.rollout;
      require(rollout.fence <= rollout.epoch && rollout.codec_epoch <= rollout.epoch &&
                  rollout.epoch <= map_.epoch && rollout.fencing_epoch <= pool.migration_fence &&
                  rollout.problem.size() <= kMaxTextBytes && !steps::problem_with(rollout.former),
              "a rollout that could not have begun");
      inspect_slots(pool);
      inspect_shards(pool);
      if (!problem_) problem_ = steps::migration_problem(map_, pool);
    }
  }

  void inspect_shards(const Pool& pool) {
    std::set<std::string_view> names;
    for (const Shard& shard : pool.shards) {
      require(names.insert(shard.name).second, "two shards of one name");
      require(!steps::problem_with(map_, pool, shard), "a shard that could not be set");
    }
    const std::vector<BackendSpec> backends = steps::specs_of_backends(map_, pool.serial);
    if (pool.shards.empty() && !steps::needs_shards(pool.spec, backends)) return;
    require(!steps::shards_problem(pool.spec, backends), "shards that could not be defined");
    for (const BackendSpec& backend : backends) {
      require(names.contains(shard_name_of(backend)), "a server of a shard that is not there");
    }
  }

  void inspect_slots(const Pool& pool) {
    require(pool.slots.empty() == !pool.spec.is_quorum(), "slots of a pool without replicas");
    uint32_t next = 0;
    const SlotRun* before = nullptr;
    for (const SlotRun& run : pool.slots) {
      require(run.count > 0 && run.first == next, "slots with a gap");
      next += run.count;
      require(before == nullptr || !steps::is_one_run(*before, run),
              "slots that are one run, as two");
      before = &run;
      if (run.owner == SessionId{}) continue;
      const auto owner = map_.sessions.find(run.owner);
      require(owner != map_.sessions.end() && owner->second.coordinator,
              "a slot of a session that is not there");
    }
    require(next == (pool.slots.empty() ? 0 : kSlots), "slots that are not all there");
    inspect_members_of_slots(pool);
    inspect_gc_watermarks(pool);
  }

  void inspect_gc_watermarks(const Pool& pool) {
    if (pool.gc_watermarks.empty()) return;
    require(!trusts_servers(pool.spec.consistency) && pool.gc_watermarks.size() == kSlots,
            "GC watermarks that the pool cannot have");
    for (uint16_t slot = 0; slot < kSlots && !problem_; ++slot) {
      require(pool.gc_watermarks[slot].term.configuration() < run_of(pool, slot).configuration,
              "a GC watermark that is not below its slot's configuration");
    }
  }

  void inspect_members_of_slots(const Pool& pool) {
    size_t named = 0;
    const auto name = [&](uint16_t set) {
      // Each set must appear once, in the order of first use.
      require(set <= named && set < pool.replica_sets.size(), "members out of order");
      if (set == named) ++named;
    };
    for (const SlotRun& run : pool.slots) {
      require((run.phase == SlotPhase::kJoint) == (run.next != SlotRun::kNowhere),
              "a slot that moves nowhere");
      require(!run.only_onward || run.phase == SlotPhase::kJoint, "a slot that has to move");
      name(run.replica_set);
      if (run.next != SlotRun::kNowhere) name(run.next);
    }
    require(named == pool.replica_sets.size(), "members of no slot");
    for (const SlotReplicas& replica_set : pool.replica_sets) {
      // The count is the pool's replica count at the time of the slot's last move.
      require(replica_set.count > 0 && replica_set.count <= kMaxReplicas, "a slot without places");
      if (problem_) return;  // an invalid count would overrun `places`
      require(std::ranges::count(pool.replica_sets, replica_set) == 1, "the same members twice");
      std::set<BackendSerial> serials;
      for (const SlotReplicas::Place& place : replica_set.all()) {
        if (place.former != BackendSerial{}) {
          require(place.backend == BackendSerial{} && map_.backends.contains(place.former),
                  "a slot with a former member that cannot be one");
        }
        if (place.backend == BackendSerial{}) continue;
        const auto backend = map_.backends.find(place.backend);
        require(serials.insert(place.backend).second, "a slot with a member twice");
        require(backend != map_.backends.end() && backend->second.pool == pool.serial,
                "a slot with a member that is not there");
      }
    }
  }

  void inspect_backends() {
    require(map_.backends.size() <= kMaxBackends, "too many backends");
    std::set<std::pair<PoolSerial, std::string_view>> names;
    for (const auto& [serial, backend] : map_.backends) {
      require(serial == backend.serial && number(serial) != 0, "a backend under another number");
      require(number(serial) < map_.next_backend, "a backend with a number not given yet");
      require(map_.pools.contains(backend.pool), "a backend of a pool that is not there");
      require(!backend.by_operator || backend.state == BackendState::kEjected,
              "a backend ejected by hand that is not ejected");
      require(!backend.is_faulty() || problem_ ||
                  !trusts_servers(map_.pools.at(backend.pool).spec.consistency),
              "evidence in a pool that keeps none");
      if (backend.state == BackendState::kRemoved) continue;
      require(names.insert({backend.pool, backend.spec.name}).second,
              "two backends of one name in a pool");
    }
  }

  void inspect_stand_ins() {
    std::set<BackendSerial> places;
    for (const auto& [serial, backend] : map_.backends) {
      if (backend.stands_in_for == BackendSerial{}) continue;
      require(backend.spec.spare && backend.state == BackendState::kUp,
              "a stand-in that cannot be one");
      require(places.insert(backend.stands_in_for).second, "two stand-ins in one place");
      const auto target = map_.backends.find(backend.stands_in_for);
      require(target != map_.backends.end() && target->second.pool == backend.pool &&
                  target->second.state == BackendState::kEjected && !target->second.spec.spare,
              "a stand-in for one that needs none");
    }
  }

  void inspect_leases() {
    require(map_.leases.size() <= kMaxLeases, "too many leases");
    const Lease* drill = map_.drill();
    for (const auto& [id, lease] : map_.leases) {
      require(id == lease.id && number(id) != 0, "a lease under another number");
      require(number(id) < map_.next_lease, "a lease with a number not given yet");
      require(lease.holder == SessionId{} || map_.sessions.contains(lease.holder),
              "a lease of a session that is not there");
      if (lease.drill == 0) continue;
      require(lease.drill == map_.last_drill && drill != nullptr,
              "a lease of a drill that is over");
      require(lease.kind == LeaseKind::kFault || &lease == drill, "two drills");
      require(lease.holder == SessionId{}, "a drill's lease that ends with a session");
    }
    const bool has_ended = map_.last_drill != 0 && drill == nullptr;
    require(has_ended != map_.drill_ending.empty() && map_.drill_ending.size() <= kMaxNameBytes,
            "a wrong ending of a drill");
  }

  const ClusterMap& map_;
  std::optional<std::string> problem_;
};

}  // namespace

bool SlotReplicas::contains(BackendSerial backend) const {
  return std::ranges::find(all(), backend, &Place::backend) != all().end();
}

bool SlotReplicas::has_majority() const {
  const auto lost = std::ranges::count(all(), BackendSerial{}, &Place::backend);
  return static_cast<size_t>(lost) < (count + 1u) / 2;
}

bool is_frozen(const Pool& pool, const SlotRun& run) {
  if (!pool.replica_sets[run.replica_set].has_majority()) return true;
  return run.only_onward && !pool.replica_sets[run.next].has_majority();
}

bool holds_slots(const Pool& pool, BackendSerial backend) {
  return std::ranges::any_of(pool.replica_sets, [&](const SlotReplicas& replica_set) {
    return replica_set.contains(backend);
  });
}

const Shard* Pool::find_shard(std::string_view name) const {
  const auto found = std::ranges::find(shards, name, &Shard::name);
  return found == shards.end() ? nullptr : &*found;
}

const Shard* shard_of(const ClusterMap& map, const Backend& backend) {
  if (backend.state == BackendState::kRemoved) return nullptr;
  return map.pools.at(backend.pool).find_shard(shard_name_of(backend.spec));
}

bool is_primary(const ClusterMap& map, const Backend& backend) {
  const Shard* shard = shard_of(map, backend);
  return shard != nullptr && shard->primary.backend == backend.serial;
}

bool is_in_service(const ClusterMap& map, const Backend& backend) {
  return backend.state == BackendState::kUp ||
         (backend.state == BackendState::kDraining && is_primary(map, backend));
}

std::vector<const Backend*> servers_of(const ClusterMap& map, const Pool& pool,
                                       const Shard& shard) {
  return servers_of(map, pool.serial, shard.name);
}

std::vector<const Backend*> servers_of(const ClusterMap& map, PoolSerial pool,
                                       std::string_view node) {
  std::vector<const Backend*> servers = map.backends_in(pool);
  std::erase_if(servers, [&](const Backend* one) { return shard_name_of(one->spec) != node; });
  return servers;
}

uint64_t newest_unacknowledged_loss(const ClusterMap& map, const Pool& pool) {
  if (map.cluster_version < 4) return 0;
  const Losses& losses = pool.losses;
  uint64_t newest = losses.dropped > losses.acknowledged ? losses.dropped : 0;
  for (const Loss& loss : losses.records) {
    if (losses.is_unacknowledged(loss)) newest = std::max(newest, loss.number);
  }
  return newest;
}

bool has_unread_writes(const Pool& pool, const ShardServer& server) {
  return std::ranges::any_of(pool.losses.records, [&](const Loss& loss) {
    return loss.former == server && !loss.findings.is_final();
  });
}

bool has_failover_target(const ClusterMap& map, const Shard& shard) {
  return std::ranges::any_of(shard.replicas, [&](const ShardReplica& replica) {
    return replica.stage == ReplicaStage::kInSync && replica.is_promotable &&
           map.backends.at(replica.server.backend).state != BackendState::kEjected;
  });
}

const Pool* ClusterMap::find_pool(std::string_view name) const {
  for (const auto& [serial, pool] : pools) {
    if (pool.spec.name == name) return &pool;
  }
  return nullptr;
}

const Backend* ClusterMap::find_backend(PoolSerial pool, std::string_view name) const {
  for (const auto& [serial, backend] : backends) {
    if (backend.pool != pool || backend.state == BackendState::kRemoved) continue;
    if (backend.spec.name == name) return &backend;
  }
  return nullptr;
}

std::vector<const Backend*> ClusterMap::backends_in(PoolSerial pool) const {
  std::vector<const Backend*> found;
  for (const auto& [serial, backend] : backends) {
    if (backend.pool == pool && backend.state != BackendState::kRemoved) found.push_back(&backend);
  }
  return found;
}

const Member* ClusterMap::find_member(std::string_view name) const {
  for (const auto& [id, member] : members) {
    if (member.name == name) return &member;
  }
  return nullptr;
}

const Session* ClusterMap::find_session(const Nonce& nonce) const {
  for (const auto& [id, session] : sessions) {
    if (session.nonce == nonce) return &session;
  }
  return nullptr;
}

const Lease* ClusterMap::drill() const {
  for (const auto& [id, lease] : leases) {
    if (lease.kind == LeaseKind::kDrill && lease.drill != 0) return &lease;
  }
  return nullptr;
}

const Backend* ClusterMap::stand_in_of(BackendSerial backend) const {
  for (const auto& [serial, other] : backends) {
    if (other.stands_in_for == backend) return &other;
  }
  return nullptr;
}

const SlotRun& run_of(const Pool& pool, uint16_t slot) {
  ASSERT(!pool.slots.empty() && slot < kSlots);
  const auto after = std::ranges::upper_bound(pool.slots, slot, {}, &SlotRun::first);
  return *std::prev(after);
}

std::optional<std::string> problem_with(const ClusterMap& map) { return Inspection(map).result(); }

void check_invariants(const ClusterMap& map) { ASSERT(!problem_with(map)); }

const char* to_string(MemberRole role) {
  switch (role) {
    case MemberRole::kVoter: return "voter";
    case MemberRole::kLearner: return "learner";
    case MemberRole::kObserver: return "observer";
  }
  return "?";
}

const char* to_string(OnEject on_eject) {
  switch (on_eject) {
    case OnEject::kKeep: return "keep";
    case OnEject::kRehash: return "rehash";
    case OnEject::kSpare: return "spare";
  }
  return "?";
}

const char* to_string(BackendState state) {
  switch (state) {
    case BackendState::kUp: return "up";
    case BackendState::kEjected: return "ejected";
    case BackendState::kJoining: return "joining";
    case BackendState::kDraining: return "draining";
    case BackendState::kRemoved: return "removed";
  }
  return "?";
}

}  // namespace quorate::cluster
