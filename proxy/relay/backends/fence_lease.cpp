#include "proxy/relay/backends/fence_lease.h"

#include <algorithm>

namespace quorate::relay {

void FenceLease::on_plan() {
  const bool is_needed = std::ranges::any_of(core_.pools.plan().pools, [](const auto& pool) {
    return pool != nullptr && !pool->fence_item.empty();
  });
  ends_at_ = is_needed ? std::min(ends_at_, core_.turn.now() + kInterval) : base::kNever;
  on_time();
}

void FenceLease::renew() {
  const base::Instant now = core_.turn.now();
  ends_at_ = std::max(ends_at_, core_.facts.up_to_date_at.load() + kInterval);
  if (has_ended()) {
    const bool is_late = now >= ends_at_ + (kLongest - kInterval);
    ends_at_ = now + kInterval;
    for (const auto& pool : core_.pools.plan().pools) {
      if (pool == nullptr || pool->fence_item.empty()) continue;
      for (const cluster::BackendId node : pool->nodes) {
        for (link::Link* link : core_.backends[node].links())
          replace(core_.backends[node], *link, is_late);
      }
    }
  }
  on_time();
}

void FenceLease::replace(link::Backend& backend, link::Link& link, bool is_late) {
  // A pinned link carries only a list of keys.
  if (link.state() < link::LinkState::kHandshake || link.kind() == link::LinkKind::kPinned) return;
  const bool is_ready = link.state() == link::LinkState::kReady;
  core_.turn.copy_borrowed(link, core_.chunks);
  if ((is_ready && link.pendings().empty()) || (is_late && link.requests().unsent() != 0)) {
    core_.closer.give_up(link);  // the unsent requests of a main link move to its next connection
  } else if (is_ready) {
    backend.retire(link);
    // The next command must not follow its client's earlier ones on a lent link.
    if (Session* owner = core_.clients.find_live(link.owner)) owner->keeps_order = true;
  }
}

}  // namespace quorate::relay
