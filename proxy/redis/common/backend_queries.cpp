#include "proxy/redis/common/backend_queries.h"

#include <algorithm>
#include <chrono>

#include "backends/redis/modules/module_commands.h"
#include "backends/wire/key_walk.h"

namespace quorate::redis {

bool needs_default_shard(const PoolPlan& pool, const Command& command) {
  if (!pool.placement.default_node()) return false;
  const wire::CommandSpec& spec = command.spec;
  if (runs_script(spec)) return wire::KeyWalk(spec, command.arguments).empty();
  const auto is_sharded = [&](std::string_view word) {
    return pool.placement.spec().is_sharded(word);
  };
  return uses_unnamed_keys(&spec, command.arguments) ||
         (spec.asks_server && std::ranges::none_of(command.arguments.subspan(1), is_sharded));
}

link::Backend* backend_of_keys(Core& relay, const Command& command, bool& crosses) {
  const Arguments arguments = command.arguments;
  PoolRuntime& pool = relay.pools[command.session.pool];
  const wire::KeyWalk keys(command.spec, arguments);
  crosses = false;
  if (needs_default_shard(*pool.plan, command)) return &first_backend(relay, pool);
  if (keys.empty()) return nullptr;
  const auto group_of = [&](std::string_view key) {
    return pool.plan->group_of(key, relay.backends.for_key(pool, key).number());
  };
  const uint32_t group = group_of(arguments[keys.front()]);
  for (const auto key : keys) {
    crosses = crosses || group_of(arguments[key.index]) != group;
  }
  return &relay.backends.for_key(pool, arguments[keys.front()]);
}

std::optional<std::string> sort_pattern_error(const PoolPlan& pool, const Command& command) {
  for (const auto& [option, start] : sort_patterns_of(command)) {
    if (!pool.hides_sharding() || pool.placement.keeps_with(start, command.arguments[1])) continue;
    return "ERR " + std::string(option) +
           " option of SORT denied in a pool of several backends when keys formed by the pattern "
           "may be on different backends. Put the key's hash tag in front of the pattern's star.";
  }
  return std::nullopt;
}

bool is_exempt_from_acks(const PoolPlan& pool, const Command& command) {
  return is_exempt_from_acks(pool, command.spec, command.arguments);
}

bool is_exempt_from_acks(const PoolPlan& pool, const wire::CommandSpec& spec, Arguments arguments) {
  if (!pool.has_other_consistency) return false;
  if (spec.name == "sort" || spec.name == "sort_ro") return false;  // its patterns read other keys
  const wire::KeyWalk keys(spec, arguments);
  for (const auto key : keys) {
    if (pool.holds_reply_for(arguments[key.index])) return false;
  }
  return !keys.empty();
}

bool needs_copies(const PoolPlan& pool, const wire::CommandSpec& spec, Arguments arguments) {
  return may_write(spec) && (spec.flags.has(wire::CommandFlag::kWrite) || runs_script(spec)) &&
         !is_exempt_from_acks(pool, spec, arguments);
}

bool request_needs_copies(const PoolPlan& pool, std::string_view request) {
  wire::Request framed;
  do {
    const wire::CommandSpec* spec = frame_first(request, framed);
    if (spec == nullptr || needs_copies(pool, *spec, framed.arguments)) return true;
    request.remove_prefix(framed.size);
  } while (!request.empty());
  return false;
}

bool has_one_database(const Core& relay, const PoolPlan& pool) {
  return pool.is_quorum() || pool.limits.database != 0 || relay.pools.plan().names_databases(pool);
}

link::Backend& first_backend(Core& relay, PoolRuntime& pool) {
  if (const auto node = pool.plan->placement.default_node())
    return relay.backends[pool.plan->nodes[*node]];
  for (const cluster::BackendId node : pool.plan->nodes) {
    if (pool.plan->is_off_ring(node)) continue;
    // A shard keeps its data while its primary is replaced.
    if (relay.backends[node].available() || pool.plan->has_shard_replicas())
      return relay.backends[node];
  }
  const PoolPlan& plan = *pool.plan;
  return relay.backends[plan.migration.state ? *plan.holders.begin() : plan.nodes.front()];
}

bool seems_busy(Core& relay, const Session& session, link::Backend& backend) {
  constexpr base::Duration kAtWork = std::chrono::milliseconds(50);
  if (!backend.available()) return false;
  const auto& ahead = relay::main_link_of(session, backend, session.flavor).pendings();
  return !ahead.empty() && ahead.front().arrival + kAtWork <= relay.turn.now();
}

link::Backend* named_backend(Core& relay, const link::Link& link, const Redirection& to) {
  if (to.kind != Redirection::Kind::kMoved && to.kind != Redirection::Kind::kAsk) return nullptr;
  const std::string_view own_host = relay.backends.plan_of(link.backend()).host;
  return relay.backends.at_address(*relay.backends.pool_of(link).plan,
                                   to.host.empty() ? own_host : to.host, to.port);
}

}  // namespace quorate::redis
