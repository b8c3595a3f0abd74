#include "proxy/redis/data/scans.h"

#include <optional>
#include <string_view>
#include <vector>

#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"
#include "consensus/ring/hash.h"
#include "proxy/redis/common/errors.h"
#include "proxy/redis/common/hidden_keys.h"

namespace quorate::redis {

namespace {

constexpr int kPlaceBits = 43;
constexpr uint64_t kPlaces = uint64_t{1} << kPlaceBits;

/// Returns true if the proxy must remove keys from the servers' replies. A pool that hides no data
/// ids by scripts may still meet some: at a replica, or from before its scripts were forbidden.
bool filters_scans(const Core& relay, const PoolPlan& pool) {
  return hides_prefixes(relay, pool) ||
         (pool.is_clustered && pool.shards.empty() && !pool.hides_data_ids);
}

/// Returns the pool's first backend that owns keys and has a number of at least `number`.
std::optional<cluster::BackendId> backend_from(const PoolPlan& pool, uint64_t number) {
  if (number > UINT32_MAX) return std::nullopt;
  const auto found = pool.holders.lower_bound(static_cast<cluster::BackendId>(number));
  if (found == pool.holders.end()) return std::nullopt;
  return *found;
}

/// In the place of a shard's number: the client gets the server's own cursor.
constexpr uint16_t kKeepsCursor = UINT16_MAX;

uint64_t cursor_of(uint64_t number, uint64_t place) { return (number + 1) * kPlaces + place; }

/// Returns the cursor's backend number for a primary that a failover may replace.
uint64_t number_of(const link::Backend& primary) {
  constexpr uint64_t kNumbers = 1022;  // the number plus 1 must fit in ten bits
  return hash_of(ring::HashKind::kXxh3, primary.label()) % kNumbers;
}

constexpr uint64_t kShardPlaces = kPlaces >> 10;

/// Returns a number from 1 to 1023 that changes with the node's primary, and with each pause of a
/// migration. `node` is a place in PoolPlan::nodes.
uint32_t tag_of(const Core& relay, const PoolPlan& pool, size_t node) {
  constexpr uint64_t kTags = 1023;
  const bool is_shard = !pool.shards.empty();
  const std::string& name =
      is_shard ? pool.shards[node].name : relay.backends[pool.nodes[node]].label();
  const uint64_t fence = pool.migration.fence;
  const uint64_t sum = hash_of(ring::HashKind::kXxh3, name) % kTags +
                       (is_shard ? pool.shards[node].since : 0) +
                       (fence == 0 ? 0 : 1 + fence % (kTags - 1));
  return static_cast<uint32_t>(1 + sum % kTags);
}

/// Returns the first place from `node` on that a migration has not off the ring, or the end.
size_t node_from(const PoolPlan& pool, size_t node) {
  while (node < pool.nodes.size() && pool.is_off_ring(pool.nodes[node])) ++node;
  return node;
}

/// Returns the client's cursor, after a node has answered a cursor with a tag with `place`.
uint64_t tagged_cursor(const Core& relay, const PoolPlan& pool, const Join& join, uint64_t place) {
  const size_t node = join.opcode;
  // A new primary may have answered to the cursor of the former one. The old tag then restarts.
  const bool is_stale = node >= pool.nodes.size() || tag_of(relay, pool, node) != join.opaque;
  if (place != 0 || is_stale) return cursor_of(node, join.opaque * kShardPlaces + place);
  const size_t next = node_from(pool, node + 1);
  return next == pool.nodes.size() ? 0 : cursor_of(next, tag_of(relay, pool, next) * kShardPlaces);
}

}  // namespace

DispatchResult Scans::send(const Command& command) {
  Session& session = command.session;
  const Arguments arguments = command.arguments;
  PoolRuntime& pool = relay_.pools[session.pool];
  const PoolPlan& plan = *pool.plan;
  if (!plan.shards.empty() || plan.migration.fence != 0) return send_with_tag(command);
  const bool may_be_replaced = plan.follows_servers && !plan.by_slot;
  const auto cursor = base::parse_integer<uint64_t>(arguments[1]);
  if (plan.nodes.size() == 1 && !may_be_replaced) {
    link::Backend& only = relay_.backends.any(pool, session);
    if (!cursor || !filters_scans(relay_, plan)) return forwarder_.send(command, only);
    return send_part(command, only, *cursor, kKeepsCursor);
  }
  if (!cursor) return replies_.refuse(session, "ERR invalid cursor");
  const uint64_t number = *cursor < kPlaces ? 0 : *cursor / kPlaces - 1;
  const auto node = may_be_replaced ? plan.nodes.front() : backend_from(plan, number);
  // Such a cursor is a server's own, from a time when the pool had one backend.
  if (!node && *cursor >> 53 != 0) return replies_.refuse(session, "ERR invalid cursor");
  if (!node) return replies_.send(session, "*2\r\n$1\r\n0\r\n*0\r\n");
  link::Backend& backend = relay_.backends[*node];
  // If the cursor's backend was skipped, the next backend starts at position 0.
  const uint64_t own = may_be_replaced ? number_of(backend) : *node;
  const bool goes_on = *cursor < kPlaces || own == number;
  return send_part(command, backend, goes_on ? *cursor % kPlaces : 0);
}

DispatchResult Scans::send_with_tag(const Command& command) {
  const auto cursor = base::parse_integer<uint64_t>(command.arguments[1]);
  if (!cursor) return replies_.refuse(command.session, "ERR invalid cursor");
  const PoolPlan& pool = *relay_.pools[command.session.pool].plan;
  // A SCAN inside MULTI returns the cursors of the server, which have no tag. So does a SCAN in a
  // pool of one backend, which must restart after a migration.
  const bool is_plain = *cursor < kShardPlaces && pool.migration.fence == 0;
  const uint64_t named = *cursor / kPlaces - 1;
  const bool goes_on = named < pool.nodes.size() && !pool.is_off_ring(pool.nodes[named]) &&
                       *cursor % kPlaces / kShardPlaces == tag_of(relay_, pool, named);
  const auto node = static_cast<uint16_t>(goes_on ? named : node_from(pool, 0));
  return send_part(command, relay_.backends[pool.nodes[node]],
                   goes_on || is_plain ? *cursor % kShardPlaces : 0, node,
                   tag_of(relay_, pool, node));
}

DispatchResult Scans::send_part(const Command& command, link::Backend& backend, uint64_t place,
                                uint16_t shard, uint32_t tag) {
  Session& session = command.session;
  link::Link* link = nullptr;
  if (const Stop stop = databases_.pick(session, backend, Use::kShared, link)) return *stop;
  std::vector<std::string_view> words(command.arguments.begin(), command.arguments.end());
  const std::string own_cursor = std::to_string(place);
  words[1] = own_cursor;
  text_.clear();
  if (!append_hiding_script(relay_, command, words, text_)) wire::append_command(text_, words);
  Join& join = relay_.joins.open(session, JoinKind::kScan, 1, false);
  join.opcode = shard;
  join.opaque = tag;
  join.plan = relay_.pools.shared_plan();
  const wire::CommandForm form = command.form();
  const relay::SyncScope checked(relay_.sync_markers, *link, !form.is_known);
  relay_.requests.append(*link, text_);
  trim_scratch(text_);
  relay_.joins.forward_fragment(session, *link, join, 0, false, form.wrong_types);
  return kDone;
}

void Scans::render(const Join& join, std::string& out) {
  const relay::Fragment& fragment = join.memory.fragments.front();
  std::string_view reply = fragment.reply;
  constexpr std::string_view kBegin = "*2\r\n$";
  if (!reply.starts_with(kBegin)) return;
  reply.remove_prefix(kBegin.size());
  const size_t begin = reply.find("\r\n") + 2;
  const size_t end = reply.find("\r\n", begin);
  if (end == std::string_view::npos) return;
  const auto place = base::parse_integer<uint64_t>(reply.substr(begin, end - begin));
  const bool keeps_cursor = join.opcode == kKeepsCursor;
  if (!place || (!keeps_cursor && *place >= (join.opaque != 0 ? kShardPlaces : kPlaces)))
    return wire::append_error(out, kCursorTooLong);

  uint64_t cursor = 0;
  const cluster::BackendId node = fragment.backend;
  const PoolPlan& plan = *relay_.pools[relay_.backends[node].pool()].plan;
  if (keeps_cursor && plan.migration.fence == 0) {
    cursor = *place;
  } else if (join.opaque != 0) {
    cursor = tagged_cursor(relay_, plan, join, *place);
  } else if (plan.migration.fence != 0) {
    cursor = cursor_of(node, 0);  // the pool has paused meanwhile; a cursor without a tag restarts
  } else if (plan.follows_servers && !plan.by_slot) {
    if (*place != 0) cursor = cursor_of(number_of(relay_.backends[node]), *place);
  } else if (*place != 0) {
    cursor = cursor_of(node, *place);
  } else {
    const auto next = backend_from(plan, uint64_t{node} + 1);
    if (next) cursor = cursor_of(*next, 0);
  }
  wire::append_array(out, 2);
  wire::append_bulk(out, std::to_string(cursor));
  const std::string_view keys = reply.substr(end + 2);
  const PoolPlan& asked = *join.plan->pools[plan.id];
  const bool hides_keys = filters_scans(relay_, plan) || asked.migration.state;
  if (!hides_keys || !append_visible_keys(asked, node, keys, out)) out.append(keys);
}

}  // namespace quorate::redis
