#include "proxy/cli/pool_ring.h"

#include <algorithm>
#include <ostream>

#include "consensus/cluster/slot_targets.h"
#include "proxy/admin/replies.h"
#include "proxy/cli/admin_access.h"
#include "proxy/exit_code.h"

namespace quorate::cli {

namespace {

OrExitCode<std::vector<PoolRing>> rings_of_file(const std::string& file, std::ostream& err) {
  const auto settings = read_settings(file, err);
  if (!settings) return base::Failure{int{kExitConfiguration}};
  std::vector<PoolRing> rings;
  for (const config::PoolSettings& pool : settings->pools) {
    if (pool.discovery != config::Discovery::kNone) {
      err << "pool " << pool.name
          << " uses discovery; to locate a key, send a running proxy: QUORATE ROUTE key\n";
      continue;
    }
    if (pool.resolve == config::Resolve::kAll) {
      err << "pool " << pool.name << " takes its backends from DNS; ask a running proxy: --admin\n";
      continue;
    }
    PoolRing ring;
    ring.name = pool.name;
    ring.spec = pool.placement_spec();
    ring.replicas = pool.replicas;
    ring.prefixes = pool.prefix_rules();
    for (const ring::RingNode& node : pool.ring_nodes()) {
      if (!node.on_ring) continue;
      // The file knows only which server of a shard is primary at the beginning, and not its
      // number.
      const auto first =
          std::ranges::find(pool.backends, node.name, &config::BackendSettings::shard_name);
      ring.nodes.push_back(node);
      ring.servers.push_back({first->name, first->address.text(), "-", node.name});
    }
    rings.push_back(std::move(ring));
  }
  return rings;
}

PoolRing ring_of(const admin::RingReply& pool) {
  PoolRing ring;
  ring.name = pool.name;
  ring.epoch = pool.epoch;
  ring.spec.hash_tag = pool.hash_tag;
  if (pool.sharding) {
    ring.spec.sharded_prefixes = pool.sharding->sharded_prefixes;
    ring.spec.default_shard = pool.sharding->default_shard;
  }
  ring.spec.points = static_cast<uint32_t>(pool.points);
  ring.spec.hash = ring::hash_named(pool.hash).value_or(ring.spec.hash);
  ring.spec.distribution =
      ring::distribution_named(pool.distribution).value_or(ring.spec.distribution);
  for (const admin::RingNodeReply& node : pool.nodes) {
    ring.nodes.push_back({.name = node.name,
                          .weight = static_cast<uint32_t>(node.weight),
                          .on_ring = node.on_ring,
                          .zone = node.zone});
    ring.servers.push_back({node.server, node.address, node.state, node.shard.value_or(node.name)});
  }
  for (const admin::PrefixReply& rule : pool.prefixes) {
    ring.prefixes.push_back({.prefix = rule.prefix, .pool = rule.pool});
  }
  if (!pool.slots) return ring;
  ring.replicas = static_cast<uint32_t>(pool.replicas.value_or(1));
  ring.slots.resize(cluster::kSlots);
  for (const admin::SlotRunReply& run : *pool.slots) {
    SlotHolders holders{.nodes = {}, .owner = run.owner};
    for (const std::string& name : run.backends) {
      const auto node = std::ranges::find(ring.servers, name, &RingServer::name);
      if (node == ring.servers.end()) continue;
      holders.nodes.push_back(static_cast<uint32_t>(node - ring.servers.begin()));
    }
    for (size_t slot = run.first; slot < cluster::kSlots && slot - run.first < run.count; ++slot)
      ring.slots[slot] = holders;
  }
  return ring;
}

/// Returns the holders that the ring assigns to each slot, assuming that no slot is moving.
std::vector<SlotHolders> slots_of(const PoolRing& ring) {
  std::vector<SlotHolders> slots;
  for (uint16_t slot = 0; slot < cluster::kSlots; ++slot) {
    auto nodes = ring.placement.preference_list(cluster::position_of_slot(slot), ring.replicas);
    slots.push_back({.nodes = std::move(nodes), .owner = {}});
  }
  return slots;
}

OrExitCode<std::vector<PoolRing>> rings_of_proxy(const std::string& admin, std::ostream& err) {
  const AdminAnswer answer = admin_get(admin, "/api/v1/ring");
  if (!answer.is_usable()) return base::Failure{report_answer(answer, err)};
  const auto reply = reply_in<admin::RingsReply>(answer);
  std::vector<PoolRing> rings;
  rings.reserve(reply.pools.size());
  for (const admin::RingReply& pool : reply.pools) rings.push_back(ring_of(pool));
  return rings;
}

}  // namespace

uint16_t PoolRing::slot_of(const std::string& key) const {
  return cluster::slot_of_position(placement.position(key));
}

std::vector<uint32_t> PoolRing::holders(const std::string& key) const {
  if (!slots.empty()) return slots[slot_of(key)].nodes;
  if (placement.empty()) return {};
  const auto node = placement.explain(key).node;
  return node ? std::vector{*node} : std::vector<uint32_t>();
}

OrExitCode<std::vector<PoolRing>> load_rings(const RingSource& source, std::ostream& err) {
  auto loaded = source.config_file.empty() ? rings_of_proxy(source.admin, err)
                                           : rings_of_file(source.config_file, err);
  if (!loaded) return loaded;
  std::vector<PoolRing>& rings = loaded.value();
  std::erase_if(rings, [&](const PoolRing& ring) {
    return !source.pool.empty() && ring.name != source.pool;
  });
  for (PoolRing& ring : rings) {
    if (!ring::problem_with(ring.spec, ring.nodes)) {
      ring.placement = ring::Placement::build(ring.spec, ring.nodes);
      if (ring.replicas > 1 && ring.slots.empty()) ring.slots = slots_of(ring);
    }
  }
  if (rings.empty()) {
    const std::string where = source.config_file.empty() ? source.admin : source.config_file;
    err << "quorate: no pool \"" << source.pool << "\" in " << where << "\n";
    return base::Failure{int{kExitFailed}};
  }
  return loaded;
}

}  // namespace quorate::cli
