#include "proxy/control/shards/own_writes.h"

#include <algorithm>
#include <vector>

#include "consensus/base/fields.h"
#include "consensus/cluster/changes/restart_proof.h"

namespace quorate::control {
namespace {

using cluster::WritePosition;

struct SavedPosition {
  cluster::PoolSerial pool{};
  std::string shard;
  WritePosition position;
};

struct SavedPositionFormat {
  static void fields(auto& io, base::Is<SavedPosition> auto& m) {
    io(m.pool, m.shard, m.position.view);
    io.unbounded(m.position.sequence);
  }
};

}  // namespace

bool OwnWrites::inherit(std::string_view bytes) {
  const auto saved = base::decode_fields<SavedPositionFormat, std::vector<SavedPosition>>(bytes);
  if (!saved) return false;
  for (const SavedPosition& one : saved.value()) {
    WritePosition& known = others_[{one.pool, one.shard}];
    known = std::max(known, one.position);
  }
  return true;
}

void OwnWrites::add_unknown_writer(const cluster::ClusterMap& map) {
  std::map<ShardKey, WritePosition> others;
  for (const auto& [serial, pool] : map.pools) {
    // A proxy acknowledges no write in a view that it does not know.
    for (const cluster::Shard& shard : pool.shards) {
      others[{serial, shard.name}] =
          std::max(of_others(pool, shard.name), {shard.view, WritePosition::kAnywhere});
    }
  }
  others_ = std::move(others);
}

void OwnWrites::on_plan(const cluster::ClusterMap& map, const relay::ServingPlan& plan) {
  std::map<std::string, cluster::PoolId> served;
  for (const auto& pool : plan.pools) {
    if (pool != nullptr && pool->may_hold_replies()) served[pool->name] = pool->id;
  }
  std::erase_if(forgotten_, [&](cluster::PoolSerial pool) { return !map.pools.contains(pool); });
  for (const auto& [name, id] : served_) {
    const auto same = served.find(name);
    const cluster::Pool* pool = map.find_pool(name);
    // A pool that has left `all` comes back with a new sequence number.
    if ((same == served.end() || same->second != id) && pool != nullptr &&
        pool->spec.consistency == cluster::Consistency::kAll) {
      forgotten_.insert(pool->serial);
    }
  }
  served_ = std::move(served);
}

bool OwnWrites::is_of(const relay::WorkerReport::Writes& writes, const cluster::Pool& pool,
                      const std::string& shard) const {
  const auto served = served_.find(pool.spec.name);
  return served != served_.end() && served->second == writes.pool && writes.shard == shard;
}

WritePosition OwnWrites::of_others(const cluster::Pool& pool, const std::string& shard) const {
  const auto found = others_.find({pool.serial, shard});
  return found != others_.end() ? found->second : WritePosition{};
}

cluster::NoteOwnWrites OwnWrites::note(const cluster::ClusterMap& map, cluster::SessionId session,
                                       Writes writes) const {
  cluster::NoteOwnWrites note{.session = session, .index = map.index};
  for (const auto& [serial, pool] : map.pools) {
    for (const cluster::Loss& loss : pool.losses.records) {
      if (!may_be_proved(loss) && !may_be_disproved(loss)) continue;
      // The workers drop their positions with the shard, or with the pool's mode.
      const cluster::Shard* shard = pool.find_shard(loss.shard);
      bool is_missing = forgotten_.contains(serial) || shard == nullptr ||
                        shard->sequence_since == 0 || shard->sequence_since > loss.view;
      bool is_certain = false;
      const auto compare = [&](WritePosition position) {
        if (position <= loss.proof.kept) return;
        is_missing = true;
        if (position.view < loss.view && position.sequence != WritePosition::kAnywhere)
          is_certain = true;
      };
      compare(of_others(pool, loss.shard));
      for (const relay::WorkerReport::Writes& one : writes) {
        if (is_of(one, pool, loss.shard))
          compare(one.last.view < loss.view ? one.last : one.before_term);
      }
      if (may_be_disproved(loss) ? is_certain : is_missing)
        note.missing.push_back({serial, loss.number, is_certain});
    }
  }
  return note;
}

std::optional<std::string> OwnWrites::encode(const cluster::ClusterMap& map, Writes writes) const {
  std::map<std::pair<cluster::PoolId, std::string_view>, WritePosition> of_workers;
  for (const relay::WorkerReport::Writes& one : writes) {
    WritePosition& last = of_workers[{one.pool, one.shard}];
    last = std::max(last, one.last);
  }
  std::vector<SavedPosition> saved;
  for (const auto& [serial, pool] : map.pools) {
    const auto served = served_.find(pool.spec.name);
    for (const cluster::Shard& shard : pool.shards) {
      // A shard that gets its number later also gets a view that this process has not known.
      if (shard.sequence_since == 0) continue;
      WritePosition last = of_others(pool, shard.name);
      if (served != served_.end()) last = std::max(last, of_workers[{served->second, shard.name}]);
      if (forgotten_.contains(serial))
        last = std::max(last, {shard.view, WritePosition::kAnywhere});
      saved.push_back({serial, shard.name, last});
    }
  }
  if (saved.empty()) return std::nullopt;
  return base::encode_fields<SavedPositionFormat>(saved);
}

cluster::Index newest_open_proof(const cluster::ClusterMap& map) {
  cluster::Index newest = 0;
  for (const auto& [serial, pool] : map.pools) {
    for (const cluster::Loss& loss : pool.losses.records) {
      if (may_be_proved(loss) || may_be_disproved(loss))
        newest = std::max(newest, loss.proof.index);
    }
  }
  return newest;
}

}  // namespace quorate::control
