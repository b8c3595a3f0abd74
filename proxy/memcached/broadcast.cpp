#include "proxy/memcached/broadcast.h"

#include <algorithm>

namespace quorate::relay {

Pick Broadcast::pick(Session& session, bool is_write) {
  const PoolPlan& plan = *relay_.pools[session.pool].plan;
  for (const cluster::BackendId member : plan.members) {
    const bool has_keys = plan.holders.contains(member);
    if (!has_keys && !is_write) continue;
    Recipient one{.backend = relay_.backends.find(member), .link = nullptr};
    const Pick pick = relay_.links.pick(session, *one.backend, Use::kShared, one.link);
    if (pick == Pick::kWait) return pick;
    if (pick == Pick::kLink || has_keys) recipients_.push_back(one);
  }
  const bool reaches_any =
      std::ranges::any_of(recipients_, [](const Recipient& one) { return one.link != nullptr; });
  return reaches_any ? Pick::kLink : Pick::kUnavailable;
}

Join& Broadcast::open(Session& session, JoinKind kind, bool is_write, bool is_silent) {
  Join& join =
      relay_.joins.open(session, kind, static_cast<uint32_t>(recipients_.size()), is_silent);
  join.is_write = is_write;
  for (size_t i = 0; i < recipients_.size(); ++i) {
    if (recipients_[i].link != nullptr) continue;
    join.fragments()[i].backend = recipients_[i].backend->number();
    join.fragments()[i].end = FragmentEnd::kNotExecuted;
    --join.open_fragments;
  }
  return join;
}

void Broadcast::send(Session& session, Join& join, std::string_view bytes, bool needs_fences) {
  for (uint32_t i = 0; i < recipients_.size(); ++i) {
    link::Link* link = recipients_[i].link;
    if (link == nullptr) continue;
    const Fenced fenced(relay_.fences, *link, needs_fences);
    relay_.requests.append(*link, bytes);
    relay_.joins.forward_fragment(session, *link, join, i, join.is_write);
  }
}

std::vector<std::string_view> replies_of(const Join& join) {
  std::vector<std::string_view> replies;
  for (const Fragment& fragment : join.memory.fragments) {
    if (fragment.end == FragmentEnd::kAnswered) replies.push_back(fragment.reply);
  }
  return replies;
}

}  // namespace quorate::relay
