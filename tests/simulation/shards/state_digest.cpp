// The digest of a state of the search (search.h). Two states with one digest count as one.
//
// It has the roles in the map, each server's role, link, login and mark, which copy lacks writes,
// what each leader has last polled and what it has in flight, the proxies' plans and connections,
// and the faults that still last.
//
// It leaves out all times and counters, the private memory of Failover and of the trackers, the
// polls in flight, and which server is which. A view counts only by its order to those of the map.
#include <algorithm>

#include "tests/simulation/shards/path_run.h"

namespace quorate::shard_simulation {
namespace {

uint64_t combine(auto... values) {
  uint64_t hash = kit::kEmptyDigest;
  // The shift brings the high bits down, which a multiplication alone never does.
  ((hash = kit::fnv_step(hash, static_cast<uint64_t>(values)), hash ^= hash >> 29), ...);
  return hash;
}

int order_of(uint32_t view, const cluster::Shard& shard) {
  if (view == 0) return 0;
  if (view < shard.since) return 1;
  if (view < shard.view) return 2;
  return view == shard.view ? 3 : 4;
}

}  // namespace

uint64_t PathRun::digest_of_data(const Server& server) {
  if (server.process() == 0) return 0;
  const Server::Config& config = server.config_;
  const bool is_let_in = config.source != nullptr && config.password &&
                         config.password == config.source->config_.accepted;
  return combine(server.is_replica(), config.source == &site_.primary(),
                 server.link_ == Server::Link::kUp, server.is_loading(), is_let_in,
                 config.limits.min_replicas, server.is_switching_over(),
                 order_of(server.view(), shard_in(site_.map)));
}

uint64_t PathRun::digest_of_role(const Server& server) {
  const cluster::Shard& shard = shard_in(site_.map);
  const cluster::Backend& backend = *site_.backend_of(server);
  const cluster::BackendSerial serial = backend.serial;
  uint64_t hash =
      combine(backend.state, shard.failover_target == serial,
              std::ranges::count(shard.eligible, serial, &cluster::ShardServer::backend),
              std::ranges::count(shard.unverified, serial));
  if (shard.primary.backend == serial)
    hash = combine(hash, 1, shard.primary.run_id == server.run_id(), shard.primary.run_id.empty());
  if (const cluster::ShardReplica* replica = shard.find_replica(serial))
    hash = combine(hash, 2, replica->stage, replica->server.run_id == server.run_id());
  if (const cluster::ManagedServer* known = shard.find_managed(serial)) {
    hash = combine(hash, 3, known->fence != 0, known->has_diverged, known->released.is_set,
                   known->protected_above != cluster::ManagedServer::kNotProtected);
  }
  return hash;
}

uint64_t PathRun::digest_of_proxy(const Proxy& proxy) {
  // A plan that is only on its way counts as known.
  const int plan = proxy.deaf_until_ > scheduler_.now()
                       ? order_of(shard_in(proxy.plan_).view, shard_in(site_.map))
                       : -1;
  return combine(plan, !proxy.in_doubt_.empty());
}

uint64_t PathRun::digest() {
  const cluster::Shard& shard = shard_in(site_.map);
  const cluster::PoolSpec& spec = pool_in(site_.map).spec;
  uint64_t hash =
      combine(path_.appends, was_healthy_, spec.consistency, spec.is_becoming_none, shard.is_open(),
              shard.is_fencing, shard.was_none, shard.is_provisional, shard.has_pending_rollback(),
              site_.oracle.has_guarantee(), digest_of_proxy(world_.proxies_.front()));
  std::array<uint64_t, kSearchedServers> servers{};
  for (size_t i = 0; i < kSearchedServers; ++i) {
    const Server& server = *site_.servers[i];
    const uint64_t data = digest_of_data(server);
    const bool is_awaited = shard.is_in_sync_set(site_.backend_of(server)->serial);
    servers.at(i) = combine(data, digest_of_role(server),
                            is_awaited && includes(server.elements(), site_.primary().elements()));
    for (const Leader& leader : world_.leaders_) {
      if (leader.is_stopped_) continue;
      const Leader::Progress& progress = leader.progress_[i];
      Polled& polled = polled_.at(leader.number_).at(i);
      if (std::exchange(polled.polls, progress.polls) != progress.polls) polled.data = data;
      servers.at(i) = combine(servers.at(i), polled.data == data, progress.command);
    }
  }
  for (const Leader& leader : world_.leaders_) {
    if (!leader.is_stopped_) hash = combine(hash, leader.is_former_, leader.is_proposing_);
  }
  // Sums do not depend on the order of the faults, or on that of the servers.
  for (size_t i = 0; i < struck_; ++i) {
    const Placement& placement = path_.placements.at(i);
    if (ends_.at(i) <= scheduler_.now()) continue;
    const bool has_server = placement.traits().target != FaultTraits::kNoServer;
    (has_server ? servers.at(placement.server()) : hash) += combine(placement.kind());
  }
  uint64_t sum = 0;
  for (const uint64_t server : servers) sum += combine(server, 0);
  return combine(hash, sum);
}

}  // namespace quorate::shard_simulation
