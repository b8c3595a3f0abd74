// The relay's plan, its time, and what all of it shares. Clients: relay_sessions.cpp; the way of
// their requests: relay_requests.cpp; backends and their replies: relay_links.cpp; what gets no
// reply: relay_losses.cpp; what a server redirects: relay_redirect.cpp; backends that are silent,
// gone or no primary any more: relay_health.cpp.
#include "proxy/relay/relay.h"

#include <algorithm>

#include "consensus/base/release.h"
#include "proxy/memcached/binary_dialect.h"
#include "proxy/memcached/text_dialect.h"
#include "proxy/redis/redis_dialect.h"
#include "proxy/redis/replication.h"

namespace quorate::relay {

Relay::Relay(uint32_t worker, uint64_t seed, ProcessFacts& facts)
    : worker_(worker),
      facts_(facts),
      random_(seed),
      guard_(*this, ~seed),
      redis_(std::make_unique<RedisDialect>(*this)),
      memcached_text_(std::make_unique<MemcachedTextDialect>(*this)),
      memcached_binary_(std::make_unique<MemcachedBinaryDialect>(*this)),
      subscriptions_(std::make_unique<Subscriptions>(*this)),
      invalidations_(std::make_unique<Invalidations>(*this)),
      monitors_(std::make_unique<Monitors>(*this)),
      replication_(std::make_unique<Replication>(*this)) {}

Relay::~Relay() {
  sessions_.for_each([this](Session& session) {
    session.output.clear(chunks_);
    session.slots.clear(chunks_);
    drop_backlog(session);
  });
  for (auto& backend : backends_) {
    if (backend == nullptr) continue;
    backend->for_each_link([this](link::Link& link) { link.close(chunks_); });
    for (auto& deferred : backend->deferred()) deferred.bytes.clear(chunks_);
  }
  for (HeldRequest& held : held_) held.bytes.clear(chunks_);
}

void Relay::adopt(std::shared_ptr<const ServingPlan> plan, base::Instant now) {
  now_ = now;
  plan_ = std::move(plan);
  // A plan ends with the last backend that is left: those behind it are gone, not forgotten.
  pools_.resize(std::max(pools_.size(), plan_->pools.size()));
  backends_.resize(std::max(backends_.size(), plan_->backends.size()));

  std::vector<link::Backend*> newly_ejected;
  for (size_t id = 0; id < backends_.size(); ++id) {
    const auto server = id < plan_->backends.size() ? plan_->backends[id] : nullptr;
    auto& backend = backends_[id];
    if (server == nullptr) {
      if (backend != nullptr && !backend->removed()) remove_backend(*backend);
      continue;
    }
    backend_plans_.resize(backends_.size());
    const auto before = std::exchange(backend_plans_[id], server);
    const link::PoolLimits& limits = plan_->pools[server->pool]->limits;
    if (backend == nullptr) {
      backend = std::make_unique<link::Backend>(static_cast<uint32_t>(id), server->pool,
                                                server->label, limits);
    } else {
      backend->set_limits(limits);
      if (backend->removed()) backend->set_added_again();
      // Another process was admitted there: what was held against the old one does not count.
      if (before->run_id != server->run_id) backend->forgive(now_);
    }
    const bool was_ejected = backend->ejected();
    backend->set_ejected(server->state == cluster::BackendState::kEjected);
    if (backend->ejected() && !was_ejected) newly_ejected.push_back(backend.get());
  }

  for (size_t id = 0; id < plan_->pools.size(); ++id) {
    if (plan_->pools[id] == nullptr) continue;
    if (pools_[id] == nullptr) pools_[id] = std::make_unique<PoolRuntime>();
    const auto users_before = pools_[id]->plan != nullptr ? pools_[id]->plan->users : nullptr;
    const auto epoch_before = pools_[id]->plan != nullptr ? pools_[id]->plan->epoch : 0;
    const uint32_t max_pipeline = plan_->pools[id]->limits.max_pipeline;
    if (pools_[id]->plan != nullptr && max_pipeline < pools_[id]->plan->limits.max_pipeline) {
      sessions_.for_each([&](Session& session) {
        if (session.pool == id) session.pacing.limit_window(max_pipeline);
      });
    }
    pools_[id]->plan = plan_->pools[id];
    if (pools_[id]->plan->epoch != epoch_before) {
      if (pools_[id]->plan->follows_servers) settle_sessions(static_cast<cluster::PoolId>(id));
      invalidations_->on_keys_moved(static_cast<cluster::PoolId>(id));
    }
    change_users(static_cast<cluster::PoolId>(id), users_before);
    pools_[id]->request_limits.bulk = static_cast<int64_t>(plan_->pools[id]->limits.max_value);
    if (plan_->pools[id]->limits.preconnect) preconnect(*pools_[id]);
    if (plan_->pools[id]->limits.client_idle_timeout > base::Duration::zero()) note_deadline(now_);
  }
  for (link::Backend* backend : newly_ejected) end_waiting(*backend);
  replication_->adopt();
  for (const auto& backend : backends_) {
    if (backend != nullptr && backend->available()) subscriptions_->revive(*backend);
  }
  invalidations_->revive();
  monitors_->revive();
  ask_held_again(true);
  settle();
}

// Clients of a user that is gone are closed, as Redis does; the others have its rights of today.
void Relay::change_users(cluster::PoolId id, const std::shared_ptr<const wire::AclUsers>& before) {
  const auto& users = pools_[id]->plan->users;
  const std::string none;
  const std::string& text = users != nullptr ? users->text : none;
  if (text == (before != nullptr ? before->text : none)) return;
  std::vector<Session*> gone;
  sessions_.for_each([&](Session& session) {
    if (session.pool == id && !session.dead && !redis_->renew_user(session))
      gone.push_back(&session);
  });
  for (Session* session : gone) kill(*session);
}

void Relay::remove_backend(link::Backend& backend) {
  backend.set_removed();
  std::vector<link::Link*> links;
  backend.for_each_link([&links](link::Link& link) { links.push_back(&link); });
  for (link::Link* link : links) {
    if (link->pendings().empty()) {
      drop_link(*link, LinkLoss::kUnwanted);
    } else if (!link->is_lent() && link->state() == link::LinkState::kReady) {
      backend.retire(*link);
    } else if (!link->is_lent() || !link->pendings().back().is_blocking) {
      continue;  // being opened, it retires when it is ready; lent, it goes when it is given back
    } else {
      // Nobody writes there any more, and a primary that was replaced may not say so itself.
      link->pendings().back().arrival = std::min(link->pendings().back().arrival, now_);
      note_deadline(now_ + backend.limits().wait_limit());
    }
  }
}

// An ejected backend may be frozen, and its connections open: what waits there without a limit
// would wait for ever.
void Relay::end_waiting(link::Backend& backend) {
  std::vector<link::Link*> links;
  backend.for_each_link([&](link::Link& link) {
    const Session* owner = link.is_lent() ? find_live(link.owner) : nullptr;
    const bool listens =
        owner != nullptr && (owner->tracking != nullptr || owner->monitor != nullptr);
    const bool waits = !link.pendings().empty() && link.pendings().back().is_blocking;
    if (waits || listens || (link.is_feed() && link.state() != link::LinkState::kClosed)) {
      links.push_back(&link);
    }
  });
  for (link::Link* link : links) {
    if (link->is_feed()) {
      drop_stuck(*link);
    } else {
      drop_link(*link, LinkLoss::kUnwanted);
    }
  }
}

/// What is spoken where no client has asked for anything yet. A memcached that wants a login takes
/// it in one protocol only: they are tried in turn.
link::Flavor Relay::first_flavor(const link::Backend& backend) const {
  const PoolPlan& plan = *plan_->pools[backend.pool()];
  if (plan.protocol == cluster::Protocol::kRedis) {
    return plan.versioned() ? link::Flavor::kResp3 : link::Flavor::kResp2;
  }
  const bool wants_login = !backend_plans_[backend.number()]->password.empty();
  return wants_login && backend.counters.failures_in_a_row % 2 == 1 ? link::Flavor::kMemcachedBinary
                                                                    : link::Flavor::kMemcachedText;
}

void Relay::preconnect(PoolRuntime& pool) {
  for (const cluster::BackendId member : pool.plan->members) {
    link::Backend& backend = *backends_[member];
    if (!backend.available()) continue;
    for (uint32_t place = 0; place < pool.plan->limits.connections; ++place) {
      link::Link& link = backend.main_link(first_flavor(backend), place);
      if (link.state() == link::LinkState::kClosed) open_link(link);
    }
  }
}

link::Backend& Relay::any_backend(PoolRuntime& pool, const Session& session) {
  const auto& members = pool.plan->members;
  const size_t count = members.size();
  ASSERT(count > 0);
  for (size_t i = 0; i < count; ++i) {
    link::Backend& candidate = *backends_[members[(session.id.place + i) % count]];
    if (candidate.available()) return candidate;
  }
  return *backends_[members[session.id.place % count]];
}

void Relay::on_time(base::Instant now) {
  now_ = now;
  next_deadline_ = base::kNever;
  for (auto& backend : backends_) {
    if (backend == nullptr) continue;
    std::vector<link::Link*>& links = timed_links_;
    links.clear();
    backend->for_each_link([&links](link::Link& link) {
      if (link.state() != link::LinkState::kClosed) links.push_back(&link);
    });
    for (link::Link* link : links) expire_link(*backend, *link);
    reclaim_lent(*backend, links);
    for (const link::Link* link : links) watch_silence(*backend, *link);
    backend->forget_closed();
    expire_deferred(*backend);
    expire_side_waiters(*backend);
    if (!backend->removed()) subscriptions_->on_time(*backend);
    if (backend->down() && !backend->removed()) {
      if (backend->retry_at() <= now) {
        try_again(*backend);
      } else {
        note_deadline(backend->retry_at());
      }
    }
  }
  guard_.on_time();
  sweep_idle_sessions();
  check_paused_readers();
  forget_late_leavers();
  if (any_pause_) end_pauses();
  logins_.on_time();
  replication_->on_time();
  invalidations_->revive();
  monitors_->revive();
  ask_held_again(false);
  settle();
}

void Relay::try_again(link::Backend& backend) {
  link::Link& link = backend.main_link(first_flavor(backend), 0);
  if (link.state() == link::LinkState::kClosed) open_link(link);
}

void Relay::sweep_idle_sessions() {
  base::Instant next = base::kNever;
  bool any = false;
  for (const auto& runtime : pools_) {
    any = any || (runtime != nullptr &&
                  runtime->plan->limits.client_idle_timeout > base::Duration::zero());
  }
  if (!any) return;
  if (now_ < next_idle_sweep_ && next_idle_sweep_ != base::kNever) {
    note_deadline(next_idle_sweep_);
    return;
  }
  // A whole sweep every now and then instead of a timer for each client: up to an eighth late.
  sessions_.for_each([&](Session& session) {
    const base::Duration timeout = pool(session.pool).plan->limits.client_idle_timeout;
    if (timeout == base::Duration::zero() || session.slots.in_flight() != 0) return;
    if (session.is_subscribed() || session.monitor != nullptr) return;  // it has nothing to send
    if (session.last_input + timeout <= now_) {
      session.closing = true;
      attend(session);
    }
    next =
        std::min(next, now_ + std::max<base::Duration>(timeout / 8, std::chrono::milliseconds(10)));
  });
  next_idle_sweep_ = std::min(next, now_ + std::chrono::seconds(1));
  note_deadline(next_idle_sweep_);
}

void Relay::on_forwards(std::vector<Forward> forwards, base::Instant now) {
  now_ = now;
  for (Forward& forward : forwards) {
    join(forward);
    replication_->on_forward(forward);
    base::release(forward.bytes);
  }
  settle();
}

void Relay::on_peer_lost(cluster::SessionId session, base::Instant now) {
  now_ = now;
  replication_->on_peer_lost(session);
  settle();
}

void Relay::on_peer_absent(cluster::SessionId session, base::Instant now) {
  now_ = now;
  replication_->on_peer_absent(session);
  settle();
}

void Relay::on_notices(const std::vector<Notice>& notices, base::Instant now) {
  now_ = now;
  for (const Notice& notice : notices) invalidations_->on_notice(notice);
  settle();
}

void Relay::hand_over(base::Instant now) {
  now_ = now;
  replication_->hand_over();
  settle();
}

bool Relay::owns_slots() const { return replication_->owns_slots(); }

void Relay::drain(base::Instant now) {
  now_ = now;
  draining_ = true;
  sessions_.for_each([this](Session& session) {
    end_input(session);
    if (session.wait == Wait::kBlocked) redis_->unblock(session, true);
  });
  settle();
}

Dialect& Relay::dialect_of(const Session& session) {
  switch (session.flavor) {
    case link::Flavor::kResp2:
    case link::Flavor::kResp3: break;
    case link::Flavor::kMemcachedText: return *memcached_text_;
    case link::Flavor::kMemcachedBinary: return *memcached_binary_;
  }
  return *redis_;
}

link::Link* Relay::find_opening(cluster::BackendId server, uint64_t opening) {
  link::Link* found = nullptr;
  backends_[server]->for_each_link([&](link::Link& link) {
    if (link.opening() == opening && link.state() == link::LinkState::kConnecting) found = &link;
  });
  return found;
}

void Relay::sum_counters(uint64_t& commands, uint64_t& bytes_in, uint64_t& bytes_out) const {
  for (const auto& runtime : pools_) {
    if (runtime == nullptr) continue;
    commands += runtime->counters.commands;
    bytes_in += runtime->counters.bytes_in;
    bytes_out += runtime->counters.bytes_out;
  }
}

void Relay::go_on(Session& session) {
  if (session.blocked != nullptr) {
    redis_->go_on(session);
  } else {
    memcached_text_->go_on(session);
  }
}

void Relay::finish_turn() {
  while (replication_->has_output()) {
    replication_->pump();
    settle();
  }
}

bool Relay::has_finished_turn() const { return !replication_->has_output(); }

void Relay::settle() {
  while (!runnable_.empty() || !resumable_links_.empty()) {
    if (!resumable_links_.empty()) {
      link::Link* link = resumable_links_.back();
      resumable_links_.pop_back();
      if (link->wants_reading && !link->carry.empty()) {
        read_link(*link, link->carry.data(), link->carry.data() + link->carry.size());
      }
      continue;
    }
    const base::SlabId id = runnable_.back();
    runnable_.pop_back();
    Session* session = sessions_.find(id);
    if (session == nullptr) continue;
    session->runnable = false;
    if (session->has_steps() && !session->dead) go_on(*session);
    if (session->postponed != nullptr && !session->dead) ask_postponed(*session);
    if (session->wait != Wait::kNone) continue;
    if (session->backlog != nullptr) [[unlikely]] {
      work_off_backlog(*session);
    } else {
      consume(*session, session->carry.data(), session->carry.data() + session->carry.size());
    }
    decide_on_reading(*session);
    if (session->input_ended && session->wait == Wait::kNone) end_input(*session);
    attend(*session);
  }
  unsettled_ = false;
  if (invalidations_->deliver_due()) unsettled_ = true;
}

}  // namespace quorate::relay
