#include "proxy/relay/backends/idle_backends.h"

#include <algorithm>

namespace quorate::relay {

using link::Backend;
using link::Link;
using link::LinkKind;
using link::LinkState;

void IdleBackends::on_time() {
  if (!core_.backends.is_observer()) return;
  core_.backends.for_each([this](Backend& backend) { note_use(backend); });
  core_.backends.for_each([this](Backend& backend) {
    if (backend.removed()) return;
    const base::Instant idle_from =
        std::max(backend.used_at, core_.primaries.primary_of(backend).used_at) + link::kIdleAfter;
    backend.is_idle = core_.turn.now() >= idle_from;
    backend.is_idle ? close_links(backend) : core_.turn.wake_at(idle_from);
  });
}

void IdleBackends::note_use(Backend& backend) {
  if (backend.removed()) return;
  bool is_used = backend.used_at == base::Instant{} || backend.has_requests_in_doubt ||
                 backend.counters.waiting_replies != 0;
  // The tests of a quorum pool's tracking link outlast its last waiter, so they do not count.
  const PoolRuntime& pool = core_.pools[backend.pool()];
  const bool ignores_tracking = pool.plan->is_quorum() && pool.counters.blocked == 0 &&
                                core_.facts.pool_tracking[backend.pool()] == 0;
  backend.for_each_link([&](const Link& link) {
    if (link.state() < LinkState::kReady) return;
    if (ignores_tracking && link.kind() == LinkKind::kTracking) return;
    backend.used_at = std::max(backend.used_at, link.times.last_received);
    is_used = is_used || !link.pendings().empty() || !link.wants_reading ||
              link.times.pinged > link.times.last_received;
  });
  if (is_used) backend.used_at = core_.turn.now();
}

const Link* IdleBackends::link_to_keep(Backend& backend) const {
  if (core_.worker != 0 || !core_.pools[backend.pool()].plan->by_slot) return nullptr;
  for (const Link* link : backend.links()) {
    if (link->state() == LinkState::kReady && link->kind() == LinkKind::kMain) return link;
  }
  return nullptr;
}

void IdleBackends::close_links(Backend& backend) {
  if (backend.counters.connected == 0) return;
  const Link* kept = link_to_keep(backend);
  for (Link* link : backend.links()) {
    if (link != kept && link->state() == LinkState::kReady && link->owner == base::SlabId{} &&
        link->kind() != LinkKind::kLingering) {
      core_.closer.give_up(*link);
    }
  }
}

}  // namespace quorate::relay
