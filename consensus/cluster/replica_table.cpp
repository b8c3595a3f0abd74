#include "consensus/cluster/replica_table.h"

#include <algorithm>
#include <tuple>

#include "consensus/base/assert.h"
#include "consensus/cluster/pool_access.h"
#include "consensus/cluster/record_keys.h"
#include "consensus/cluster/slot_targets.h"
#include "consensus/ring/hash.h"
#include "consensus/ring/hash_tag.h"

namespace quorate::cluster {
namespace {

/// Returns the replicas in an order that rotates from slot to slot, to spread the reads.
ReplicaList turned(const SlotReplicas& from, uint16_t slot,
                   const std::vector<ReplicaBackend>& backends) {
  const auto index_of = [&backends](BackendSerial serial) {
    const auto found = std::ranges::lower_bound(backends, serial, {}, &ReplicaBackend::serial);
    if (found == backends.end() || found->serial != serial) return kNobody;
    return static_cast<BackendIndex>(found - backends.begin());
  };
  ReplicaList replica_set;
  replica_set.count = from.count;
  for (uint8_t i = 0; i < from.count; ++i) {
    const SlotReplicas::Place& place = from.places[(i + slot) % from.count];
    const BackendIndex backend = index_of(place.backend);
    replica_set.places[i] = {backend, index_of(place.former),
                             backend != kNobody ? place.joined : 0};
  }
  return replica_set;
}

}  // namespace

std::shared_ptr<const ReplicaTable> ReplicaTable::build(const ClusterMap& map, const Pool& pool) {
  ASSERT(pool.spec.is_quorum());
  std::shared_ptr<ReplicaTable> table(new ReplicaTable());
  table->cluster_ = map.cluster;
  table->index_ = map.index;
  table->pool_ = pool.serial;
  table->pool_name_ = pool.spec.name;
  if (pool.spec.has_redis_cluster_slots()) table->hash_ = ring::HashKind::kRedisCluster;
  table->hash_tag_ = pool.spec.placement.hash_tag;
  table->replicas_ = pool.spec.replicas;
  table->gc_watermarks_ = pool.gc_watermarks;
  table->has_transactions_ = map.cluster_version >= 3;
  table->keeps_incarnations_ = map.cluster_version >= 4;
  for (const Backend* backend : map.backends_in(pool.serial)) {
    if (backend->spec.spare) continue;
    table->backends_.push_back({.serial = backend->serial,
                                .name = backend->spec.name,
                                .address = backend->spec.address,
                                .run_id = backend->run_id,
                                .incarnation = backend->incarnation,
                                .state = backend->state,
                                .is_faulty = backend->is_faulty(),
                                .evidence_cleared = backend->evidence_cleared});
  }
  for (const auto& [id, session] : map.sessions) {
    // An observer owns no slots, so its coming and going must not change the table.
    if (session.member == MemberId{} && !session.coordinator) continue;
    table->sessions_.push_back({.id = id,
                                .name = session.name,
                                .address = session.address,
                                .coordinator = may_own_slots(map, session, pool),
                                .is_distant = is_distant(pool, session.member)});
  }
  table->slots_.reserve(kSlots);
  for (const SlotRun& run : pool.slots) {
    const bool is_joint = run.phase == SlotPhase::kJoint;
    const size_t period = size_t{pool.replica_sets[run.replica_set].count} *
                          (is_joint ? pool.replica_sets[run.next].count : 1u);
    for (uint16_t i = 0; i < run.count; ++i) {
      if (period != 0 && i >= period) {  // the rotation repeats itself, and a copy is cheaper
        table->slots_.push_back(table->slots_[table->slots_.size() - period]);
        continue;
      }
      const auto slot = static_cast<uint16_t>(run.first + i);
      SlotView& view = table->slots_.emplace_back();
      view.configuration = run.configuration;
      view.phase = run.phase;
      view.owner = run.owner;
      view.replica_set = turned(pool.replica_sets[run.replica_set], slot, table->backends_);
      if (is_joint) view.next = turned(pool.replica_sets[run.next], slot, table->backends_);
    }
  }
  return table;
}

uint16_t ReplicaTable::slot_of(std::string_view key) const {
  if (is_record_key(key)) [[unlikely]]
    return kTransactionSlot;
  const std::string_view hashed =
      hash_tag_.empty() ? key : ring::hashed_part(key, hash_tag_[0], hash_tag_[1]);
  return slot_of_position(ring::position_of(hash_, ring::hash_of(hash_, hashed)));
}

const ReplicaBackend* ReplicaTable::find_backend(BackendSerial serial) const {
  const auto found = std::ranges::lower_bound(backends_, serial, {}, &ReplicaBackend::serial);
  return found != backends_.end() && found->serial == serial ? &*found : nullptr;
}

const ReplicaSession* ReplicaTable::find_session(SessionId id) const {
  const auto found = std::ranges::lower_bound(sessions_, id, {}, &ReplicaSession::id);
  return found != sessions_.end() && found->id == id ? &*found : nullptr;
}

void ReplicaTable::candidates(uint16_t slot, std::vector<SessionId>& out) const {
  std::vector<std::tuple<bool, uint64_t, SessionId>> scored;
  for (const ReplicaSession& session : sessions_) {
    if (session.coordinator)
      scored.emplace_back(!session.is_distant, candidate_score(session.name, slot, hash_),
                          session.id);
  }
  std::ranges::sort(scored, std::greater<>());
  out.clear();
  for (const auto& [is_near, score, session] : scored) out.push_back(session);
}

bool ReplicaTable::says_the_same_as(const ReplicaTable& other) const {
  return cluster_ == other.cluster_ && pool_ == other.pool_ && pool_name_ == other.pool_name_ &&
         hash_ == other.hash_ && hash_tag_ == other.hash_tag_ && replicas_ == other.replicas_ &&
         slots_ == other.slots_ && backends_ == other.backends_ && sessions_ == other.sessions_ &&
         has_transactions_ == other.has_transactions_ &&
         keeps_incarnations_ == other.keeps_incarnations_ && gc_watermarks_ == other.gc_watermarks_;
}

}  // namespace quorate::cluster
