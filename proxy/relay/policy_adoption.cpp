#include "proxy/relay/policy_adoption.h"

#include <chrono>

namespace quorate::relay {

namespace {

constexpr base::Duration kLookAtOldCommands = std::chrono::milliseconds(10);
constexpr base::Duration kGraceOfOldMulti = std::chrono::seconds(2);
/// A client that does not read its replies, or send its value, delays a rollout only for so long.
constexpr base::Duration kGraceOfOldCommands = std::chrono::seconds(30);

/// Returns the slot behind the session's last command that may carry a value.
uint32_t end_of_values(const Session& session) {
  if (session.large != nullptr && session.large->sink == session::LargeInput::Sink::kGather)
    return session.slots.next() + 1;  // it is routed, but has no slot yet
  const bool blocks = session.wait == Wait::kBlocked || session.has_steps();
  return session.slots.next() - (blocks ? 1 : 0);
}

}  // namespace

void PolicyAdoption::adopt(const ServingPlan* former) {
  note_rules();
  for (const auto& pool : core_.pools.plan().pools) {
    if (pool == nullptr) continue;
    const PoolPlan* before = former != nullptr ? former->find_pool(pool->id) : nullptr;
    uint64_t& adopted = core_.pools[pool->id].adopted_epoch;
    if (before == nullptr) {
      adopted = pool->epoch_to_adopt();
      continue;
    }
    if (pool->policies != before->policies || pool->epoch_to_adopt() != before->epoch_to_adopt())
      note_sessions(pool->id);
    if (pool->rollout.fence <= adopted) continue;
    end_old_commands(pool->id);
    adopted = pool->rollout.epoch;
  }
  on_time();
}

void PolicyAdoption::note_rules() {
  const ServingPlan& plan = core_.pools.plan();
  const auto is_gone = [&](cluster::PoolId id) { return plan.find_pool(id) == nullptr; };
  std::erase_if(routes_, [&](auto route) { return is_gone(route.first) || is_gone(route.second); });
  for (const auto& pool : plan.pools) {
    if (pool == nullptr) continue;
    for (const PrefixPlan& rule : pool->prefixes) routes_.emplace(pool->id, rule.target_pool);
  }
}

void PolicyAdoption::note_sessions(cluster::PoolId pool) {
  core_.clients.for_each([&](Session& session) {
    if (session.listener_pool != pool && !routes_.contains({session.listener_pool, pool})) return;
    const bool in_multi = session.transaction != nullptr && session.transaction->open;
    if (in_multi) session.transaction->has_old_policies = true;
    sessions_.push_back({session.id, pool, core_.turn.now(), end_of_values(session), in_multi});
  });
}

void PolicyAdoption::end_old_commands(cluster::PoolId pool) {
  core_.receivers.notify(&Receiver::on_rollout_missed, pool);
  std::vector<link::Link*> links;
  core_.backends.for_each([&](link::Backend& backend) {
    if (backend.pool() != pool) return;
    backend.end_backoff(core_.turn.now());
    core_.closer.refuse_waiters(backend);
    backend.for_each_link([&links](link::Link& link) {
      if (link.kind() == link::LinkKind::kMain || link.is_lent()) links.push_back(&link);
    });
  });
  for (link::Link* link : links) {
    // The requests of a retiring link do not move to its next connection.
    if (link->state() == link::LinkState::kReady) link->retire();
    core_.closer.give_up(*link);
  }
  core_.held.refuse_all(pool,
                        "-TRYAGAIN the key policies have changed: send the command again\r\n");
  for (OldSession& old : sessions_) {
    if (old.pool == pool) old.since = base::Instant::min();
  }
}

bool PolicyAdoption::has_finished(OldSession& old) {
  Session* session = core_.clients.find_live(old.id);
  if (session == nullptr) return true;
  const base::Instant now = core_.turn.now();
  if (old.in_multi) {
    session::Transaction* transaction = session->transaction.get();
    if (transaction != nullptr && transaction->has_old_policies && !transaction->aborted) {
      if (now < old.since + kGraceOfOldMulti) return false;
      transaction->aborted = true;
      transaction->abort_reason = "TRYAGAIN the key policies have changed since MULTI";
    }
    old.in_multi = false;
    old.end = end_of_values(*session);
  }
  // Without a cluster, no rollout waits for the commands.
  if (static_cast<int32_t>(old.end - session->slots.head()) <= 0 ||
      core_.pools[old.pool].plan->epoch_to_adopt() == 0) {
    return true;
  }
  if (now < old.since + kGraceOfOldCommands) return false;
  core_.clients.break_off(*session);
  return true;
}

void PolicyAdoption::on_time() {
  size_t kept = 0;
  for (OldSession& old : sessions_) {
    if (!has_finished(old)) sessions_[kept++] = old;
  }
  sessions_.resize(kept);
  if (kept != 0) return core_.turn.wake_in(kLookAtOldCommands);
  sessions_.shrink_to_fit();
  core_.pools.for_each([](PoolRuntime& pool) { pool.adopted_epoch = pool.plan->epoch_to_adopt(); });
}

}  // namespace quorate::relay
