#include "proxy/redis/data/broadcasts.h"

#include <set>

#include "proxy/redis/common/backend_queries.h"
#include "proxy/redis/common/hidden_keys.h"

namespace quorate::redis {

using wire::CommandSpec;
using wire::RedisCommand;

DispatchResult Broadcasts::send(const Command& command, wire::ReplyJoin how) {
  Session& session = command.session;
  const CommandSpec& spec = command.spec;
  PoolRuntime& pool = relay_.pools[session.pool];
  const auto& nodes = pool.plan->nodes;
  // Reads skip an ejected backend. Writes include it, so that it keeps no deleted data.
  std::set<cluster::BackendId> targets = pool.plan->holders;
  for (size_t i = 0; may_write(spec) && i < nodes.size(); ++i) {
    // The runner of a migration notices a flush at the source, and deletes the copies.
    if (!pool.plan->is_off_ring(nodes[i]) || relay_.backends[nodes[i]].available())
      targets.insert(nodes[i]);
  }
  if (targets.empty()) return replies_.refuse_unavailable(session, relay_.backends[nodes.front()]);
  links_.clear();
  for (const cluster::BackendId target : targets) {
    link::Backend& backend = relay_.backends[target];
    if (const Stop stop = databases_.pick(session, backend, Use::kShared, links_.emplace_back()))
      return *stop;
  }
  for (link::Link* link : links_) before_command(relay_, *link, command);
  if (const uint32_t requests = requests_to_hide_keys(relay_, *pool.plan, spec.id)) {
    return send_and_hide_keys(command, requests);
  }
  const wire::CommandForm form = command.form();
  if (links_.size() == 1) {
    const relay::SyncScope checked(relay_.sync_markers, *links_[0], !form.is_known);
    relay_.requests.forward(
        session, *links_[0], command.raw.data(), command.raw.size(),
        {.is_write = may_write(spec), .detail = session.database, .wrong_types = form.wrong_types});
    return kDone;
  }
  Join& join =
      relay_.joins.open(session, join_kind(how), static_cast<uint32_t>(links_.size()), false);
  join.is_write = may_write(spec);
  if (spec.id == RedisCommand::kScriptExists) scripts_.mark_cached(command, join);
  if (spec.id == RedisCommand::kRandomkey) {
    join.opaque = static_cast<uint32_t>(relay_.random.below(links_.size()));
  }
  for (uint32_t i = 0; i < links_.size(); ++i) {
    const relay::SyncScope checked(relay_.sync_markers, *links_[i], !form.is_known);
    relay_.requests.append(*links_[i], command.raw);
    relay_.joins.forward_fragment(session, *links_[i], join, i, join.is_write, form.wrong_types);
  }
  return kDone;
}

DispatchResult Broadcasts::send_and_hide_keys(const Command& command, uint32_t requests) {
  Session& session = command.session;
  Join& join = relay_.joins.open(session, JoinKind::kVisibleKeys,
                                 static_cast<uint32_t>(links_.size()) * requests, false);
  join.opcode = static_cast<uint16_t>(command.spec.id);
  join.memory.order.assign(1, static_cast<uint16_t>(requests));
  join.plan = relay_.pools.shared_plan();
  join.opaque = static_cast<uint32_t>(relay_.random.below(links_.size()));
  uint32_t fragment = 0;
  for (link::Link* link : links_) {
    relay_.requests.append(*link, command.raw);
    relay_.joins.forward_fragment(session, *link, join, fragment++, false,
                                  command.form().wrong_types);
    if (requests == 1) continue;
    relay_.requests.append(
        *link, script_to_hide_prefixes(relay_, relay_.backends.of(*link), command.spec.id));
    relay_.joins.forward_fragment(session, *link, join, fragment++, false);
  }
  return kDone;
}

}  // namespace quorate::redis
