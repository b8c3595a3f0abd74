#include "proxy/redis/data/scans.h"

#include <optional>
#include <string_view>
#include <vector>

#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"
#include "consensus/cluster/hash.h"

namespace quorate::redis {

namespace {

constexpr int kPlaceBits = 43;
constexpr uint64_t kPlaces = uint64_t{1} << kPlaceBits;

/// Returns the pool's first backend that owns keys and has a number of at least `number`.
std::optional<cluster::BackendId> backend_from(const PoolPlan& pool, uint64_t number) {
  if (number > UINT32_MAX) return std::nullopt;
  const auto found = pool.holders.lower_bound(static_cast<cluster::BackendId>(number));
  if (found == pool.holders.end()) return std::nullopt;
  return *found;
}

uint64_t cursor_of(uint64_t number, uint64_t place) { return (number + 1) * kPlaces + place; }

/// Returns the cursor's backend number for a primary that a failover may replace.
uint64_t number_of(const link::Backend& primary) {
  constexpr uint64_t kNumbers = 1022;  // the number plus 1 must fit in ten bits
  return hash_of(cluster::HashKind::kXxh3, primary.label()) % kNumbers;
}

}  // namespace

Progress Scans::send(const Command& command) {
  Session& session = command.session;
  const Arguments arguments = command.arguments;
  PoolRuntime& pool = relay_.pools[session.pool];
  const PoolPlan& plan = *pool.plan;
  const bool may_be_replaced = plan.follows_servers && !plan.by_slot;
  if (plan.members.size() == 1 && !may_be_replaced) {
    return forwarder_.send(command, relay_.backends.any(pool, session));
  }
  std::vector<std::string_view> words(arguments.begin(), arguments.end());
  const auto cursor = base::parse_integer<uint64_t>(arguments[1]);
  if (!cursor) return replies_.refuse(session, "ERR invalid cursor");
  const uint64_t number = *cursor < kPlaces ? 0 : *cursor / kPlaces - 1;
  const auto member = may_be_replaced ? plan.members.front() : backend_from(plan, number);
  if (!member) return replies_.send(session, "*2\r\n$1\r\n0\r\n*0\r\n");
  link::Backend& backend = relay_.backends[*member];
  link::Link* link = nullptr;
  if (const Stop stop = databases_.pick(session, backend, Use::kShared, link)) return *stop;
  // If the cursor's backend was skipped, the next backend starts at position 0.
  const uint64_t own = may_be_replaced ? number_of(backend) : *member;
  const bool goes_on = *cursor < kPlaces || own == number;
  const std::string place = std::to_string(goes_on ? *cursor % kPlaces : 0);
  words[1] = place;
  text_.clear();
  wire::append_command(text_, words);
  Join& join = relay_.joins.open(session, JoinKind::kScan, 1, false);
  const wire::CommandForm form = command.form();
  const relay::Fenced fenced(relay_.fences, *link, !form.is_known);
  relay_.requests.append(*link, text_);
  trim_scratch(text_);
  relay_.joins.forward_fragment(session, *link, join, 0, false, form.wrong_types);
  return kDone;
}

bool Scans::render(const Join& join, std::string& out) {
  const relay::Fragment& fragment = join.memory.fragments.front();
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

}  // namespace quorate::redis
