#include "proxy/relay/backends/backends.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "consensus/cluster/canary_keys.h"
#include "proxy/relay/shared/reserved_keys.h"

namespace quorate::relay {

using link::Backend;
using link::Link;
using link::LinkState;
using link::Pending;

Backends::~Backends() {
  for_each([this](Backend& backend) {
    backend.for_each_link([this](Link& link) { link.close(chunks_); });
    for (auto& deferred : backend.waiters.deferred) deferred.bytes.clear(chunks_);
  });
}

bool Backends::adopt(const std::shared_ptr<const BackendPlan>& plan) {
  table_.resize(std::max<size_t>(table_.size(), plan->id + 1));
  plans_.resize(table_.size());
  const auto before = std::exchange(plans_[plan->id], plan);
  const auto& pool_limits = pools_.plan().pools[plan->pool]->limits;
  auto& backend = table_[plan->id];
  if (backend == nullptr || cleared_.erase(plan->id) != 0) {
    backend = std::make_unique<Backend>(plan->id, plan->pool, plan->label, pool_limits);
  } else {
    backend->set_limits(pool_limits);
    if (backend->removed()) backend->set_added_again();
    // A new server process was admitted, so the failures of the old process do not count.
    if (before->run_id != plan->run_id) backend->end_backoff(turn_.now());
  }
  const bool was_ejected = backend->ejected();
  backend->set_ejected(plan->state == cluster::BackendState::kEjected);
  if (was_ejected && !backend->ejected() && backend->awaits_probe())
    backend->end_backoff(turn_.now());
  if (is_observer()) turn_.wake_at(backend->retry_at());
  return backend->ejected() && !was_ejected;
}

void Backends::clear_pool(cluster::PoolId pool) {
  for (auto& backend : table_) {
    if (backend == nullptr || backend->pool() != pool) continue;
    backend =
        std::make_unique<Backend>(backend->number(), pool, backend->label(), backend->limits());
    backend->set_removed();
    cleared_.insert(backend->number());
  }
}

void Backends::limit_queues(size_t bytes) {
  size_t count = 0;
  for_each([&count](const Backend& backend) { count += backend.removed() ? 0 : 1; });
  queue_bytes_ = bytes / std::max<size_t>(count, 1);
  for_each([this](Backend& backend) {
    backend.for_each_link([this](Link& link) { limit_queue(link); });
  });
}

void Backends::limit_queue(Link& link) const {
  if (link.is_lent()) return;
  const Backend& backend = of(link);
  const uint32_t users =
      std::clamp(backend.audience().users, 1u, backend.limits().user_connections);
  link.limit_queue(link.user == link::kNoUser ? queue_bytes_ : queue_bytes_ / users);
}

link::Backend& Backends::by_rules(const Session& session, std::string_view key) {
  const PoolPlan& listener_pool = *pools_[session.listener_pool].plan;
  if (listener_pool.refuses_keys()) {
    const bool is_allowed = session.is_canary
                                ? listener_pool.is_drilled && cluster::is_canary_key(key)
                                : !is_refused_key(listener_pool, key);
    if (!is_allowed) return *table_[listener_pool.key_refuser];
  }
  const PrefixPlan* rule = cluster::rule_for(listener_pool.prefixes, key);
  if (rule != nullptr && rule->refuser) return *table_[*rule->refuser];
  return for_only_key(pools_[rule != nullptr ? rule->target_pool : session.listener_pool], key);
}

Backend& Backends::any(PoolRuntime& pool, const Session& session) {
  const auto& nodes = pool.plan->nodes;
  const size_t count = nodes.size();
  ASSERT(count > 0);
  for (size_t i = 0; i < count; ++i) {
    Backend& candidate = *table_[nodes[(session.id.place + i) % count]];
    if (candidate.available() && !pool.plan->is_off_ring(candidate.number())) return candidate;
  }
  if (pool.plan->migration.state) return *table_[*pool.plan->holders.begin()];
  return *table_[nodes[session.id.place % count]];
}

Backend* Backends::at_address(const PoolPlan& plan, std::string_view host, uint16_t port) {
  const auto is_it = [&](cluster::BackendId id) {
    const BackendPlan& server = *plans_[id];
    return server.port == port && server.host == host;
  };
  for (const cluster::BackendId node : plan.nodes) {
    if (is_it(node)) return table_[node].get();
  }
  for (const auto& replicas : plan.replicas) {
    for (const cluster::BackendId replica : replicas) {
      if (is_it(replica)) return table_[replica].get();
    }
  }
  return nullptr;
}

bool Backends::is_replica(const Backend& backend) const {
  const PoolPlan& plan = *pools_[backend.pool()].plan;
  return std::ranges::any_of(plan.replicas, [&](const auto& replicas) {
    return std::ranges::find(replicas, backend.number()) != replicas.end();
  });
}

bool Backends::is_outdated(const Link& link) const {
  const Backend& backend = of(link);
  return backend.is_paused() || link.front_begin() < link.redis.renamed_at ||
         link.redis.fence != migration_of(backend).fence;
}

void Backends::open(Link& link) {
  link.open(turn_.now(), ++openings_);
  limit_queue(link);
  link.redis.follows_redirects = pool_of(link).plan->follows_servers;
  link.redis.awaits_acks = pool_of(link).plan->may_hold_replies();
  link.redis.first_fence = link.redis.fence = pool_of(link).plan->migration.fence;
  turn_.links_to_open.push_back(&link);
  if (link.kind() == link::LinkKind::kPinned) ++of(link).waiters.pinned_opening;
  turn_.wake_at(turn_.now() + table_[link.backend()]->limits().connect_timeout);
}

void Backends::close(Link& link) {
  const bool is_of_user = link.user != link::kNoUser;
  if (is_of_user && link.state() == LinkState::kConnecting)
    std::erase(turn_.links_to_open, &link);  // the link may be freed before the turn ends
  // Users may take turns so often that the closed connections would use up the host's ports.
  const bool resets = is_of_user && link.pendings().empty();
  link.close(chunks_);
  if (link.io == nullptr) return;
  link.wants_close = true;
  link.wants_reset = resets;
  turn_.attend(link);
}

void Backends::preconnect(PoolRuntime& pool) {
  for (const cluster::BackendId node : pool.plan->nodes) {
    Backend& backend = *table_[node];
    if (!backend.available() || backend.is_idle) continue;
    for (uint32_t place = 0; place < pool.plan->limits.connections; ++place) {
      Link& link = backend.main_link(first_flavor(backend), place);
      if (link.state() == LinkState::kClosed) open(link);
    }
  }
}

void Backends::reconnect(Backend& backend) {
  Link& link = backend.main_link(first_flavor(backend), 0);
  if (link.state() == LinkState::kClosed) open(link);
}

Link* Backends::find_opening(cluster::BackendId server, uint64_t opening) {
  Link* found = nullptr;
  table_[server]->for_each_link([&](Link& link) {
    if (link.opening() == opening && link.state() == LinkState::kConnecting) found = &link;
  });
  return found;
}

base::Instant Backends::deadline_of(const Pending& pending, const Link& link) const {
  const base::Duration timeout = std::chrono::seconds(limits::kSlowReaderSeconds);
  const link::PoolLimits& limits = of(link).limits();
  base::Duration limit = limits.wait_limit();
  // Bytes are no sign of progress if the server may send them only to keep the request open.
  if (pools_[of(link).pool()].plan->distrusts_backends()) return pending.arrival + limit;
  // Without a request_timeout a command waits as long as its connection brings replies.
  if (limits.request_timeout == base::Duration::zero() && pending.arrival != base::kNever &&
      link.wants_reading) {
    return std::max(pending.arrival, link.times.last_received) + limit;
  }
  if (!link.is_lent()) {
    return std::clamp(link.times.progress, pending.arrival, pending.arrival + timeout) + limit;
  }
  if (!link.wants_reading) limit = std::max(limit, timeout);
  // The command may block without a limit, so only the progress of its reply counts.
  if (pending.arrival == base::kNever) return link.times.progress + limit;
  return std::max(pending.arrival, link.times.progress) + limit;
}

void Backends::report(uint32_t backend, LinkEvent::Kind kind, LinkLoss loss) {
  if (!turn_.has_room_for_event()) return;
  const Backend& subject = *table_[backend];
  const auto failures = static_cast<uint32_t>(subject.counters.failures_in_a_row);
  turn_.events.push_back({backend, kind, loss, failures,
                          loss == LinkLoss::kGreeting ? subject.last_refusal : std::string()});
}

link::Flavor Backends::first_flavor(const Backend& backend) const {
  const PoolPlan& plan = *pools_.plan().pools[backend.pool()];
  if (plan.protocol == cluster::Protocol::kRedis) {
    return plan.is_quorum() ? link::Flavor::kResp3 : link::Flavor::kResp2;
  }
  const bool wants_login = !plans_[backend.number()]->password.empty();
  return wants_login && backend.counters.failures_in_a_row % 2 == 1 ? link::Flavor::kMemcachedBinary
                                                                    : link::Flavor::kMemcachedText;
}

bool Backends::ensure_open(Link& link) {
  if (link.state() != LinkState::kClosed) return true;
  if (turn_.now() < link.times.not_before) return false;
  open(link);
  return true;
}

Link* Backends::take_resumable() {
  if (resumable_.empty()) return nullptr;
  Link* link = resumable_.back();
  resumable_.pop_back();
  return link;
}

}  // namespace quorate::relay
