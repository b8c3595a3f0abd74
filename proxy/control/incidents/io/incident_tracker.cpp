#include "proxy/control/incidents/io/incident_tracker.h"

#include <fmt/format.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <fstream>
#include <system_error>

#include "backends/tls/tally.h"
#include "proxy/common/clock.h"
#include "proxy/common/log.h"
#include "proxy/control/apply/drift.h"
#include "proxy/control/discovery/io/address_keeper.h"
#include "proxy/control/fleet/io/fleet_monitor.h"
#include "proxy/control/phrases.h"
#include "proxy/control/plan/seed.h"
#include "proxy/control/timeline/io/cluster_time.h"
#include "proxy/control/workload/io/workload_monitor.h"
#include "proxy/member/group_log.h"

namespace quorate::control {

namespace {

constexpr uint16_t kUsualAdminPort = 9180;
/// The incident list is also made this often while nothing happens, for the reasons that only time
/// shows.
constexpr uint64_t kAssessEveryMs = 400;
constexpr uint64_t kAssessInIncidentMs = 150;
/// A proxy that gets no session has caught up when it has had a leader this long, without a lag.
constexpr uint64_t kWithoutSessionMs = 2000;
/// The cluster needs this long to recover from a drill's fault.
constexpr uint64_t kAfterFaultMs = 3000;

config::LogLevel log_level_of(EventLevel level) {
  switch (level) {
    case EventLevel::kInfo: break;
    case EventLevel::kWarn: return config::LogLevel::kWarn;
    case EventLevel::kError: return config::LogLevel::kError;
  }
  return config::LogLevel::kInfo;
}

std::string admin_option_of(const config::Settings& settings, uint16_t port) {
  if (!settings.admin.listen) return {};
  config::Address address = *settings.admin.listen;
  if (address.host == "0.0.0.0" || address.host == "::") address.host = "127.0.0.1";
  address.port = port;
  return address.host == "127.0.0.1" && port == kUsualAdminPort ? "" : " --admin " + address.text();
}

/// Each client that leaves frees a descriptor for a moment, so a shortage is told for this long.
constexpr base::Duration kDescriptorShortageTime = std::chrono::seconds(3);

/// ThreadSanitizer does not see F_DUPFD, and would take such a copy for a worker's closed socket.
bool has_free_descriptor() {
  const int probe = ::eventfd(0, EFD_CLOEXEC);
  return probe >= 0 ? ::close(probe) == 0 : errno != EMFILE;
}

/// Returns 0 if the kernel does not tell. Both numbers are the host's, also in a container.
double runnable_threads_per_core() {
  std::ifstream file("/proc/loadavg");  // "0.20 0.18 0.12 1/80 11206"
  double average = 0;
  double runnable = 0;
  file >> average >> average >> average >> runnable;
  static const double cores = std::max(1.0, static_cast<double>(::sysconf(_SC_NPROCESSORS_ONLN)));
  return runnable / cores;
}

}  // namespace

uint64_t IncidentTracker::now_ms() const { return cluster_time_ms(from_.facts); }

void IncidentTracker::set_admin_port(uint16_t admin_port) {
  admin_option_ = admin_option_of(from_.settings, admin_port);
}

void IncidentTracker::set_membership(member::Membership& membership) {
  membership_ = &membership;
  std::error_code error;
  config_file_ = std::filesystem::absolute(from_.config_file, error).string();
  if (error) config_file_ = from_.config_file;
  has_caught_up_ = !from_.settings.cluster.grouped();
  // A member that has run before has its saved map by now. Without a data_dir, each start is a
  // first one.
  if (!has_caught_up_ && !from_.topology.map().cluster) debouncer_.begin_first_start();
  common::set_first_start(debouncer_.is_first_start());
}

void IncidentTracker::on_group_events(const std::vector<group::Event>& events) {
  for (const group::Event& event : events) {
    member::log_event(event, !has_caught_up_);
    if (event.kind == group::EventKind::kApplied && !has_caught_up_) ++old_changes_;
    if (!event.agreeing_voters.empty() && has_caught_up_) {
      map_reporter_.on_seen_by(event.ejected, event.agreeing_voters);
    }
    if (event.kind == group::EventKind::kLeader && has_caught_up_) {
      note_leader(membership_->member_status());
    }
  }
}

void IncidentTracker::on_topology() {
  is_stale_ = true;
  drift_.reset();
  const Topology& topology = from_.topology;
  if (plan_epoch_ != topology.plan().epoch) {
    plan_epoch_ = topology.plan().epoch;
    const uint64_t now = now_ms();
    note_drill();
    map_reporter_.on_plan(topology.shared_map(), topology.plan(), has_caught_up_, now, batch_);
    backends_.on_plan(topology.map(), topology.plan(), has_caught_up_, now, batch_);
    publish();
  }
  if (!has_caught_up_ && membership_ != nullptr) catch_up(membership_->member_status());
}

/// The map has this process's session only after all that was decided before the process began.
void IncidentTracker::catch_up(const member::MemberStatus& member_status) {
  const cluster::ClusterMap& map = from_.topology.map();
  if (!member_status.has_leader || member_status.behind != 0 || !map.cluster) {
    has_leader_since_ms_ = 0;
    return;
  }
  if (has_leader_since_ms_ == 0) has_leader_since_ms_ = now_ms();
  const bool is_observer = member_status.role == member::Role::kObserver;
  const bool gets_none = is_observer && !from_.settings.cluster.session;
  // An observer's id is its session.
  const auto session =
      is_observer ? static_cast<cluster::SessionId>(member_status.id) : membership_->session();
  if (!map.sessions.contains(session) && !gets_none &&
      elapsed_ms(has_leader_since_ms_, now_ms()) < kWithoutSessionMs) {
    return;
  }
  has_caught_up_ = is_stale_ = true;
  common::log_info("caught up", {{"changes", old_changes_}, {"applied", map.index}});
  note_leader(member_status);
}

void IncidentTracker::note_leader(const member::MemberStatus& member_status) {
  if (member_status.leader.empty() ||
      std::exchange(leader_, member_status.leader) == member_status.leader)
    return;
  common::log_info("leader", {{"member", leader_}, {"term", member_status.term}});
  from_.timeline.add({.time_ms = now_ms(),
                      .kind = EventKind::kLeader,
                      .member = leader_,
                      .text = fmt::format("member {} leads the cluster", leader_)});
}

void IncidentTracker::note_drill() {
  const uint64_t now = now_ms();
  const cluster::ClusterMap& map = from_.topology.map();
  if (fault_leases_.empty() && elapsed_ms(injected_ms_, now) > kAfterFaultMs)
    injected_.proxies.clear();
  std::vector<cluster::LeaseId> leases;
  for (const ActiveFault& active : from_.faults.all()) leases.push_back(active.lease);
  if (!leases.empty()) injected_ms_ = now;
  if (leases == fault_leases_) return;
  fault_leases_ = std::move(leases);
  injected_.backends.clear();
  injected_.partly.clear();
  if (!fault_leases_.empty()) injected_.proxies.clear();
  for (const ActiveFault& active : from_.faults.all()) {
    const Fault& fault = active.fault;
    injected_.drill = fault.drill;
    // Health checks and members do not notice a fault for some clients.
    auto& addresses = fault.clients < 1 ? injected_.partly : injected_.backends;
    addresses.insert(fault.backends.begin(), fault.backends.end());
    for (const auto& [serial, backend] : map.backends) {
      if (!fault.zone.empty() && backend.spec.zone == fault.zone) {
        addresses.insert(backend.spec.address);
      }
    }
    if (fault.clients < 1) continue;
    for (const auto* names : {&fault.proxies, &fault.side_a, &fault.side_b}) {
      injected_.proxies.insert(names->begin(), names->end());
    }
    for (const auto& [id, member] : map.members) {
      if (!fault.zone.empty() && member.zone == fault.zone) injected_.proxies.insert(member.name);
    }
  }
  backends_.set_injected(injected_);
}

void IncidentTracker::on_probe(const ProbeResult& result) {
  if (!result.answered) note_drill();
  backends_.on_check(result.backend,
                     {result.end(), result.failure.text, result.run_id, result.is_of_voters},
                     now_ms(), batch_);
  publish();
}

void IncidentTracker::on_no_connection(cluster::BackendId backend, std::string_view refusal) {
  note_drill();
  backends_.on_no_connection(backend, refusal, now_ms(), batch_);
  publish();
}

void IncidentTracker::on_reports(const std::vector<relay::WorkerReport>& reports) {
  workers_.on_reports(reports, from_.topology.plan(), backends_, now_ms());
  failures_.on_reports(reports, from_.topology.plan(), incidents(), injected_, now_ms());
}

void IncidentTracker::set_readiness(const group::Readiness& readiness) {
  if (std::exchange(told_readiness_, readiness) != readiness) tell_peers();
}

void IncidentTracker::tell_peers() {
  const bool is_observer = from_.settings.cluster.role == config::MemberRole::kObserver;
  // A proxy that starts has incidents that say nothing about the cluster.
  group::HealthSummary health =
      has_caught_up_ ? summary_for_peers(incidents(), from_.topology.plan(), is_observer)
                     : group::HealthSummary();
  health.readiness = told_readiness_;
  membership_->set_health(health);
}

void IncidentTracker::on_tick(const Tick& tick) {
  if (!tick.is_serving) return;
  local_health_.on_delay(tick.delay, tick.now);
  host_load_.on_tick(tick.delay, runnable_threads_per_core);
  if (!has_free_descriptor()) lacks_descriptors_until_ = tick.now + kDescriptorShortageTime;
  const member::MemberStatus member_status = membership_->member_status();
  if (has_caught_up_) {
    note_leader(member_status);
  } else {
    catch_up(member_status);
  }
  const bool has_changed =
      std::exchange(had_leader_, member_status.has_leader) != member_status.has_leader;
  const uint64_t now = now_ms();
  if (member_status.has_leader) leader_seen_ms_ = now;
  const auto table = membership_->connectivity();
  const bool has_news = !table->members.empty() && std::exchange(connectivity_, table) != table;
  const uint64_t every_ms = incidents().active.empty() ? kAssessEveryMs : kAssessInIncidentMs;
  if (is_stale_ || has_changed || has_news || now < assessed_ms_ ||
      now - assessed_ms_ >= every_ms) {
    fresh_incidents();
  }
  tell_peers();
  handshakes_.on_counts(tls::Tally::of_process().counts(), common::monotonic_now(), batch_);
  publish();
}

void IncidentTracker::note_epochs() {
  auto before = std::exchange(epoch_seen_ms_, {});
  for (const auto& [serial, pool] : from_.topology.map().pools) {
    if (pool.migration)
      epoch_seen_ms_.insert(*before.try_emplace(pool.migration->epoch, now_ms()).first);
    if (!pool.rollout.is_complete())
      epoch_seen_ms_.insert(*before.try_emplace(pool.rollout.epoch, now_ms()).first);
  }
}

void IncidentTracker::note_refusals() {
  const cluster::ClusterMap& map = from_.topology.map();
  for (const auto& backend : from_.topology.plan().backends) {
    const auto agreed =
        backend != nullptr ? map.backends.find(backend->serial) : map.backends.end();
    if (agreed == map.backends.end()) continue;
    std::string refusal = agreed->second.join_refusal.text;
    if (refusal.empty())
      refusal = from_.quorum_controller.admission().standing_refusal(backend->serial).value_or("");
    const CopyAlarms& alarms = from_.quorum_controller.copy_alarms();
    auto failure = alarms.failure_at(backend->serial);
    if (!failure && agreed->second.state == cluster::BackendState::kJoining)
      failure = alarms.failure_in(map, agreed->second.pool);
    if (refusal.empty() && failure) refusal = failure->text;
    backends_.set_refusal(backend->id, std::move(refusal));
  }
}

const std::vector<std::string>& IncidentTracker::drift() {
  if (drift_) return *drift_;
  drift_.emplace();
  for (const Difference& one : drift_of(from_.settings, from_.topology.map()))
    drift_->push_back(one.text());
  return *drift_;
}

ClusterCondition IncidentTracker::cluster_condition(
    const member::MemberStatus& member_status) const {
  return {.is_alone = !from_.settings.cluster.grouped(),
          .has_leader = member_status.has_leader,
          .is_removed = member_status.role == member::Role::kRemoved,
          .is_disk_stalled = member_status.is_disk_stalled,
          .self = member_status.member,
          .leader = member_status.leader,
          .stopped = member_status.stopped,
          .outdated = member_status.outdated,
          .problem = member_status.problem,
          .voter_problems = member_status.voter_problems,
          .unreached = membership_->unreached_members(),
          .connectivity = *membership_->connectivity(),
          .leader_seen_ms = leader_seen_ms_};
}

std::optional<std::string> IncidentTracker::problem_of(
    const relay::PoolPlan& pool, const member::MemberStatus& member_status) const {
  if (pool.follows_servers) {
    auto problem = from_.discoverer.problem(pool.name);
    if (from_.discoverer.found(pool.name) != nullptr) return problem;
    return "discovery has not found its servers yet" + (problem ? ": " + *problem : "");
  }
  const cluster::Pool* agreed = from_.topology.map().find_pool(pool.name);
  if (agreed != nullptr) {
    if (agreed->spec.protocol == pool.protocol) return std::nullopt;
    return "the cluster has it with another protocol";
  }
  const auto& refused = from_.topology.refused_pools();
  if (refused.contains(pool.name)) return refused.at(pool.name);
  const auto& dns_problems = from_.resolver.problems();
  if (dns_problems.contains(pool.name)) return dns_problems.at(pool.name);
  if (!member_status.has_leader) {
    return member_status.outdated.empty() ? "not served until the cluster is reachable"
                                          : "not served, because this proxy is too old";
  }
  return wait_for_version(from_.settings, pool.name, from_.topology.map())
      .value_or("not defined in the cluster yet");
}

const IncidentList& IncidentTracker::fresh_incidents() {
  const member::MemberStatus member_status = membership_->member_status();
  note_drill();
  note_epochs();
  note_refusals();
  Situation situation{
      .map = from_.topology.map(),
      .plan = from_.topology.plan(),
      .backends = backends_,
      .workers = workers_,
      .failures = failures_,
      .cluster = cluster_condition(member_status),
      .dns_problems = from_.resolver.problems(),
      .drift = has_caught_up_ ? drift() : std::vector<std::string>(),
      .expired_certificates = expired_certificates(from_.settings, common::calendar_now()),
      .renewal_problems = renewal_problems_,
      .busy_scripts = from_.facts.busy_scripts.all(),
      // A healthy server gets its kept deletes at once.
      .kept_deletes =
          from_.facts.kept_deletes->summaries(common::monotonic_now() - std::chrono::seconds(1)),
      .locked_keys = from_.quorum_controller.copy_alarms().locked_keys(from_.topology.map()),
      .epoch_seen_ms = epoch_seen_ms_,
      .connections = from_.fleet.connections(),
      .slow_pools = from_.fleet.own_slow_pools(),
      .slow_proxy = from_.fleet.slow_proxy(),
      .repeated_refusals = from_.workload.repeated_refusals(),
      .is_overloaded =
          local_health_.is_overloaded(common::monotonic_now()) || host_load_.is_overloaded(),
      .lacks_descriptors = common::monotonic_now() < lacks_descriptors_until_,
      .injected = injected_,
      .config_file = config_file_,
      .admin_option = admin_option_,
      .now_ms = now_ms()};
  situation.dns_problems.merge(std::map(from_.address_keeper.problems()));
  for (const auto& pool : situation.plan.pools) {
    if (pool == nullptr) continue;
    if (auto problem = problem_of(*pool, member_status))
      situation.pool_problems[pool->name] = std::move(*problem);
    if (from_.facts.pool_unacked[pool->id] != 0) situation.unacked_pools.insert(pool->id);
  }
  for (const auto& [serial, pool] : situation.map.pools) {
    auto failure = from_.quorum_controller.copy_alarms().failure_in(situation.map, serial);
    if (failure) situation.copy_failures[pool.spec.name] = std::move(*failure);
  }
  for (const config::PoolSettings& pool : from_.settings.pools) {
    if (from_.topology.refused_pools().contains(pool.name))
      situation.refused_pools.insert(pool.name);
    if (pool.resolve == config::Resolve::kAll) situation.dns_pools.insert(pool.name);
  }
  debouncer_.on_findings(assess(situation, shares_), !has_caught_up_, situation.now_ms, batch_);
  readiness_.on_incidents(incidents(), situation);
  const bool has_error = std::ranges::contains(batch_.lines, EventLevel::kError, &LogLine::level);
  publish();
  if (debouncer_.is_first_start() && has_caught_up_) follow_first_start(situation.plan, has_error);
  common::set_first_start(debouncer_.is_first_start());
  is_stale_ = false;
  assessed_ms_ = situation.now_ms;
  return incidents();
}

/// An outage after the pools have served is not of the start, although older incidents may last.
void IncidentTracker::follow_first_start(const relay::ServingPlan& plan, bool has_error) {
  const auto is_unchecked = [&](const auto& backend) {
    const BackendCondition* condition = backend != nullptr ? backends_.find(backend->id) : nullptr;
    return condition != nullptr && condition->reach == Reachability::kUnknown;
  };
  const auto is_of_start = [](IncidentKind kind) {
    return kind != IncidentKind::kOverloaded && is_usual_at_start(kind);
  };
  const auto is_healthy = [&](const auto& pool) {
    return pool == nullptr || backends_.is_healthy(pool->id);
  };
  const std::vector<Incident>& active = incidents().active;
  const bool serves = std::ranges::none_of(plan.backends, is_unchecked) &&
                      !std::ranges::contains(active, Severity::kDown, &Incident::severity);
  const bool is_well = serves && std::ranges::all_of(plan.pools, is_healthy) &&
                       std::ranges::none_of(active, is_of_start, &Incident::kind);
  if (is_well || (has_served_ && has_error) || !from_.topology.refused_pools().empty()) {
    debouncer_.end_first_start();
    common::log_info("first start ended");
  }
  has_served_ = has_served_ || serves;
}

void IncidentTracker::publish() {
  if (!batch_.events.empty()) is_stale_ = true;
  for (TimelineEvent& event : batch_.events) from_.timeline.add(std::move(event));
  for (LogLine& line : batch_.lines) {
    std::vector<common::LogField> fields;
    for (auto& [name, value] : line.fields) {
      if (!value.empty()) fields.emplace_back(name, std::move(value));
    }
    if (line.is_usual_at_start && debouncer_.is_first_start()) line.level = EventLevel::kInfo;
    common::log_at(log_level_of(line.level), line.event, fields);
  }
  batch_ = {};
}

}  // namespace quorate::control
