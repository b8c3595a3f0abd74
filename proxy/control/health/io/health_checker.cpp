#include "proxy/control/health/io/health_checker.h"

#include <algorithm>
#include <set>
#include <utility>

#include "backends/io/fault_injector.h"
#include "consensus/base/error.h"
#include "consensus/group/detector.h"
#include "proxy/common/clock.h"
#include "proxy/common/log.h"
#include "proxy/control/plan/server_plan.h"
#include "proxy/member/group_log.h"
#include "proxy/member/random.h"
#include "proxy/relay/shared/connection_settings.h"

namespace quorate::control {

namespace {

/// Marks the id of a backend whose pool is not in this proxy's file. No plan uses this bit.
constexpr cluster::BackendId kForeignBackend = 0x8000'0000;

std::string_view why(const relay::LinkEvent& event) {
  switch (event.loss) {
    case relay::LinkLoss::kRefused: return "cannot connect";
    case relay::LinkLoss::kGreeting: return event.refusal;
    case relay::LinkLoss::kTimedOut: return "connect timed out";
    case relay::LinkLoss::kClosed: return "closed";
    case relay::LinkLoss::kStuck: return "no answer in time";
    case relay::LinkLoss::kProtocol: return "protocol error";
    case relay::LinkLoss::kUnwanted: return "not needed any more";
  }
  return "?";
}

auto dead_connections_in(const std::vector<relay::LinkEvent>& events) {
  std::set<std::pair<cluster::BackendId, relay::BackendNews>> dead;
  for (const relay::LinkEvent& event : events) {
    if (event.kind != relay::LinkEvent::Kind::kLost) continue;
    if (event.loss == relay::LinkLoss::kClosed)
      dead.emplace(event.backend, relay::BackendNews::kConnectionClosed);
    if (event.loss == relay::LinkLoss::kStuck)
      dead.emplace(event.backend, relay::BackendNews::kConnectionSilent);
  }
  return dead;
}

}  // namespace

HealthChecker::HealthChecker(const HealthCheckerDependencies& dependencies, io::ReadBuffer& buffer,
                             Upcalls upcalls)
    : HealthCheckerDependencies(dependencies),
      upcalls_(std::move(upcalls)),
      prober_(
          loop_, buffer, member::random_number(),
          [this](const ProbeResult& result) { on_probe(result); },
          [this](cluster::BackendId id, relay::BackendNews news) { notify_workers(id, news); }) {}

void HealthChecker::set_membership(member::Membership& membership) {
  membership_ = &membership;
  is_alone_ = !settings_.cluster.grouped();
}

void HealthChecker::on_plan() {
  const bool ordered = membership_ != nullptr && membership_->orders_probes();
  std::vector<ProbeTarget> targets;
  const relay::ServingPlan& plan = topology_.plan();
  std::vector<std::vector<cluster::BackendId>> by_pool(plan.pools.size());
  for (const auto& backend : plan.backends) {
    if (backend != nullptr && !backend->is_placeholder())
      by_pool[backend->pool].push_back(backend->id);
  }
  for (const config::PoolSettings& pool : settings_.pools) {
    const relay::PoolPlan* served = plan.pool_named(pool.name);
    if (served == nullptr) continue;
    for (const cluster::BackendId id : by_pool[served->id]) {
      const bool is_asked =
          plan.is_observer || (ordered && pool.discovery == config::Discovery::kNone);
      targets.push_back({.backend = plan.backends[id],
                         .protocol = pool.protocol,
                         .interval = is_asked ? base::Duration::zero() : pool.probe_interval,
                         .timeout = pool.probe_timeout,
                         .busy_timeout = pool.limits.busy_timeout,
                         .is_large = served->is_quorum() || served->has_shard_replicas(),
                         .may_kill_scripts = served->holders.contains(id)});
    }
    health_.set_pool(served->id, health_options(pool, is_alone_), by_pool[served->id]);
  }
  if (ordered) add_foreign_targets(targets);
  if (plan.is_observer) adopt_schedules(targets);
  prober_.set_targets(targets);
  update_schedules(common::monotonic_now());
  std::erase_if(silent_probes_, [this](const auto& one) { return !prober_.has_target(one.first); });
}

void HealthChecker::on_tick(const Tick& tick) {
  if (!first_identities_.empty()) tick.membership.request_all(std::exchange(first_identities_, {}));
  update_schedules(tick.now);
}

void HealthChecker::on_reports(const std::vector<relay::WorkerReport>& reports) {
  if (topology_.plan().is_observer)
    idle_pools_.on_reports(reports, topology_.plan(), common::monotonic_now());
}

/// REQUIRES: the prober still has its former targets.
void HealthChecker::adopt_schedules(const std::vector<ProbeTarget>& targets) {
  auto before = std::exchange(schedules_, {});
  for (const ProbeTarget& target : targets) {
    const cluster::BackendId id = target.backend->id;
    const relay::BackendPlan* known = prober_.server_of(id);
    if (known != nullptr && known->serial == target.backend->serial &&
        !relay::needs_new_connections(*known, *target.backend)) {
      schedules_.insert(before.extract(id));
    }
    schedules_.try_emplace(id, member::random_number(), common::monotonic_now());
  }
}

void HealthChecker::update_schedules(base::Instant now) {
  if (schedules_.empty() || membership_ == nullptr || phase_ == Phase::kStopping) return;
  const auto table = membership_->connectivity();
  for (auto& [id, schedule] : schedules_) {
    const relay::BackendPlan* backend = topology_.find_backend(id);
    if (backend == nullptr) continue;
    const relay::PoolPlan& pool = *topology_.plan().pools[backend->pool];
    const config::PoolSettings* own = settings_.find_pool(pool.name);
    if (own == nullptr) continue;
    const bool is_idle = idle_pools_.is_idle(pool.id, now);
    if (pool.by_slot) discoverer_.set_idle(pool.name, is_idle);
    const bool has_failed = schedule.facts().for_voters == Reachability::kFails;
    schedule.set_facts(
        {.for_voters = pool.follows_servers
                           ? Reachability::kUnknown
                           : reach_for_voters(topology_.map(), *table, backend->serial),
         .is_ejected = backend->state == cluster::BackendState::kEjected,
         .is_idle = is_idle,
         .interval = own->probe_interval,
         .backoff = pool.limits.reconnect_backoff,
         .backoff_max = pool.limits.reconnect_backoff_max},
        now);
    set_timer(id, schedule);
    if (is_silenced()) continue;
    // A host that has restarted has closed nothing, and no connection of a probe shows that here.
    if (has_failed && schedule.facts().for_voters != Reachability::kFails)
      notify_workers(id, relay::BackendNews::kConnectionClosed);
    const auto reach = schedule.take_check_of_voters();
    if (!reach) continue;
    record_check_of_voters(id, *reach);
    if (*reach == Reachability::kSilent) continue;
    address_keeper_.on_probe(*backend, *reach == Reachability::kAnswers
                                           ? AddressChoice::Probe::kAnswered
                                           : AddressChoice::Probe::kMissed);
  }
}

void HealthChecker::set_timer(cluster::BackendId id, const ProbeSchedule& schedule) {
  const ProbeSchedule::Next next = schedule.next();
  prober_.probe_at(id, next.probe, next.keeps_connection);
}

void HealthChecker::record_check_of_voters(cluster::BackendId id, Reachability reach) {
  ProbeResult result{};
  result.backend = id;
  result.answered = reach == Reachability::kAnswers;
  result.undecided = reach == Reachability::kSilent;
  result.is_of_voters = true;
  if (!result.answered) result.failure.text = "does not answer the health checks of the voters";
  upcalls_.on_probe(result);
  if (!result.undecided) health_.on_probe(id, result.answered);
}

void HealthChecker::schedule_after(const ProbeResult& result) {
  const auto found = schedules_.find(result.backend);
  const relay::BackendPlan* backend = topology_.find_backend(result.backend);
  if (found == schedules_.end() || backend == nullptr) return;
  const relay::PoolPlan& pool = *topology_.plan().pools[backend->pool];
  const bool is_other_process = (pool.is_quorum() || pool.has_shard_replicas()) &&
                                !backend->run_id.empty() &&
                                !backend->run_id.starts_with(result.run_id);
  found->second.on_result(result.end(), is_other_process, common::monotonic_now());
  set_timer(result.backend, found->second);
  // A dead node of a Redis Cluster redirects nobody, so its failover must not wait for a request.
  if (!result.answered && pool.by_slot && found->second.facts().is_idle &&
      std::ranges::contains(pool.nodes, result.backend) &&
      !std::ranges::contains(pool.without_slots, result.backend)) {
    discoverer_.hint(pool.name);
  }
  const base::ErrorKind kind = result.failure.kind;
  const bool is_down = kind == base::ErrorKind::kNothingListens ||
                       (kind == base::ErrorKind::kNoAnswer && !result.undecided);
  if (is_down && !is_silenced()) notify_workers(result.backend, relay::BackendNews::kDown);
}

void HealthChecker::schedule_after(const relay::LinkEvent& event) {
  const auto found = schedules_.find(event.backend);
  if (found == schedules_.end()) return prober_.hurry(event.backend);
  if (event.kind == relay::LinkEvent::Kind::kUp) {
    found->second.on_good_sign(common::monotonic_now());
  } else {
    found->second.on_doubt(common::monotonic_now());
  }
  set_timer(event.backend, found->second);
}

/// A voter also checks the backends of pools that it does not serve, if they need no TLS. The voter
/// has no password for such a backend, so NOAUTH counts as a healthy reply.
void HealthChecker::add_foreign_targets(std::vector<ProbeTarget>& targets) const {
  for (const auto& [serial, agreed] : topology_.map().backends) {
    const cluster::Pool& pool = topology_.map().pools.at(agreed.pool);
    if (topology_.backend_of(serial) || agreed.state == cluster::BackendState::kRemoved) continue;
    if (!pool.is_plain_text) continue;
    auto backend = std::make_shared<relay::BackendPlan>(server_plan(nullptr, agreed.spec.address));
    backend->id = kForeignBackend | cluster::number(serial);
    backend->serial = serial;
    backend->label = agreed.spec.address;
    targets.push_back({.backend = std::move(backend),
                       .protocol = pool.spec.protocol,
                       .interval = base::Duration::zero(),
                       .timeout = base::Duration::zero(),
                       .busy_timeout = config::PoolSettings().limits.busy_timeout});
  }
}

/// Returns serial 0 if the plan no longer has the backend.
cluster::BackendSerial HealthChecker::serial_of(cluster::BackendId id) const {
  if (id >= kForeignBackend) return cluster::BackendSerial{id & ~kForeignBackend};
  const relay::BackendPlan* backend = topology_.find_backend(id);
  return backend != nullptr ? backend->serial : cluster::BackendSerial{};
}

void HealthChecker::on_probe_order(const group::ProbeOrder& order) {
  const auto known = topology_.backend_of(order.backend);
  const cluster::BackendId id = known ? *known : kForeignBackend | cluster::number(order.backend);
  if (!prober_.has_target(id))
    return membership_->on_probe({.probe = order.probe, .undecided = true});
  // The result must arrive before the deadline, even if the result is "undecided".
  prober_.ask(id, order.probe, (order.deadline - common::monotonic_now()) * 4 / 5);
}

/// Returns the run_id to report, or "" in a quorum pool, where ReplicaAdmission reports it.
std::string HealthChecker::run_id_for_map(const ProbeResult& result) const {
  const auto agreed = topology_.map().backends.find(serial_of(result.backend));
  const bool admitted = agreed == topology_.map().backends.end() ||
                        topology_.map().pools.at(agreed->second.pool).spec.is_quorum();
  return admitted ? std::string() : result.run_id;
}

/// Records a new run_id in the map. In a cluster, the leader does this.
void HealthChecker::note_identity(const ProbeResult& result) {
  const auto agreed = topology_.map().backends.find(serial_of(result.backend));
  if (result.run_id.empty() || agreed == topology_.map().backends.end()) return;
  if (agreed->second.run_id == result.run_id) return;
  const cluster::NoteIdentity change{agreed->first, agreed->second.run_id, result.run_id};
  if (agreed->second.run_id.empty() && !has_copies(topology_.map().pools.at(agreed->second.pool))) {
    first_identities_.emplace_back(change);
    return;
  }
  membership_->request(cluster::Change(change), [](const group::Outcome&) {});
}

void HealthChecker::note_address(const ProbeResult& result) {
  using enum base::ErrorKind;
  using Probe = AddressChoice::Probe;
  const relay::BackendPlan* server = prober_.server_of(result.backend);
  const base::ErrorKind kind = result.failure.kind;
  const bool may_be_busy = result.undecided && kind == kNoAnswer;
  const bool is_untried =
      kind == kOutOfDescriptors || kind == kDoesNotResolve || kind == kDnsTimedOut;
  if (server == nullptr || may_be_busy || is_untried) return;
  const bool has_reply =
      result.answered || (kind == kOther && !base::tells_of(result.failure.text, kConnectionReset));
  const Probe without_reply = result.undecided ? Probe::kMissed : Probe::kFailed;
  address_keeper_.on_probe(*server, has_reply ? Probe::kAnswered : without_reply);
}

bool HealthChecker::is_silenced() const {
  return io::FaultInjector::of(loop_)->table().silences_proxy();
}

/// A busy server is silent for every proxy. Returns true if the link state of another voter still
/// shows answers, although it would show a busy server by now, or would have expired.
bool HealthChecker::is_silent_only_here(const ProbeResult& result) {
  constexpr uint32_t kSilentProbes = 3;  // one probe may have spanned a pause of this process
  const cluster::ClusterMap& map = topology_.map();
  const auto backend = map.backends.find(serial_of(result.backend));
  const cluster::Member* self = map.find_member(settings_.cluster.member);
  if (!result.undecided || result.failure.kind != base::ErrorKind::kNoAnswer ||
      backend == map.backends.end() ||
      membership_->connectivity()
          ->voters_answered_by(map, backend->second, self != nullptr ? self->id : raft::MemberId{})
          .empty()) {
    silent_probes_.erase(result.backend);
    return false;
  }
  const cluster::DetectionSpec& spec = map.pools.at(backend->second.pool).spec.detection;
  const base::Duration flood = settings_.cluster.election_timeout / 2;
  const base::Duration check = group::Detector::steady_interval(spec, map.backends.size()) +
                               std::chrono::milliseconds(spec.deadline_ms);
  // An observer gets the link states one flood later.
  const base::Duration news =
      std::max(check + flood, 6 * flood) + (result.order == 0 ? flood : base::Duration{});
  const uint32_t multiplier = local_health_.multiplier(common::monotonic_now());
  return ++silent_probes_[result.backend] >= kSilentProbes * multiplier &&
         result.outage >= news * multiplier;
}

void HealthChecker::on_probe(const ProbeResult& result) {
  schedule_after(result);
  if (is_silenced()) return;
  upcalls_.on_probe(result);  // first, because the result may change the map at once
  note_address(result);
  if (result.order != 0) {
    const bool refused_only =
        result.backend >= kForeignBackend && result.failure.text.contains("NOAUTH");
    membership_->on_probe({.probe = result.order,
                           .answered = result.answered || refused_only,
                           .undecided = result.undecided && !refused_only,
                           .run_id = run_id_for_map(result),
                           .failure = result.failure.text,
                           .round_trip_time = result.round_trip_time});
  }
  if (is_silent_only_here(result)) prober_.give_up(result.backend);
  if (result.undecided) {
    health_.on_undecided(result.backend, result.outage);
    return probe_soon(result.backend);
  }
  if (result.backend >= kForeignBackend) return;
  if (is_alone_) note_identity(result);
  health_.set_multiplier(local_health_.multiplier(common::monotonic_now()));
  health_.on_probe(result.backend, result.answered);
  apply_health();
  readmit_if_steady(result.backend);
  if (health_.in_doubt(result.backend)) probe_soon(result.backend);
}

void HealthChecker::probe_soon(cluster::BackendId id) {
  if (phase_ == Phase::kStopping) return;
  prober_.hurry(id);
  if (membership_ != nullptr && membership_->orders_probes())
    membership_->on_traffic(serial_of(id), 1);
}

void HealthChecker::notify_workers(cluster::BackendId id, relay::BackendNews news) {
  if (phase_ == Phase::kStopping || id >= kForeignBackend) return;
  if (news == relay::BackendNews::kReplaced) {
    common::log_info("backend replaced by another server",
                     {{"pool", topology_.pool_of(id)}, {"backend", topology_.label_of(id)}});
  }
  for (auto& worker : workers_) worker->take_backend_news(id, news);
}

void HealthChecker::on_link_events(uint32_t worker, const std::vector<relay::LinkEvent>& events) {
  if (phase_ == Phase::kStopping) return;  // the membership is closed
  if (is_silenced()) return;
  for (const auto& [id, news] : dead_connections_in(events)) notify_workers(id, news);
  for (const relay::LinkEvent& event : events) {
    const std::string label = topology_.label_of(event.backend);
    const std::string pool = topology_.pool_of(event.backend);
    switch (event.kind) {
      case relay::LinkEvent::Kind::kMismatch:
        common::log_warn("replies out of step", {{"pool", pool},
                                                 {"backend", label},
                                                 {"why", event.mismatch},
                                                 {"clients_closed", event.closed_clients},
                                                 {"worker", worker}});
        continue;  // a mismatch is no evidence about the backend's health
      case relay::LinkEvent::Kind::kDown:
        common::log_debug(
            "worker has no connection",
            {{"pool", pool}, {"backend", label}, {"why", why(event)}, {"worker", worker}});
        upcalls_.on_no_connection(event.backend,
                                  event.loss == relay::LinkLoss::kGreeting ? why(event) : "");
        break;
      case relay::LinkEvent::Kind::kUp:
        common::log_debug("worker is connected",
                          {{"pool", pool}, {"backend", label}, {"worker", worker}});
        break;
      case relay::LinkEvent::Kind::kLost:
        common::log_debug(
            "connection lost",
            {{"pool", pool}, {"backend", label}, {"why", why(event)}, {"worker", worker}});
        break;
      case relay::LinkEvent::Kind::kReadonly:
        common::log_warn("backend is read-only, connecting again",
                         {{"pool", pool}, {"backend", label}});
        notify_workers(event.backend, relay::BackendNews::kReadonly);
        prober_.look_for_replacement(event.backend);
        break;
      case relay::LinkEvent::Kind::kLate:
      case relay::LinkEvent::Kind::kFailed:
      case relay::LinkEvent::Kind::kMoved: break;
    }
    const relay::BackendPlan* backend = topology_.find_backend(event.backend);
    const bool follows =
        backend != nullptr && topology_.plan().pools[backend->pool]->follows_servers;
    if (event.kind != relay::LinkEvent::Kind::kMoved) schedule_after(event);
    if (event.kind == relay::LinkEvent::Kind::kUp) continue;
    if (backend != nullptr && event.kind != relay::LinkEvent::Kind::kLate)
      address_keeper_.on_hint(*backend);
    if (follows) {
      if (event.kind != relay::LinkEvent::Kind::kLate) discoverer_.hint(pool);
    } else if (const auto serial = serial_of(event.backend); serial != cluster::BackendSerial{}) {
      membership_->on_traffic(serial, std::max(event.failures_in_a_row, 1U));
    }
  }
}

void HealthChecker::on_reload() {
  // A redefined pool starts with all backends up, so the ejections must be repeated.
  for (const cluster::BackendId id : std::set(health_.ejected())) eject(id);
  apply_health();
}

/// Without a cluster, proposes Health's verdicts to the map. The map may refuse an ejection because
/// of min_up or a zone.
void HealthChecker::apply_health() {
  const auto changes = health_.take_changes();
  if (!is_alone_ || phase_ == Phase::kStopping) return;
  for (const HealthChange& change : changes) {
    change.ejected ? eject(change.backend) : readmit(change.backend);
  }
}

void HealthChecker::readmit_if_steady(cluster::BackendId id) {
  const relay::BackendPlan* backend = topology_.find_backend(id);
  if (!is_alone_ || phase_ == Phase::kStopping || backend == nullptr || backend->is_placeholder())
    return;
  // A backend with a new database has a new id, under which Health has never ejected it.
  const bool waits = backend->state == cluster::BackendState::kJoining ||
                     (backend->state == cluster::BackendState::kEjected &&
                      !topology_.map().backends.at(backend->serial).by_operator);
  if (waits && health_.steady(id)) readmit(id);
}

void HealthChecker::eject(cluster::BackendId id) {
  const cluster::EjectBackend change{
      topology_.plan().backends[id]->serial, cluster::Cause::kEvidence, false, {raft::MemberId{1}}};
  membership_->request(cluster::Change(change), [this, id](const group::Outcome& outcome) {
    if (std::holds_alternative<group::Done>(outcome)) return;
    health_.forget_ejection(id);
    common::log_debug("backend not ejected",
                      {{"backend", topology_.label_of(id)}, {"why", member::text_of(outcome)}});
  });
}

void HealthChecker::readmit(cluster::BackendId id) {
  const cluster::ReadyBackend change{
      topology_.plan().backends[id]->serial, cluster::Cause::kEvidence, {raft::MemberId{1}}};
  membership_->request(cluster::Change(change), [](const group::Outcome&) {});
}

}  // namespace quorate::control
