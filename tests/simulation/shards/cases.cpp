#include "tests/simulation/shards/cases.h"

#include <algorithm>
#include <variant>

#include "tests/simulation/shards/site.h"

namespace quorate::shard_simulation {

void CaseWatch::on_commit(const cluster::Pool& next) {
  const cluster::Shard& before = shard_in(site_.map);
  const cluster::Shard& after = next.shards.front();
  if (!before.is_open()) return;
  if (after.since != before.since) return on_new_term(next);

  for (const cluster::ShardReplica& replica : after.replicas) {
    const cluster::BackendSerial backend = replica.server.backend;
    const Server& server = site_.server_of(site_.map, backend);
    const cluster::ManagedServer* known = after.find_managed(backend);
    if (known == nullptr) continue;
    if (replica.stage == cluster::ReplicaStage::kAwaited && known->fence != 0 &&
        server.refuses_writes())
      site_.scheduler.reach("joined_before_fence");
  }
  for (const cluster::BackendSerial backend : after.unverified) {
    if (std::ranges::count(before.unverified, backend) != 0 ||
        !site_.map->backends.contains(backend))
      continue;
    const Server& server = site_.server_of(site_.map, backend);
    if (server.view() == 1 && !server.is_replica() && server.elements()[kOriginalKeys])
      site_.scheduler.reach("swap_while_opening");
  }
}

void CaseWatch::on_new_term(const cluster::Pool& next) {
  const cluster::Shard& before = shard_in(site_.map);
  const cluster::Shard& after = next.shards.front();
  const cluster::ManagedServer* former = after.find_managed(before.primary.backend);
  if (after.primary.backend != before.primary.backend && former != nullptr &&
      before.primary.run_id.empty()) {
    site_.scheduler.reach("named_primary_given_up");
  }
}

void CaseWatch::on_polled(const Server& server) {
  const cluster::BackendSerial target = shard_in(site_.map).failover_target;
  if (target != cluster::BackendSerial{} && &server == &site_.primary() && server.is_replica() &&
      server.is_switching_over() && !site_.server_of(site_.map, target).is_replica()) {
    site_.scheduler.reach("target_detached_in_switchover");
  }
}

void CaseWatch::on_command(const Server& server, const failover::ServerCommand& command,
                           bool is_overtaken) {
  if (!is_overtaken && std::holds_alternative<failover::SetLimits>(command.action) &&
      server.is_switching_over() && server.refuses_writes() && &server != &site_.primary()) {
    site_.scheduler.reach("held_writes_after_switchover");
  }
}

void CaseWatch::on_detaching(const Server& server) {
  const cluster::ManagedServer* known = managed(server);
  if (server.is_replica() && server.refuses_writes() && known != nullptr && known->fence != 0)
    site_.scheduler.reach("detached_before_fence");
}

const cluster::ManagedServer* CaseWatch::managed(const Server& server) const {
  const cluster::Backend* backend = site_.backend_of(server);
  return backend == nullptr ? nullptr : shard_in(site_.map).find_managed(backend->serial);
}

}  // namespace quorate::shard_simulation
