#include "proxy/memcached/broadcast.h"

#include <algorithm>

namespace quorate::memcached {

relay::OrWait<relay::Pick> Broadcast::pick(Session& session) {
  const relay::PoolPlan& plan = *relay_.pools[session.pool].plan;
  for (const cluster::BackendId node : plan.nodes) {
    const bool has_keys = plan.holders.contains(node);
    if (!has_keys && !is_write_) continue;
    Recipient one{.backend = relay_.backends.find(node), .link = nullptr};
    const auto pick = relay_.links.pick(session, *one.backend, relay::Use::kShared, one.link);
    if (pick.result == relay::Pick::kWait) return pick;
    if (pick.result == relay::Pick::kLink || has_keys) recipients_.push_back(one);
  }
  const bool reaches_any =
      std::ranges::any_of(recipients_, [](const Recipient& one) { return one.link != nullptr; });
  return reaches_any ? relay::Pick::kLink : relay::Pick::kUnavailable;
}

relay::Join& Broadcast::send(Session& session, std::string_view bytes, relay::JoinKind kind,
                             bool needs_sync, bool is_silent) {
  relay::Join& join =
      relay_.joins.open(session, kind, static_cast<uint32_t>(recipients_.size()), is_silent);
  join.is_write = is_write_;
  for (uint32_t i = 0; i < recipients_.size(); ++i) {
    link::Link* link = recipients_[i].link;
    if (link == nullptr) {
      join.fragments()[i].backend = recipients_[i].backend->number();
      join.fragments()[i].end = relay::FragmentEnd::kNotExecuted;
      --join.open_fragments;
      continue;
    }
    const relay::SyncScope checked(relay_.sync_markers, *link, needs_sync);
    relay_.requests.append(*link, bytes);
    relay_.joins.forward_fragment(session, *link, join, i, is_write_);
  }
  return join;
}

std::vector<std::string_view> replies_of(const relay::Join& join) {
  std::vector<std::string_view> replies;
  for (const relay::Fragment& fragment : join.memory.fragments) {
    if (fragment.end == relay::FragmentEnd::kAnswered) replies.push_back(fragment.reply);
  }
  return replies;
}

}  // namespace quorate::memcached
