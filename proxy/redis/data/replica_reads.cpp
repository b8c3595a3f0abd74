#include "proxy/redis/data/replica_reads.h"

#include <algorithm>

#include "backends/wire/key_walk.h"
#include "backends/wire/route_class.h"
#include "proxy/redis/common/errors.h"

namespace quorate::redis {

using wire::CommandFlag;
using wire::CommandSpec;
using wire::RouteClass;

bool ReplicaReads::applies(const Command& command) const {
  return reads_only(command) && !wire::KeyWalk(command.spec, command.arguments).empty();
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
  const auto& replicas = plan.replicas[node];
  for (size_t i = 0; i < replicas.size(); ++i) {
    link::Backend& replica = relay_.backends[replicas[(session.id.place + i) % replicas.size()]];
    if (!replica.available()) continue;
    const link::Link& link = replica.main_link(session.flavor, session.id.place);
    const bool just_failed =
        link.state() == link::LinkState::kClosed && relay_.turn.now() < link.times.not_before;
    if (!just_failed) return forwarder_.send(command, replica);
  }
  return forwarder_.send(command, *owner);
}

bool ReplicaReads::reads_only(const Command& command) const {
  const CommandSpec& spec = command.spec;
  if (!spec.flags.has(CommandFlag::kReadonly) || command.session.transaction != nullptr) {
    return false;
  }
  if (spec.categories.has(wire::AclCategory::kScripting)) return false;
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
