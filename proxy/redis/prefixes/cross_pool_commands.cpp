#include "proxy/redis/prefixes/cross_pool_commands.h"

#include <algorithm>
#include <map>
#include <utility>

#include "backends/redis/lease_script.h"
#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/saturating.h"
#include "consensus/base/text.h"
#include "proxy/redis/common/backend_queries.h"
#include "proxy/redis/common/errors.h"
#include "proxy/redis/leases/fill_counter.h"
#include "proxy/redis/leases/lease_classes.h"
#include "proxy/redis/prefixes/target_pools.h"

namespace quorate::redis {

using wire::RedisCommand;

namespace {

/// Join::opcode holds the command.
bool is_join_of(const Join& join, RedisCommand id) {
  return join.opcode == static_cast<uint16_t>(id);
}

/// A quorum pool answers a key of MGET with GET, which refuses a key that holds no string.
bool is_no_string(const Join& join, std::string_view reply) {
  return is_join_of(join, RedisCommand::kMget) && reply.starts_with("-WRONGTYPE");
}

bool append_cross_pool_values(const Session& session, const Join& join, std::string& out) {
  std::vector<wire::RespCursor> cursors;
  for (const relay::Fragment& fragment : join.memory.fragments) {
    wire::RespElement header;
    cursors.emplace_back(fragment.reply);
    if (fragment.reply.starts_with('*')) cursors.back().read(header);
  }
  wire::append_array(out, join.memory.order.size());
  for (const uint16_t fragment : join.memory.order) {
    const std::string_view value = cursors[fragment].skip();
    if (value.empty()) return false;
    if (is_no_string(join, value)) {
      wire::append_null(out, is_resp3(session));
    } else {
      out.append(value);
    }
  }
  return std::ranges::all_of(cursors, &wire::RespCursor::at_end);
}

bool append_cross_pool_sum(const Join& join, std::string& out) {
  int64_t sum = 0;
  for (const relay::Fragment& fragment : join.memory.fragments) {
    wire::RespElement element;
    if (!wire::RespCursor(fragment.reply).read(element) || element.type != ':') return false;
    sum = base::saturating_add(sum, base::parse_integer<int64_t>(element.text).value_or(0));
  }
  wire::append_integer(out, sum);
  return true;
}

}  // namespace

std::optional<std::string> cross_pool_failure(const Core& relay, const Join& join) {
  std::string failure;
  bool is_any_done = false;
  for (const relay::Fragment& fragment : join.memory.fragments) {
    std::string error;
    if (fragment.end == relay::FragmentEnd::kTooLarge) {
      wire::append_error(
          error, join.lacks_memory
                     ? kNoMemoryForReply
                     : "ERR reply is larger than max_split, and comes from several backends");
    } else if (fragment.end != relay::FragmentEnd::kAnswered) {
      append_no_reply(error, relay.backends[fragment.backend], fragment.request_end());
    } else if (fragment.reply.starts_with('-') && !is_no_string(join, fragment.reply)) {
      error = fragment.reply;
    }
    if (error.starts_with("-INDETERMINATE")) return error;
    is_any_done = is_any_done || error.empty();
    if (failure.empty()) failure = std::move(error);
  }
  // Without memory, the join has also dropped the order of its keys.
  if (failure.empty() && join.lacks_memory) wire::append_error(failure, kNoMemoryForReply);
  if (failure.empty()) return std::nullopt;
  if (!join.is_write || !is_any_done) return failure;
  return "-INDETERMINATE executed in part: " + failure.substr(1);
}

bool CrossPoolCommands::can_split(const Command& command) {
  return command.spec.id != RedisCommand::kUnknown && is_split(wire::route_of(command.spec.id).to);
}

DispatchResult CrossPoolCommands::send(const Command& command) {
  // The number of a fragment has 16 bits, and a link takes a limited number of requests.
  constexpr size_t kMaxFragments = limits::kPendingPerLink / 2;
  constexpr size_t kBytesOfKey = 100;
  Session& session = command.session;
  const size_t step = command.spec.id == RedisCommand::kMset ? 2 : 1;
  if ((command.arguments.size() - 1) % step != 0)
    return replies_.refuse_arity(session, command.spec);
  const size_t keys = (command.arguments.size() - 1) / step;
  constexpr std::string_view kTooMany =
      "ERR too many keys for a command that is split: say it in several commands";
  if (keys * kBytesOfKey > relay_.pools[session.listener_pool].plan->limits.max_split) {
    return replies_.refuse(session, kTooMany);
  }
  std::vector<Part> parts = parts_of(command, step);
  size_t fragments = 0;
  for (const Part& part : parts) fragments += part.backend != nullptr ? 1 : part.places.size();
  if (fragments > kMaxFragments) return replies_.refuse(session, kTooMany);
  for (Part& part : parts) {
    relay_.pools.switch_pool(session, part.pool);
    const Stop stop = prepare(command, part);
    relay_.pools.restore_pool(session);
    if (stop) return *stop;
  }

  Join& join =
      relay_.joins.open(session, JoinKind::kCrossPool, static_cast<uint32_t>(fragments), false);
  join.opcode = static_cast<uint16_t>(command.spec.id);
  join.is_write = may_write(command.spec);
  join.memory.order.resize(keys);
  relay::Joins::count_keys(session, join);
  uint32_t first = 0;
  for (const Part& part : parts) {
    const bool is_by_key = part.backend == nullptr;
    for (uint32_t i = 0; i < part.places.size(); ++i) {
      join.memory.order[part.places[i]] = static_cast<uint16_t>(is_by_key ? first + i : first);
    }
    relay_.pools.switch_pool(session, part.pool);
    send_part(command, part, join, first);
    first += is_by_key ? static_cast<uint32_t>(part.places.size()) : 1;
  }
  relay_.pools.restore_pool(session);
  return kDone;
}

std::vector<CrossPoolCommands::Part> CrossPoolCommands::parts_of(const Command& command,
                                                                 size_t step) {
  const PoolPlan& listener_pool = *relay_.pools[command.session.listener_pool].plan;
  std::vector<Part> parts;
  std::map<std::pair<cluster::PoolId, uint32_t>, size_t> part_of_group;
  for (size_t at = 1; at < command.arguments.size(); at += step) {
    const std::string_view key = command.arguments[at];
    const cluster::PoolId id = target_pool_of(listener_pool, key).pool;
    PoolRuntime& pool = relay_.pools[id];
    link::Backend* backend = pool.plan->is_quorum() ? nullptr : &relay_.backends.for_key(pool, key);
    const uint32_t group = backend != nullptr ? pool.plan->group_of(key, backend->number()) : 0;
    const auto [entry, is_new] = part_of_group.try_emplace({id, group}, parts.size());
    if (is_new) parts.push_back({.pool = id, .backend = backend});
    Part& part = parts[entry->second];
    for (const std::string_view word : command.arguments.subspan(at, step))
      part.words.push_back(word);
    part.places.push_back(static_cast<uint32_t>((at - 1) / step));
  }
  return parts;
}

Stop CrossPoolCommands::prepare(const Command& command, Part& part) {
  Session& session = command.session;
  const PoolPlan& plan = *relay_.pools[part.pool].plan;
  const size_t step = part.words.size() / part.places.size();
  for (size_t at = 0; at < part.words.size(); at += step) {
    if ((plan.is_quorum() || relay::count_single_keys(plan) != 0 || plan.has_leases()) &&
        part.words[at].starts_with(acceptor::kReservedPrefix)) {
      return replies_.refuse(session, kReservedKey);
    }
  }
  if (const auto refusal = refusal_of_size(command.spec.id, part.words.size());
      refusal && needs_lease_call(plan, command.spec.id, part.words)) {
    return replies_.refuse(session, *refusal);
  }
  if (part.backend != nullptr) {
    if (part.backend->lacks_copies() && needs_copies(plan, command.spec, command.arguments)) {
      if (const Stop stop = replies_.check_copies(session, *part.backend)) return stop;
    }
    return databases_.pick(session, *part.backend, Use::kShared, part.link);
  }
  if (command.spec.id == RedisCommand::kMset) {
    return replies_.refuse(session, "CROSSSLOT MSET with keys of " +
                                        cluster::describe_pool(plan.name, plan.consistency) +
                                        ", cannot include keys of other pools");
  }
  size_t bytes = 0;
  for (const std::string_view key : part.words) bytes += key.size();
  if (quorum_driver_.multi_key().has_room(session, part.words.size(), bytes)) return std::nullopt;
  return Wait::kBackend;
}

void CrossPoolCommands::send_part(const Command& command, const Part& part, Join& join,
                                  uint32_t first) {
  Session& session = command.session;
  if (part.backend == nullptr) {
    const bool gets = command.spec.id == RedisCommand::kMget;
    return quorum_driver_.multi_key().submit_each(
        session, join, gets ? *wire::find_command("GET") : command.spec, part.words, first);
  }
  const PoolPlan& plan = *relay_.pools[part.pool].plan;
  std::vector<std::string_view> words{command.arguments[0]};
  words.insert(words.end(), part.words.begin(), part.words.end());
  std::string bytes;
  wire::ReplyTypes wrong_types = command.form().wrong_types;
  if (needs_lease_call(plan, command.spec.id, part.words)) {
    append_lease_call(bytes, relay_, plan, words);
    if (command.spec.id == RedisCommand::kMset) wrong_types = 0;
  } else {
    wire::append_command(bytes, words);
  }
  relay_.requests.before_command(*part.link, join.is_write);
  relay_.requests.append(*part.link, bytes);
  relay_.joins.forward_fragment(session, *part.link, join, first, join.is_write, wrong_types);
}

void CrossPoolCommands::render(const Core& relay, const Session& session, const Join& join,
                               std::string& out) {
  out = cross_pool_failure(relay, join).value_or("");
  if (!out.empty()) return;
  if (is_join_of(join, RedisCommand::kMset)) {
    for (const relay::Fragment& fragment : join.memory.fragments)
      count_fills(relay.pools[relay.backends[fragment.backend].pool()], fragment.reply);
    out = kOkReply;
    return;
  }
  const bool fits = is_join_of(join, RedisCommand::kMget)
                        ? append_cross_pool_values(session, join, out)
                        : append_cross_pool_sum(join, out);
  if (!fits) out.assign("-").append(kRepliesDoNotFit).append("\r\n");
}

}  // namespace quorate::redis
