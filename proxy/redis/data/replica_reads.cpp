#include "proxy/redis/data/replica_reads.h"

#include <algorithm>

#include "backends/redis/quorum/waiting_command.h"
#include "backends/wire/key_walk.h"
#include "backends/wire/route_class.h"
#include "proxy/redis/common/backend_queries.h"
#include "proxy/redis/common/errors.h"

namespace quorate::redis {

using wire::CommandFlag;
using wire::RouteClass;

bool ReplicaReads::applies(const Command& command) const {
  return reads_only(command) && !wire::KeyWalk(command.spec, command.arguments).empty() &&
         !needs_default_shard(*relay_.pools[command.session.pool].plan, command);
}

DispatchResult ReplicaReads::send(const Command& command) {
  Session& session = command.session;
  const Arguments arguments = command.arguments;
  PoolRuntime& pool = relay_.pools[session.pool];
  const wire::KeyWalk keys(command.spec, arguments);
  link::Backend* owner = &relay_.backends.for_key(pool, arguments[keys.front()]);
  for (const auto key : keys) {
    if (&relay_.backends.for_key(pool, arguments[key.index]) == owner) continue;
    return replies_.refuse(session, kCrossSlot);
  }
  const PoolPlan& plan = *pool.plan;
  const auto place = std::find(plan.nodes.begin(), plan.nodes.end(), owner->number());
  const auto node = static_cast<size_t>(place - plan.nodes.begin());
  if (node >= plan.replicas.size()) return forwarder_.send(command, *owner);
  link::Backend* replica = find_replica(session, plan.replicas[node], plan.read_zone);
  if (replica == nullptr && !is_usable(session, *owner)) {
    replica = find_replica(session, plan.replicas[node], {});
  }
  return forwarder_.send(command, replica != nullptr ? *replica : *owner);
}

link::Backend* ReplicaReads::find_replica(const Session& session,
                                          std::span<const cluster::BackendId> replicas,
                                          std::string_view zone) const {
  for (size_t i = 0; i < replicas.size(); ++i) {
    const cluster::BackendId id = replicas[(session.id.place + i) % replicas.size()];
    if (!zone.empty() && relay_.backends.plan_of(id).zone != zone) continue;
    if (is_usable(session, relay_.backends[id])) return &relay_.backends[id];
  }
  return nullptr;
}

bool ReplicaReads::is_usable(const Session& session, link::Backend& server) const {
  if (!server.available()) return false;
  const link::Link& link = relay::main_link_of(session, server, session.flavor);
  return link.state() != link::LinkState::kClosed || relay_.turn.now() >= link.times.not_before;
}

bool ReplicaReads::reads_only(const Command& command) const {
  const wire::CommandSpec& spec = command.spec;
  if (!spec.flags.has(CommandFlag::kReadonly) || command.session.transaction != nullptr) {
    return false;
  }
  if (spec.categories.has(wire::AclCategory::kScripting)) return false;
  // XREAD BLOCK would stop all clients of the replica's link.
  if (spec.flags.has(CommandFlag::kBlocking) && waits(spec.id, command.arguments)) return false;
  switch (wire::route_of(spec).to) {
    case RouteClass::kByKey: return true;
    case RouteClass::kSplitGet:
    case RouteClass::kSplitCount: {
      const PoolPlan& plan = *relay_.pools[command.session.pool].plan;
      return plan.nodes.size() == 1 && !plan.by_slot;
    }
    default: return false;
  }
}

}  // namespace quorate::redis
