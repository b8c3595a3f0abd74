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
  parts_.clear();
  // Reads skip an ejected backend. Writes include it, so that it keeps no deleted data.
  std::set<cluster::BackendId> targets = pool.plan->holders;
  for (size_t i = 0; may_write(spec) && i < nodes.size(); ++i) {
    // The runner of a migration notices a flush at the source, and deletes the copies.
    if (!pool.plan->is_off_ring(nodes[i]) || relay_.backends[nodes[i]].available())
      targets.insert(nodes[i]);
  }
  for (const cluster::BackendId target : targets) {
    parts_.push_back({.backend = relay_.backends.find(target), .link = nullptr});
  }
  if (parts_.empty()) return replies_.refuse_unavailable(session, relay_.backends[nodes.front()]);
  for (Part& part : parts_) {
    if (const Stop stop = databases_.pick(session, *part.backend, Use::kShared, part.link))
      return *stop;
  }
  for (const auto& part : parts_) before_command(relay_, *part.link, command);
  if (const uint32_t requests = requests_to_hide_keys(relay_, *pool.plan, spec.id)) {
    return send_and_hide_keys(command, requests);
  }
  const wire::CommandForm form = command.form();
  if (parts_.size() == 1) {
    const relay::SyncScope checked(relay_.sync_markers, *parts_[0].link, !form.is_known);
    relay_.requests.forward(
        session, *parts_[0].link, command.raw.data(), command.raw.size(),
        {.is_write = may_write(spec), .detail = session.database, .wrong_types = form.wrong_types});
    return kDone;
  }
  Join& join =
      relay_.joins.open(session, join_kind(how), static_cast<uint32_t>(parts_.size()), false);
  join.is_write = may_write(spec);
  if (spec.id == RedisCommand::kScriptExists) scripts_.mark_cached(command, join);
  if (spec.id == RedisCommand::kRandomkey) {
    join.opaque = static_cast<uint32_t>(relay_.random.below(parts_.size()));
  }
  for (uint32_t i = 0; i < parts_.size(); ++i) {
    const relay::SyncScope checked(relay_.sync_markers, *parts_[i].link, !form.is_known);
    relay_.requests.append(*parts_[i].link, command.raw);
    relay_.joins.forward_fragment(session, *parts_[i].link, join, i, join.is_write,
                                  form.wrong_types);
  }
  return kDone;
}

DispatchResult Broadcasts::send_and_hide_keys(const Command& command, uint32_t requests) {
  Session& session = command.session;
  Join& join = relay_.joins.open(session, JoinKind::kVisibleKeys,
                                 static_cast<uint32_t>(parts_.size()) * requests, false);
  join.opcode = static_cast<uint16_t>(command.spec.id);
  join.memory.order.assign(1, static_cast<uint16_t>(requests));
  join.plan = relay_.pools.shared_plan();
  join.opaque = static_cast<uint32_t>(relay_.random.below(parts_.size()));
  uint32_t fragment = 0;
  for (const Part& part : parts_) {
    relay_.requests.append(*part.link, command.raw);
    relay_.joins.forward_fragment(session, *part.link, join, fragment++, false,
                                  command.form().wrong_types);
    if (requests == 1) continue;
    relay_.requests.append(*part.link,
                           script_to_hide_prefixes(relay_, *part.backend, command.spec.id));
    relay_.joins.forward_fragment(session, *part.link, join, fragment++, false);
  }
  return kDone;
}

}  // namespace quorate::redis
