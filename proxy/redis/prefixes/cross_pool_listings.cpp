#include "proxy/redis/prefixes/cross_pool_listings.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include "backends/wire/key_walk.h"
#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"
#include "consensus/ring/hash.h"
#include "proxy/redis/common/errors.h"
#include "proxy/redis/prefixes/cross_pool_commands.h"
#include "proxy/relay/shared/reserved_keys.h"

namespace quorate::redis {

using wire::RedisCommand;

namespace {

constexpr uint64_t kBackendCursors = uint64_t{1} << 32;
constexpr uint64_t kServerTags = 2048;
constexpr uint64_t kSourceUnit = kBackendCursors * kServerTags;
constexpr uint64_t kPoolCursors = uint64_t{1} << 53;
constexpr uint64_t kLongCursor = uint64_t{1} << 62;

uint64_t start_of_source(uint64_t number) { return (number + 1) * kSourceUnit; }

/// Returns 0 unless a migration has paused one of the session's pools. The number changes with each
/// pause, and with the number of sources.
uint64_t tag_of_migrations(const Core& relay, const Session& session) {
  uint64_t fences = 0;
  uint64_t nodes = 0;
  for (const TargetPool target :
       target_pools_of_start(*relay.pools[session.listener_pool].plan, "")) {
    if (target.unserved != nullptr) continue;
    fences += relay.pools[target.pool].plan->migration.fence;
    nodes += relay.pools[target.pool].plan->nodes.size();
  }
  return fences == 0 ? 0 : fences + 31 * nodes;
}

/// Returns a number that changes when another server, or another process, has the backend's keys.
/// It is odd after a migration, and a multiple of 16 before.
uint16_t tag_of_server(const Core& relay, const Session& session, const link::Backend& backend) {
  const auto& shards = relay.pools[backend.pool()].plan->shards;
  const auto shard = std::ranges::find(shards, backend.number(), &relay::ShardPlan::primary);
  const uint64_t tag = shard != shards.end()
                           ? hash_of(ring::HashKind::kXxh3, shard->name) + shard->since
                           : hash_of(ring::HashKind::kXxh3, backend.label());
  const uint64_t migrations = tag_of_migrations(relay, session);
  return static_cast<uint16_t>((migrations == 0 ? 16 * tag : 2 * (tag + migrations) + 1) %
                               kServerTags);
}

/// Returns the text with which every key begins that the command's pattern matches.
std::string_view start_of_pattern(const Command& command) {
  const std::string_view pattern = key_pattern_of(command.spec.id, command.arguments);
  return pattern.substr(0, pattern.find_first_of("*?[\\"));
}

/// Reads an array of keys of `pool`, and appends those that the rules of `listener_pool` put there.
/// Returns false if the reply has another form.
bool take_held_keys(wire::RespCursor& reply, const PoolPlan& listener_pool, const PoolPlan& pool,
                    cluster::BackendId node, std::vector<std::string_view>& keys) {
  wire::RespElement element;
  if (!reply.read(element) || !element.is_array()) return false;
  while (!reply.at_end()) {
    if (!reply.read(element) || !element.is_bulk()) return false;
    if (relay::is_hidden_key(pool, element.text) || pool.is_copy(element.text, node)) continue;
    if (target_pool_of(listener_pool, element.text) == TargetPool{pool.id})
      keys.push_back(element.text);
  }
  return true;
}

/// Reads the start of a source's reply to SCAN. Returns the client's cursor. `tag` is that of the
/// server that has answered.
std::optional<uint64_t> take_cursor(wire::RespCursor& reply, const Join& join, uint16_t tag,
                                    bool is_quorum) {
  wire::RespElement element;
  if (!reply.read(element) || !element.is_array() || !reply.read(element)) return std::nullopt;
  const auto own = base::parse_integer<uint64_t>(element.text);
  if (!own || *own >= (is_quorum ? kPoolCursors : kBackendCursors)) return std::nullopt;
  // A new primary has answered to the cursor of the former one.
  if (!is_quorum && tag != join.memory.order.front()) return start_of_source(join.opaque);
  if (*own == 0) return base::parse_integer<uint64_t>(join.memory.keys);
  if (is_quorum) return kLongCursor + (join.opaque * kPoolCursors + *own) * 2 + 1;
  return start_of_source(join.opaque) + tag * kBackendCursors + *own;
}

}  // namespace

bool CrossPoolListings::applies(const PoolPlan& listener_pool, const Command& command) {
  if (command.spec.id != RedisCommand::kKeys && command.spec.id != RedisCommand::kScan)
    return false;
  return target_pools_of_start(listener_pool, start_of_pattern(command)) !=
         std::vector<TargetPool>{{listener_pool.id}};
}

DispatchResult CrossPoolListings::send(const Command& command) {
  Session& session = command.session;
  if (session.slots.in_flight() != 0) return Wait::kAnswered;
  session.last_command = static_cast<uint16_t>(command.spec.id);
  const auto wanted =
      target_pools_of_start(*relay_.pools[session.listener_pool].plan, start_of_pattern(command));
  for (const TargetPool target : wanted) {
    if (target.unserved == nullptr) continue;
    return replies_.refuse(session, *refusal_for(relay_, session, target));
  }
  std::vector<Source> sources = sources_of(session, wanted);
  if (command.spec.id == RedisCommand::kScan) return scan(command, std::move(sources));
  if (sources.empty()) return replies_.send(session, "*0\r\n");
  return ask(command, command.arguments, sources, 0);
}

std::vector<CrossPoolListings::Source> CrossPoolListings::sources_of(
    const Session& session, const std::vector<TargetPool>& wanted) const {
  std::vector<TargetPool> targets =
      target_pools_of_start(*relay_.pools[session.listener_pool].plan, "");
  // A long cursor has room only for low numbers.
  std::stable_partition(targets.begin(), targets.end(), [this](TargetPool target) {
    return relay_.pools[target.pool].plan->is_quorum();
  });
  std::vector<Source> sources;
  uint32_t number = 0;
  for (const TargetPool target : targets) {
    if (target.unserved != nullptr) continue;
    const PoolPlan& plan = *relay_.pools[target.pool].plan;
    const bool is_wanted =
        std::ranges::contains(wanted, target) && has_database(relay_, session, target.pool);
    const size_t count = plan.is_quorum() ? 1 : plan.nodes.size();
    for (size_t i = 0; i < count; ++i, ++number) {
      if (!is_wanted || (!plan.is_quorum() && !plan.holders.contains(plan.nodes[i]))) continue;
      sources.push_back({target.pool, plan.nodes[i], number, plan.is_quorum()});
    }
  }
  return sources;
}

DispatchResult CrossPoolListings::scan(const Command& command, std::vector<Source> sources) {
  Session& session = command.session;
  const auto cursor = base::parse_integer<uint64_t>(command.arguments[1]);
  if (!cursor) return replies_.refuse(session, "ERR invalid cursor");
  const bool is_long = *cursor >= kLongCursor;
  if (is_long && *cursor % 2 == 0) {
    return replies_.refuse(session, "ERR invalid cursor: the client must keep all of its 64 bits");
  }
  const uint64_t number = is_long ? (*cursor - kLongCursor) / 2 / kPoolCursors
                                  : std::max<uint64_t>(*cursor / kSourceUnit, 1) - 1;
  const auto tag_of = [&](const Source& source) {
    return tag_of_server(relay_, session, relay_.backends[source.backend]);
  };
  const auto is_named = [&](const Source& source) {
    return source.number == number && *cursor / kBackendCursors % kServerTags == tag_of(source);
  };
  // A migration moves keys between the sources, and changes their numbers.
  const bool has_migrated = tag_of_migrations(relay_, session) != 0;
  const bool restarts = has_migrated && !is_long && std::ranges::none_of(sources, is_named);
  if (!restarts)
    std::erase_if(sources, [number](const Source& source) { return source.number < number; });
  // Such a cursor is a server's own, from a time without prefix rules.
  if (sources.empty() && !is_long && *cursor >= kPoolCursors)
    return replies_.refuse(session, "ERR invalid cursor");
  if (sources.empty()) return replies_.send(session, "*2\r\n$1\r\n0\r\n*0\r\n");
  uint64_t end_cursor = sources.size() > 1 ? start_of_source(sources[1].number) : 0;
  if (end_cursor != 0 && has_migrated) end_cursor += tag_of(sources[1]) * kBackendCursors;
  sources.resize(1);
  const Source& source = sources.front();
  uint64_t own = 0;
  if (source.number == number && source.is_quorum && is_long) own = *cursor / 2 % kPoolCursors;
  if (!source.is_quorum && !is_long && is_named(source)) own = *cursor % kBackendCursors;
  const std::string own_text = std::to_string(own);
  std::vector<std::string_view> words(command.arguments.begin(), command.arguments.end());
  words[1] = own_text;
  return ask(command, words, sources, end_cursor);
}

DispatchResult CrossPoolListings::ask(const Command& command, Arguments words,
                                      std::vector<Source>& sources, uint64_t end_cursor) {
  Session& session = command.session;
  quorum::Listing::Wanted wanted;
  if (const auto count = std::ranges::count(sources, true, &Source::is_quorum); count != 0) {
    if (const auto error = quorum::Listing::parse(words, wanted)) {
      return replies_.refuse(session, *error);
    }
    if (wanted.with_types) return replies_.refuse(session, kSyntaxError);
    if (!quorum_driver_.listings().has_room(session, static_cast<size_t>(count)))
      return Wait::kBackend;
  }
  for (Source& source : sources) {
    if (source.is_quorum) continue;
    link::Backend& backend = relay_.backends[source.backend];
    if (const Stop stop = databases_.pick(session, backend, Use::kShared, source.link))
      return *stop;
  }
  Join& join =
      relay_.joins.open(session, JoinKind::kListing, static_cast<uint32_t>(sources.size()), false);
  join.opcode = static_cast<uint16_t>(command.spec.id);
  join.opaque = sources.front().number;
  join.memory.keys = std::to_string(end_cursor);
  join.memory.order.assign(
      1, tag_of_server(relay_, session, relay_.backends[sources.front().backend]));
  join.plan = relay_.pools.shared_plan();
  std::string bytes;
  wire::append_command(bytes, words);
  const wire::CommandForm form = command.form();
  // A listing may end at once, so the last source may free the join.
  for (uint32_t i = 0; i < sources.size(); ++i) {
    const Source& source = sources[i];
    if (source.is_quorum) {
      join.fragments()[i].backend = source.backend;
      quorum_driver_.listings().begin_part(session, source.pool, wanted, join.id, i);
      continue;
    }
    const relay::SyncScope checked(relay_.sync_markers, *source.link, !form.is_known);
    relay_.requests.append(*source.link, bytes);
    relay_.joins.forward_fragment(session, *source.link, join, i, false, form.wrong_types);
  }
  if (session.slots.in_flight() != 0) session.hold_later_commands(Wait::kAnswered);
  return kDone;
}

void CrossPoolListings::render(const Core& relay, const Session& session, const Join& join,
                               std::string& out) {
  out = cross_pool_failure(relay, join).value_or("");
  if (!out.empty()) return;
  const bool scans = join.opcode == static_cast<uint16_t>(RedisCommand::kScan);
  std::optional<uint64_t> cursor = 0;
  std::vector<std::string_view> keys;
  for (const relay::Fragment& fragment : join.memory.fragments) {
    const link::Backend& backend = relay.backends[fragment.backend];
    const PoolPlan& pool = *join.plan->pools[backend.pool()];
    wire::RespCursor reply(fragment.reply);
    if (scans)
      cursor = take_cursor(reply, join, tag_of_server(relay, session, backend), pool.is_quorum());
    if (!cursor) return wire::append_error(out, kCursorTooLong);
    if (!take_held_keys(reply, *relay.pools[session.listener_pool].plan, pool, fragment.backend,
                        keys)) {
      return wire::append_error(out, kRepliesDoNotFit);
    }
  }
  if (scans) {
    wire::append_array(out, 2);
    wire::append_bulk(out, std::to_string(*cursor));
  }
  wire::append_bulks(out, keys);
}

}  // namespace quorate::redis
