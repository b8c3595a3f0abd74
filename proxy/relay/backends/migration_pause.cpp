#include "proxy/relay/backends/migration_pause.h"

#include <chrono>
#include <utility>

namespace quorate::relay {

using link::Backend;
using link::Link;
using link::LinkState;

namespace {

constexpr base::Duration kLookAtOldNames = std::chrono::milliseconds(1);
constexpr base::Duration kGraceOfLentLinks = std::chrono::seconds(2);

}  // namespace

void MigrationPause::adopt(const ServingPlan* former) {
  core_.backends.for_each([this](Backend& backend) {
    core_.primaries.update_pause(backend, core_.backends.migration_of(backend));
  });
  bool has_new_fence = false;
  bool may_move_keys = has_old_names_ && grace_until_ == base::Instant{};
  for (const auto& pool : core_.pools.plan().pools) {
    const PoolPlan* old = pool && former ? former->find_pool(pool->id) : nullptr;
    if (old == nullptr) continue;
    const MigrationPlan& before = old->migration;
    const MigrationPlan& migration = pool->migration;
    const bool has_new_name = migration.fence_name != before.fence_name;
    const bool is_new = has_new_name || migration.fence != before.fence;
    // A pause gives the pool a new epoch.
    const bool is_rollout = !has_new_name && pool->epoch == old->epoch &&
                            migration.fence == pool->rollout.fencing_epoch;
    if ((is_new && !is_rollout) || before.is_paused()) {
      core_.clients.for_each([](Session& session) {
        if (session.transaction != nullptr) session.transaction->keys_moved = true;
      });
    }
    if (is_new && !migration.fence_name.empty()) {
      on_new_fence(*pool, has_new_name);
      has_new_fence = true;
      may_move_keys = may_move_keys || !is_rollout;
    }
  }
  if (!has_new_fence) return;
  grace_until_ = may_move_keys ? base::Instant{} : core_.turn.now() + kGraceOfLentLinks;
  leave_old_names();
}

bool MigrationPause::has_outdated_links() const {
  bool has_any = false;
  core_.backends.for_each([&](Backend& backend) {
    if (backend.removed()) return;
    backend.for_each_link([&](const Link& link) {
      if (link.state() == LinkState::kClosed || !handshakes_.has_fence(link)) return;
      has_any = has_any || link.redis.fence != core_.backends.migration_of(backend).fence ||
                link.front_begin() < link.redis.renamed_at;
    });
  });
  return has_any;
}

void MigrationPause::on_new_fence(const PoolPlan& pool, bool has_new_name) {
  core_.clients.on_keys_moved(pool.id);
  core_.backends.for_each([&](Backend& backend) {
    if (backend.pool() != pool.id) return;
    core_.closer.refuse_waiters(backend);
    backend.for_each_link([has_new_name](Link& link) {
      // The link has the name of another pool, or none.
      if (has_new_name && link.state() > LinkState::kConnecting) link.redis.fence = UINT64_MAX;
    });
  });
  core_.held.on_new_fence(pool.id);
}

void MigrationPause::leave_old_names() {
  has_old_names_ = false;
  core_.backends.for_each([this](Backend& backend) {
    const uint64_t fence = core_.backends.migration_of(backend).fence;
    for (Link* link : backend.links()) {
      // A retiring link closes by itself.
      if (!link->takes_requests() || link->redis.fence == fence) continue;
      if (!handshakes_.has_fence(*link)) {
        link->redis.fence = fence;
      } else if (!leave_old_name(*link, fence)) {
        has_old_names_ = true;
      }
    }
  });
  if (has_old_names_) core_.turn.wake_in(kLookAtOldNames);
}

bool MigrationPause::leave_old_name(Link& link, uint64_t fence) {
  if (link.is_lent()) {
    Session* owner = core_.clients.find_live(link.owner);
    if (owner == nullptr) {
      core_.closer.give_up(link);
      return true;
    }
    const bool has_state = owner->pin == &link && (owner->holds_pin || owner->is_blocked());
    const bool uploads = owner->uploads_to(link);
    if (core_.turn.now() >= grace_until_ || (has_state && owner->is_blocked())) {
      if (has_state || uploads) return close_lent(link, *owner);
    } else if (uploads) {
      // The link closes after the reply, so the upload may take any time.
      if (!has_state && owner->tracking == nullptr && link.state() == LinkState::kReady &&
          !link.pendings().empty()) {
        link.retire();
      }
      return false;
    } else if (has_state && owner->transaction != nullptr && owner->transaction->begun) {
      return false;  // the server would queue the new name
    }
  }
  link.redis.fence = fence;
  handshakes_.rename(link);
  link.redis.renamed_at = link.requests().end();
  return true;
}

bool MigrationPause::close_lent(Link& link, Session& owner) {
  auto& pendings = link.pendings();
  const bool uploads = owner.uploads_to(link);
  if (link.state() != LinkState::kReady || pendings.empty()) {
    core_.uploads.take_back(link);
    core_.closer.give_up(link);
    return true;
  }
  const bool blocks = pendings.back().is_blocking;
  if ((uploads || blocks) && (pendings.size() > 1 || !link.sync.in_flight.empty())) return false;
  if (uploads) {
    core_.uploads.take_back(link);
    return true;
  }
  link.retire();
  Dialect& dialect = core_.dialects.of(owner);
  if (std::exchange(owner.holds_pin, false)) dialect.on_pin_lost(owner);
  if (blocks) dialect.interrupt(owner);
  // A client that reads slowly must not keep the link open.
  owner.buffers_lent = true;
  core_.output.update_flow(owner, link);
  return true;
}

void MigrationPause::on_time() {
  if (has_old_names_) leave_old_names();
  core_.backends.for_each([this](Backend& backend) {
    if (backend.newer_fence == 0 || !backend.available()) return;
    Link& link = backend.main_link(link::Flavor::kResp2, 0);
    if (!core_.backends.ensure_open(link)) core_.turn.wake_at(link.times.not_before);
  });
}

}  // namespace quorate::relay
