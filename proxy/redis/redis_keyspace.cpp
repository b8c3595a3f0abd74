// Commands about the whole keyspace of several backends: SCAN, and what is answered by all of them.
//
// A SCAN visits one backend after the other, in the order of their numbers. Its cursor names the
// backend and the place there, in 53 bits, as some clients keep cursors in floating point:
//
//   bits 43..52  1 + the backend's number in the process      bits 0..42  the backend's own cursor
//
// A backend that is gone, or whose keys have other owners while it is ejected, is passed over; one
// that merely does not answer is an error, so that none of its keys is missed. Numbers follow the
// configuration, so that another quorate with the same one reads the same cursors. Over one backend
// its own cursors pass as they are; unless sentinels may put another one in its place, which has
// its keys in another order: then a hash of its address is the number, and the SCAN begins anew.
#include <algorithm>
#include <optional>

#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"
#include "consensus/cluster/hash.h"
#include "proxy/redis/redis_dialect.h"

namespace quorate::relay {

using wire::CommandSpec;

namespace {

constexpr int kPlaceBits = 43;
constexpr uint64_t kPlaces = uint64_t{1} << kPlaceBits;

/// The first backend of the pool that has keys of its own and a number of at least `number`.
std::optional<cluster::BackendId> backend_from(const PoolPlan& pool, uint64_t number) {
  if (number > UINT32_MAX) return std::nullopt;
  const auto found = pool.holders.lower_bound(static_cast<cluster::BackendId>(number));
  if (found == pool.holders.end()) return std::nullopt;
  return *found;
}

uint64_t cursor_of(uint64_t number, uint64_t place) { return (number + 1) * kPlaces + place; }

/// The only backend's, where it may be replaced.
uint64_t number_of(const link::Backend& primary) {
  constexpr uint64_t kNumbers = 1022;  // 1 + a number takes ten bits
  return hash_of(cluster::HashKind::kXxh3, primary.label()) % kNumbers;
}

}  // namespace

bool RedisDialect::scan(Session& session, const CommandSpec& spec, std::string_view raw) {
  PoolRuntime& pool = relay_.pools[session.pool];
  const PoolPlan& plan = *pool.plan;
  const bool may_be_replaced = plan.follows_servers && !plan.by_slot;
  if (plan.members.size() == 1 && !may_be_replaced) {
    return to_one(session, spec, relay_.backends.any(pool, session), raw);
  }
  std::vector<std::string_view> arguments(request_.arguments.begin(), request_.arguments.end());
  const auto cursor = base::parse_integer<uint64_t>(arguments[1]);
  if (!cursor) return refuse(session, "ERR invalid cursor");
  const uint64_t number = *cursor < kPlaces ? 0 : *cursor / kPlaces - 1;
  const auto member = may_be_replaced ? plan.members.front() : backend_from(plan, number);
  if (!member) {
    relay_.output.reply(session, "*2\r\n$1\r\n0\r\n*0\r\n");
    return true;
  }
  link::Backend& backend = relay_.backends[*member];
  link::Link* link = nullptr;
  switch (pick_shared(session, backend, link)) {
    case Pick::kWait: return false;
    case Pick::kUnavailable: return refuse_pick(session, backend);
    case Pick::kLink: break;
  }
  // Of a backend that was passed over nothing is left: the next one begins at its beginning.
  const uint64_t own = may_be_replaced ? number_of(backend) : *member;
  const bool goes_on = *cursor < kPlaces || own == number;
  const std::string place = std::to_string(goes_on ? *cursor % kPlaces : 0);
  arguments[1] = place;
  text_.clear();
  wire::append_command(text_, arguments);
  Join& join = relay_.joins.open(session, JoinKind::kScan, 1, false);
  const wire::CommandForm form = form_of(spec);
  const Fenced fenced(relay_.fences, *link, !form.is_known);
  relay_.requests.append(*link, text_);
  relay_.joins.forward_fragment(session, *link, join, 0, false, form.wrong_types);
  return true;
}

/// *2 $cursor *keys, with a cursor of ours. False: it is something else.
bool RedisDialect::render_scan(const Join& join, std::string& out) {
  const Fragment& fragment = join.memory.fragments.front();
  std::string_view reply = fragment.reply;
  constexpr std::string_view kBegin = "*2\r\n$";
  if (!reply.starts_with(kBegin)) return false;
  reply.remove_prefix(kBegin.size());
  const size_t begin = reply.find("\r\n") + 2;
  const size_t end = reply.find("\r\n", begin);
  if (end == std::string_view::npos) return false;
  const auto place = base::parse_integer<uint64_t>(reply.substr(begin, end - begin));
  if (!place || *place >= kPlaces) return false;

  uint64_t cursor = 0;
  const cluster::BackendId member = fragment.backend;
  const PoolPlan& plan = *relay_.pools[relay_.backends[member].pool()].plan;
  if (plan.follows_servers && !plan.by_slot) {
    if (*place != 0) cursor = cursor_of(number_of(relay_.backends[member]), *place);
  } else if (*place != 0) {
    cursor = cursor_of(member, *place);
  } else {
    const auto next = backend_from(plan, uint64_t{member} + 1);
    if (next) cursor = cursor_of(*next, 0);
  }
  wire::append_array(out, 2);
  wire::append_bulk(out, std::to_string(cursor));
  out.append(reply.substr(end + 2));
  return true;
}

}  // namespace quorate::relay
