#include "proxy/redis/filters/slot_redirects.h"

#include <chrono>
#include <string>

#include "backends/wire/key_walk.h"
#include "consensus/cluster/slot_targets.h"
#include "proxy/redis/connection/cluster_emulation.h"
#include "proxy/redis/connection/listed_proxies.h"

namespace quorate::redis {

namespace {

/// By then the new owner knows of the change too, and does not send the client back.
constexpr base::Duration kDelayOfMoved = std::chrono::seconds(1);

}  // namespace

DispatchResult SlotRedirects::run(const Command& command, const Next& next) {
  Session& session = command.session;
  const PoolPlan& pool = *relay_.pools[session.pool].plan;
  if (!is_needed(pool) || session.is_canary || session.uses_other_pool()) return next(command);
  session::ClientRouting& routing = session.own_details().routing;
  if (routing.is_ordinary()) return next(command);
  const wire::KeyWalk keys(command.spec, command.arguments);
  if (keys.empty()) return next(command);
  const uint16_t redis_slot = ring::redis_cluster_slot(command.arguments[keys.front()]);
  const auto slot = static_cast<uint16_t>(redis_slot / cluster::kRedisSlotsInSlot);
  const Owners& owners = owners_of(pool);
  const Owner& owner = owners.by_slot[slot];
  if (owner.session == cluster::SessionId{}) {
    routing.on_own_slot(slot, owners.own_share);
    return next(command);
  }
  // A proxy without a leader may have an older map than the client.
  if (!routing.on_other_slot() || owner.since <= session.created ||
      relay_.turn.now() < owner.since + kDelayOfMoved || !relay_.facts.has_leader ||
      !is_at_listed_address(session, pool)) {
    return next(command);
  }
  const relay::ClusterNode& node = pool.cluster_nodes->nodes[node_of_slot(pool, slot)];
  return replies_.refuse_and_abort(session, "MOVED " + std::to_string(redis_slot) + " " +
                                                node.host + ":" + std::to_string(node.port));
}

const SlotRedirects::Owners& SlotRedirects::owners_of(const PoolPlan& pool) {
  if (owners_.size() <= pool.id) owners_.resize(pool.id + 1);
  Owners& owners = owners_[pool.id];
  if (owners.plan == relay_.pools.plan().epoch && !owners.by_slot.empty()) return owners;
  owners.plan = relay_.pools.plan().epoch;
  const base::Instant since = owners.by_slot.empty() ? base::Instant{} : relay_.turn.now();
  owners.by_slot.resize(cluster::kSlots);
  uint32_t own = 0;
  for (uint16_t slot = 0; slot < cluster::kSlots; ++slot) {
    const size_t node = node_of_slot(pool, slot);
    const auto session = node == 0 ? cluster::SessionId{} : pool.cluster_nodes->nodes[node].session;
    if (owners.by_slot[slot].session != session) owners.by_slot[slot] = {session, since};
    if (node == 0) ++own;
  }
  owners.own_share = static_cast<float>(own) / cluster::kSlots;
  return owners;
}

}  // namespace quorate::redis
