#include "proxy/control/plan/shares.h"

#include "consensus/base/random.h"
#include "consensus/cluster/shard_name.h"
#include "proxy/common/json_fields.h"

namespace quorate::control {

namespace {

constexpr uint32_t kSampledKeys = 100'000;

struct SharesReply {
  struct Place {
    std::string name;
    std::string address;
    double share;

    JSON_FIELDS(name, address, share)
  };

  std::string pool;
  uint64_t epoch;
  std::vector<Place> places{};

  JSON_FIELDS(pool, epoch, places)
};

/// Returns the share of the slots that each backend of the table holds.
std::vector<double> shares_of_slots(const cluster::ReplicaTable& table) {
  std::vector<double> shares(table.backends().size(), 0);
  for (uint16_t slot = 0; slot < cluster::kSlots; ++slot) {
    for (const cluster::ReplicaList::Place& place : table.slot(slot).replica_set.all()) {
      if (place.backend != cluster::kNobody) shares[place.backend] += 1.0 / cluster::kSlots;
    }
  }
  return shares;
}

}  // namespace

const std::vector<double>& Shares::sample(const cluster::ClusterMap& map,
                                          const relay::PoolPlan& pool) {
  Sampled& known = sampled_[pool.id];
  const std::tuple ring{map.cluster, map.generation, pool.epoch};
  if (known.ring == ring && known.shares.size() == pool.nodes.size()) return known.shares;
  known = {ring, std::vector<double>(pool.nodes.size(), 0)};
  base::Random random(1);
  for (uint32_t i = 0; i < kSampledKeys; ++i) {
    ++known.shares[pool.placement.owner(pool.placement.spec().sample_key(i), random)];
  }
  for (double& share : known.shares) share /= kSampledKeys;
  return known.shares;
}

std::string Shares::json(const relay::ServingPlan& plan, const cluster::ClusterMap& map,
                         const relay::PoolPlan& pool) {
  SharesReply reply{pool.name, pool.epoch};
  if (pool.replica_table != nullptr) {
    const std::vector<double> shares = shares_of_slots(*pool.replica_table);
    for (size_t i = 0; i < shares.size(); ++i) {
      const cluster::ReplicaBackend& server = pool.replica_table->backends()[i];
      reply.places.push_back({server.name, server.address, shares[i]});
    }
  } else {
    const std::vector<double>& shares = sample(map, pool);
    const cluster::Pool* in_map = map.find_pool(pool.name);
    for (size_t i = 0; i < shares.size(); ++i) {
      const relay::BackendPlan& server = *plan.backends[pool.nodes[i]];
      if (server.is_placeholder()) continue;
      std::string name = pool.shards.empty() || in_map == nullptr
                             ? server.name
                             : cluster::shown_shard_name(*in_map, pool.shards[i].name);
      std::string address = server.label;
      if (const auto agreed = map.backends.find(server.serial); agreed != map.backends.end()) {
        address = agreed->second.spec.address;
        const auto replaced = map.backends.find(agreed->second.stands_in_for);
        if (replaced != map.backends.end()) name = replaced->second.spec.name;
      }
      reply.places.push_back({name, address, shares[i]});
    }
  }
  return common::write_json(reply) + "\n";
}

}  // namespace quorate::control
