#include "proxy/relay/relay.h"

#include <algorithm>
#include <set>
#include <string_view>
#include <vector>

#include "proxy/relay/shared/connection_settings.h"

namespace quorate::relay {

namespace {

/// Shedding cannot free the requests on shared links, so these take a share of max_memory. The
/// bookkeeping of split commands can triple that share.
constexpr size_t kSharedQueuesDivisor = 16;

std::string_view users_text(const PoolPlan* plan) {
  if (plan == nullptr || plan->users == nullptr) return {};
  return plan->users->text;
}

/// Returns true if a server stays in the pool, but as another backend: with a new name, for
/// example.
bool renews_a_server(Backends& backends, const PoolPlan& before, const PoolPlan& after) {
  if (before.nodes == after.nodes) return false;
  std::set<std::string_view> former;
  for (const cluster::BackendId id : before.nodes) {
    if (backends[id].removed()) former.insert(backends[id].label());
  }
  return std::ranges::any_of(
      after.nodes, [&](cluster::BackendId id) { return former.contains(backends[id].label()); });
}

/// A pool that gets a `db` loses its other databases. No migration would take their keys along.
void close_clients_in_lost_databases(Core& core, const ServingPlan& former) {
  const ServingPlan& plan = core.pools.plan();
  for (const auto& pool : plan.pools) {
    const PoolPlan* before = pool != nullptr ? former.find_pool(pool->id) : nullptr;
    if (before == nullptr || !plan.names_databases(*pool) || former.names_databases(*before))
      continue;
    std::vector<Session*> lost;
    core.clients.for_each([&](Session& session) {
      if (session.listener_pool == pool->id && !session.dead &&
          link::database_of(session.database) != 0) {
        lost.push_back(&session);
      }
    });
    for (Session* session : lost) {
      core.clients.report_limit(*session, link::ClientLimit::kDatabase,
                                "the client was closed, because it has selected another database");
      core.clients.kill(*session);
    }
  }
}

}  // namespace

Relay::Relay(uint32_t worker, uint64_t seed, ProcessFacts& facts)
    : core_(worker, seed, facts),
      disconnects_({core_.dialects, core_.receivers, core_.turn, core_.pools, core_.clients,
                    core_.pauses, core_.joins, core_.closer, core_.uploads}),
      client_reader_({core_.chunks, core_.dialects, core_.turn, core_.pools, core_.meter,
                      core_.tracer, core_.clients, core_.memory, core_.pauses, core_.output,
                      core_.delivery, core_.uploads, core_.unfinished, disconnects_}),
      recovery_({core_.turn, core_.backends, core_.clients, core_.closer, core_.primaries,
                 core_.dialects, core_.receivers}),
      timeouts_({core_.chunks, core_.receivers, core_.turn, core_.backends, core_.clients,
                 core_.links, core_.closer, core_.lent, core_.primaries}),
      handshakes_(
          {core_.chunks, core_.dialects, core_.receivers, core_.turn, core_.backends, core_.clients,
           core_.links, core_.closer, core_.primaries, core_.requests, core_.uploads},
          base::Random(seed + 2).next()),
      guard_({core_.chunks, core_.turn, core_.backends, core_.clients, core_.memory,
              core_.sync_markers, core_.joins, core_.links, core_.closer, core_.delivery}),
      acks_(core_, base::Random(seed + 1).next()),
      script_errors_({core_.dialects, core_.turn, core_.backends, core_.clients, core_.sync_markers,
                      core_.requests, core_.links, core_.primaries}),
      link_reader_({core_.chunks, core_.dialects, core_.receivers, core_.turn, core_.backends,
                    core_.clients, core_.held, core_.closer, core_.delivery, recovery_, handshakes_,
                    guard_, acks_, core_.primaries, script_errors_}) {}

// --- the plan ---

void Relay::adopt(std::shared_ptr<const ServingPlan> plan, base::Instant now) {
  core_.turn.set_now(now);
  exits_.free_links();
  const auto former = core_.pools.adopt(plan);
  std::vector<cluster::BackendId> newly_ejected;
  std::vector<link::Backend*> removed_from_shards;
  // A plan ends with its last backend, so removed backends may lie behind its end.
  const size_t backend_count = std::max(core_.backends.size(), plan->backends.size());
  for (cluster::BackendId id = 0; id < backend_count; ++id) {
    link::Backend* known = core_.backends.find(id);
    if (plan->find_backend(id) != nullptr) {
      if (known != nullptr && known->removed() && known->reuses() != plan->backends[id]->reuses) {
        recovery_.on_reused(*known, *plan->backends[id]);
      }
      if (core_.backends.adopt(plan->backends[id])) newly_ejected.push_back(id);
    } else if (known != nullptr && !known->removed()) {
      if (core_.primaries.is_in_shard(*known)) {
        known->set_removed();
        removed_from_shards.push_back(known);  // its clients move to the new primary first
      } else {
        recovery_.on_removed(*known);
      }
    }
  }
  const std::vector<link::Backend*> with_new_users = core_.users.adopt();
  core_.backends.limit_queues(core_.memory.share(kSharedQueuesDivisor));
  Primaries::Changes changes;
  for (cluster::PoolId id = 0; id < plan->pools.size(); ++id) {
    if (plan->pools[id] != nullptr) adopt_pool(id, changes);
  }
  for (link::Backend* backend : with_new_users) recovery_.on_new_users(*backend);
  if (former != nullptr) close_clients_in_lost_databases(core_, *former);
  if (former != nullptr && former->drill.secret_hash != plan->drill.secret_hash) {
    for (Session* canary : core_.clients.on_drill_changed()) core_.clients.kill(*canary);
  }
  adoption_.adopt(former.get());
  fence_lease_.on_plan();
  migration_pause_.adopt(former.get());
  recovery_.on_primaries_changed(changes);
  for (const auto& server : plan->backends) {
    const BackendPlan* before = server && former ? former->find_backend(server->id) : nullptr;
    if (before == nullptr) continue;
    const cluster::MarkCheck& old = before->mark_check;
    link::Backend& backend = core_.backends[server->id];
    if (needs_new_connections(*before, *server))
      recovery_.on_new_login(backend, server->tls && !before->tls);
    // No true mark will correct the fence that a forged one has shown.
    if (old.forgeries != server->mark_check.forgeries) backend.known_fence = 0;
    // After `pool adopt`, an old connection may still lead to the address' former server.
    const bool has_other_data = old.data_id != 0 && old.data_id != server->mark_check.data_id;
    if (has_other_data) recovery_.on_new_users(backend);
    if (has_other_data || old.view != server->mark_check.view ||
        old.fence != server->mark_check.fence)
      handshakes_.on_new_view(backend, old.fence);
  }
  for (link::Backend* removed : removed_from_shards) recovery_.on_removed(*removed);
  for (cluster::PoolId id = 0; former != nullptr && id < former->pools.size(); ++id) {
    if (former->pools[id] != nullptr && plan->find_pool(id) == nullptr) exits_.forget(id);
  }
  for (const auto id : newly_ejected) recovery_.close_waiting_links(core_.backends[id]);
  core_.receivers.notify(&Receiver::on_plan);
  core_.held.retry(true);
  core_.primaries.resume_all();
  run_ready_work();
}

void Relay::adopt_pool(cluster::PoolId id, Primaries::Changes& changes) {
  const auto before = core_.pools.update(id);
  const PoolPlan& plan = *core_.pools[id].plan;
  core_.primaries.adopt(before.get(), plan, changes);
  core_.facts.slow_log.adopt(id,
                             {plan.limits.slowlog_log_slower_than, plan.limits.slowlog_max_len});
  if (before != nullptr && plan.limits.max_pipeline < before->limits.max_pipeline) {
    core_.clients.for_each([&](Session& session) {
      if (session.listener_pool == id) session.pacing.limit_window(plan.limits.max_pipeline);
    });
  }
  if (before != nullptr && plan.reads_from_replicas != before->reads_from_replicas) {
    core_.clients.for_each([&](Session& session) {
      if (session.pool == id && plan.protocol == cluster::Protocol::kRedis)
        core_.pools.switch_pool(session, id);
    });
  }
  if (before != nullptr &&
      (plan.policies != before->policies || plan.has_policies() != before->has_policies())) {
    core_.values.on_plan();
    core_.clients.for_each([&](Session& session) {
      if (session.listener_pool != id) return;
      session.has_policies = plan.has_policies();
      if (plan.protocol == cluster::Protocol::kRedis) session.restrict_commands();
    });
  }
  if (before != nullptr && plan.fence_item != before->fence_item) {
    core_.backends.for_each([id](link::Backend& backend) {
      if (backend.pool() == id) backend.rollout_fence = 0;
    });
  }
  exits_.adopt(plan);
  if (plan.epoch != (before != nullptr ? before->epoch : 0)) {
    if (plan.follows_servers) core_.clients.on_keys_moved(id);
    core_.receivers.notify(&Receiver::on_keys_moved, id);
  }
  if (before != nullptr && (plan.limits.connections != before->limits.connections ||
                            renews_a_server(core_.backends, *before, plan))) {
    core_.clients.on_keys_moved(id);  // the new connections must not overtake the old ones
  }
  if (before != nullptr &&
      (plan.prefixes != before->prefixes || plan.reserves_keys() != before->reserves_keys())) {
    core_.clients.on_prefixes_changed(plan);
    if (plan.routes_keys || before->routes_keys)
      core_.receivers.notify(&Receiver::on_keys_moved, id);
  }
  if (users_text(&plan) != users_text(before.get())) renew_users(id);
  if (plan.limits.preconnect) core_.backends.preconnect(core_.pools[id]);
  if (plan.limits.client_idle_timeout > base::Duration::zero())
    core_.turn.wake_at(core_.turn.now());
}

bool Relay::has_old_policies() const {
  return adoption_.has_old_commands() || migration_pause_.has_outdated_links() ||
         core_.receivers.any_has_old_policies();
}

void Relay::renew_users(cluster::PoolId id) {
  std::vector<Session*> gone;
  core_.clients.for_each([&](Session& session) {
    if (session.listener_pool != id || session.dead) return;
    if (!core_.dialects.of(session).renew_user(session)) gone.push_back(&session);
  });
  for (Session* session : gone) core_.clients.kill(*session);
}

// --- clients ---

Session& Relay::open_session(cluster::PoolId pool, uint64_t client_id, base::Instant now) {
  core_.turn.set_now(now);
  Session& session = core_.clients.open(pool, client_id);
  session.input_ended = draining_;
  return session;
}

void Relay::on_client_bytes(Session& session, const char* begin, const char* end,
                            base::Instant now) {
  core_.turn.set_now(now);
  client_reader_.read(session, begin, end);
  run_ready_work_if_any();
}

void Relay::on_client_sent(Session& session, size_t count, base::Instant now) {
  core_.turn.set_now(now);
  session.byte_counts.on_sent(count);
  core_.output.on_sent(session, count);
  run_ready_work_if_any();
}

void Relay::on_client_end(Session& session, base::Instant now) {
  handle(now, [&] { disconnects_.on_end_of_input(session); });
}

void Relay::on_client_closed(Session& session, base::Instant now) {
  handle(now, [&] { disconnects_.on_closed(session); });
}

void Relay::on_unread(Session& session, base::Instant now) {
  core_.turn.set_now(now);
  if (!session.output.empty()) {
    core_.output.on_sent(session, session.output.size());
    run_ready_work_if_any();
  }
  if (disconnects_.free_if_done(session)) run_ready_work();
}

// --- backends ---

void Relay::on_link_connected(link::Link& link, base::Instant now) {
  core_.turn.set_now(now);
  handshakes_.begin(link);
}

void Relay::on_link_bytes(link::Link& link, const char* begin, const char* end, base::Instant now) {
  core_.turn.set_now(now);
  link_reader_.read(link, begin, end);
  core_.links.offer_room(link);
  run_ready_work_if_any();
}

void Relay::on_link_sent(link::Link& link, size_t count, base::Instant now) {
  core_.turn.set_now(now);
  link.on_sent(core_.chunks, count);
  core_.sync_markers.on_sent(link);
  link::Backend& backend = core_.backends.of(link);
  if (!backend.waiters.for_queue.empty() &&
      link.requests().unsent() <= limits::kOutputHighWater / 2) [[unlikely]] {
    core_.links.wake_queue_waiters(backend);
  }
  core_.links.offer_room(link);
  run_ready_work_if_any();
}

void Relay::on_link_closed(link::Link& link, LinkLoss loss, base::Instant now) {
  handle(now, [&] { core_.closer.drop(link, loss); });
}

void Relay::on_backend_news(cluster::BackendId id, BackendNews news, base::Instant now) {
  handle(now, [&] { recovery_.on_news(id, news); });
}

// --- the process ---

void Relay::on_time(base::Instant now) {
  core_.turn.set_now(now);
  core_.turn.clear_deadline();
  core_.backends.for_each([this](link::Backend& backend) { timeouts_.check(backend); });
  if (core_.sync_markers.on_time()) guard_.free_released();
  core_.clients.on_time();
  core_.memory.on_time();
  core_.unfinished.on_time();
  disconnects_.on_time();
  core_.pauses.on_time();
  core_.logins.on_time();
  core_.receivers.notify(&Receiver::on_time);
  migration_pause_.on_time();
  adoption_.on_time();
  fence_lease_.on_time();
  idle_backends_.on_time();
  core_.users.on_time([this](link::Link& link) { core_.closer.give_up(link); });
  core_.held.retry(false);
  core_.primaries.on_time();
  exits_.on_time();
  run_ready_work();
}

bool Relay::on_memory_measured(base::Instant now) {
  bool has_shed = false;
  handle(now, [&] { has_shed = shedding_.run(); });
  return has_shed;
}

void Relay::renew_memory(base::Instant now) {
  handle(now, [this] {
    core_.memory.renew();
    core_.receivers.notify(&Receiver::on_memory_renewed);
  });
}

RecordedPools Relay::record_traffic(uint64_t drill, base::Instant now) {
  core_.turn.set_now(now);
  core_.meter.watch(drill);
  core_.clients.for_each([this](const Session& session) { core_.meter.note_waiting(session); });
  return core_.meter.take_recorded();
}

void Relay::drain(base::Instant now) {
  core_.turn.set_now(now);
  draining_ = true;
  core_.clients.for_each([this](Session& session) {
    disconnects_.end_input(session);
    if (session.wait == Wait::kBlocked) core_.dialects.of(session).unblock_for_shutdown(session);
  });
  run_ready_work();
}

void Relay::renew_fence_lease() {
  fence_lease_.renew();
  run_ready_work();
}

void Relay::run_acks() {
  do {
    acks_.release();
    run_ready_work_if_any();  // the clients' next commands share the round
    acks_.send_rounds();
    run_ready_work_if_any();
  } while (acks_.has_work());
}

void Relay::run_ready_work() {
  while (true) {
    if (link::Link* link = core_.backends.take_resumable()) {
      link_reader_.resume(*link);
      core_.links.offer_room(*link);
    } else if (Session* waiter = core_.links.take_waiter()) {
      client_reader_.resume(*waiter);  // before a session whose reply has made the room
    } else if (Session* session = core_.clients.take_scheduled()) {
      client_reader_.resume(*session);
    } else {
      break;
    }
  }
  core_.turn.set_ready_work(false);
  core_.receivers.finish_event();
}

}  // namespace quorate::relay
