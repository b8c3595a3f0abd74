#include "proxy/process/status/admin_pages.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "backends/tls/tally.h"
#include "consensus/base/format.h"
#include "consensus/cluster/cluster_codec.h"
#include "proxy/admin/replies.h"
#include "proxy/common/clock.h"
#include "proxy/common/json_fields.h"
#include "proxy/config/print.h"
#include "proxy/control/api/where.h"
#include "proxy/control/apply/drift.h"
#include "proxy/control/fleet/io/fleet_monitor.h"
#include "proxy/control/io/process_usage.h"
#include "proxy/control/metrics/metrics.h"
#include "proxy/control/metrics/metrics_page.h"
#include "proxy/control/metrics/policy_counts.h"
#include "proxy/control/metrics/slowlog_page.h"
#include "proxy/control/metrics/tls_report.h"
#include "proxy/control/metrics/top_page.h"
#include "proxy/control/migration/migration_report.h"
#include "proxy/control/phrases.h"
#include "proxy/control/quorum/faulty_servers.h"
#include "proxy/control/shards/shard_report.h"
#include "proxy/control/workload/io/workload_monitor.h"
#include "proxy/process/status/pool_export.h"
#include "proxy/version.h"

namespace quorate::process {

namespace {

/// Returns the metrics of this proxy's place in its cluster.
std::string render_member_metrics(const member::MemberStatus& status,
                                  const cluster::ClusterMap& map) {
  control::MetricsPage page;
  page.family("quorate_member_role", "Always 1; the role in the cluster is a label.");
  page.sample(fmt::format("role=\"{}\"", common::json_name(status.role)), 1);
  page.single("quorate_raft_term", "Current Raft term.", status.term);
  page.single("quorate_raft_is_leader", "1 if this member is the leader.", status.leads ? 1 : 0);
  page.single("quorate_cluster_has_leader", "1 if the leader, or an observer's voter, responds.",
              status.has_leader ? 1 : 0);
  page.single("quorate_member_stopped", "1 if the member has stopped; the pools are still served.",
              status.stopped.empty() ? 0 : 1);
  page.single("quorate_cluster_applied_index", "Index of the last applied log entry.",
              status.applied);
  page.single("quorate_cluster_behind_entries", "Committed log entries that are not applied yet.",
              status.behind.value_or(0));
  page.single("quorate_cluster_epoch", "Latest epoch of any pool.", map.epoch);
  page.single("quorate_cluster_version", "Cluster version in this proxy's map.",
              map.cluster_version);
  page.single("quorate_member_known_cluster_version",
              "Newest cluster version that this proxy knows.", status.known_cluster_version);
  page.single("quorate_cluster_version_held",
              "1 on the leader while a proxy holds the cluster version back.",
              status.version_waits_for.empty() ? 0 : 1);
  page.single("quorate_member_outdated", "1 if this proxy is too old for its cluster version.",
              status.outdated.empty() ? 0 : 1);
  return page.take();
}

/// Returns the end of a pool's line in /readyz, unless all its checks are this proxy's, and new.
std::string source_of_checks(const relay::ServingPlan& plan, cluster::PoolId pool,
                             const control::BackendTracker& backends, uint64_t now_ms) {
  constexpr uint64_t kOldProbeMs = 3000;
  if (!plan.is_observer) return {};
  size_t by_voters = 0;
  uint64_t age_ms = 0;
  for (const auto& backend : plan.backends) {
    const auto* condition = backend != nullptr ? backends.find(backend->id) : nullptr;
    if (condition == nullptr || backend->pool != pool) continue;
    if (condition->is_checked_by_voters) {
      ++by_voters;
    } else {
      age_ms = std::max(age_ms, control::elapsed_ms(condition->checked_ms, now_ms));
    }
  }
  return (by_voters != 0 ? "; " + std::to_string(by_voters) + " checked by the voters" : "") +
         (age_ms > kOldProbeMs ? "; probed " + base::format_duration_ms(age_ms) + " ago" : "");
}

/// The workers of an observer may never have dialed a server that fails its health checks.
void add_failed_checks(const control::BackendTracker& backends,
                       std::vector<relay::WorkerReport>& reports) {
  for (relay::WorkerReport& report : reports) {
    for (relay::WorkerReport::Backend& one : report.backends) {
      const control::BackendCondition* condition = backends.find(one.id);
      if (condition != nullptr && condition->reach == control::Reachability::kFails)
        one.down = true;
    }
  }
}

}  // namespace

void AdminPages::on_plan() {
  listen_addresses_.clear();
  for (const Listeners::Bound& bound : from_.listeners.bound()) {
    if (bound.is_sentinel_port) continue;
    ListenTexts& texts = listen_addresses_[from_.topology.plan().pool_named(bound.pool)->id];
    texts.all.push_back(bound.text);
    if (bound.tls) texts.with_tls.push_back(bound.text);
  }
}

void AdminPages::on_map() {
  const cluster::ClusterMap& map = from_.topology.map();
  epochs_.on_map(map.generation, map.index, map.epoch);
}

Readiness AdminPages::readiness() {
  Readiness result = check_readiness(!has_been_ready_);
  has_been_ready_ = has_been_ready_ || result.ready;
  if (std::exchange(last_answer_, result.ready) != result.ready) on_change_();
  return result;
}

Readiness AdminPages::check_readiness(bool is_starting) {
  Readiness result{.ready = !is_shutting_down(),
                   .lines = control::readiness_lines(from_.incident_tracker.fresh_incidents())};
  if (!result.ready) result.lines.emplace_back("[-]draining");
  if (from_.injections.table().silences_proxy()) {
    result.ready = false;
    result.lines.emplace_back("[-]a drill injects the failure of this proxy");
  }
  if (const auto& reason = from_.incident_tracker.unready_reason()) {
    result.ready = false;
    result.lines.push_back("[-]service: " + *reason);
  }
  if (control::have_listeners_expired(from_.settings, common::calendar_now())) {
    result.ready = false;
    result.lines.emplace_back("[-]the certificate of the listeners has expired");
  }
  if (!is_alone()) {
    const bool known = static_cast<bool>(from_.topology.map().cluster);
    result.ready = result.ready && known;
    result.lines.push_back(cluster_line(member_status(), known));
  }
  const auto all_rebalances = rebalances();
  for (const auto& pool : from_.topology.plan().pools) {
    if (pool != nullptr && !check_pool(*pool, all_rebalances, is_starting, result.lines))
      result.ready = false;
  }
  return result;
}

/// Returns true if the pool is ready. Appends the pool's lines of /readyz?verbose.
bool AdminPages::check_pool(const relay::PoolPlan& pool, const Rebalances& all_rebalances,
                            bool is_starting, std::vector<std::string>& lines) const {
  const cluster::Pool* const agreed = from_.topology.map().find_pool(pool.name);
  if (pool.follows_servers ? from_.discoverer.found(pool.name) == nullptr : agreed == nullptr) {
    lines.push_back((is_starting ? "[-]pool " : "[!]pool ") + pool.name + ": " +
                    from_.incident_tracker.problem_of(pool, member_status()).value_or(""));
    return !is_starting;
  }
  size_t count = 0;
  size_t tried = 0;
  size_t answering = 0;
  for (const auto& backend : from_.topology.plan().backends) {
    if (backend == nullptr || backend->pool != pool.id || backend->is_placeholder()) continue;
    ++count;
    tried += from_.health.was_probed(backend->id) ? 1 : 0;
    answering += from_.health.answers(backend->id) ? 1 : 0;
  }
  const bool ready = !is_starting || tried == count;
  const char* mark = !ready ? "[-]" : answering == 0 && tried != 0 ? "[!]" : "[+]";
  lines.push_back(std::string(mark) + "pool " + pool.name + ": " + std::to_string(answering) +
                  " of " + std::to_string(count) + " backends answer" +
                  source_of_checks(from_.topology.plan(), pool.id,
                                   from_.incident_tracker.backends(),
                                   from_.incident_tracker.now_ms()));
  if (agreed == nullptr) return ready;  // a pool with discovery
  for (std::string& line :
       control::shard_readiness(from_.topology.map(), from_.incident_tracker.backends().failing(),
                                *agreed, common::unix_seconds())) {
    lines.push_back(std::move(line));
  }
  const auto rebalance = all_rebalances.find(agreed->serial);
  if (rebalance == all_rebalances.end()) return ready;
  for (const std::string& warning : from_.copy_alarms.warnings(from_.topology.map(), *agreed)) {
    lines.push_back("[!]" + warning);
  }
  // A new proxy waits until the first backends are admitted. A loss of slots leaves it ready,
  // because no other proxy could serve these slots either.
  const bool has_lost_servers =
      rebalance->second.slots.frozen > 0 ||
      std::ranges::any_of(from_.topology.map().backends, [&](const auto& one) {
        return one.second.pool == agreed->serial &&
               one.second.state == cluster::BackendState::kEjected;
      });
  const bool waits =
      is_starting && !has_lost_servers && rebalance->second.unserved == cluster::kSlots;
  lines.push_back(slots_line(pool.name, rebalance->second, waits));
  return ready && !waits;
}

/// Returns the state of the slots of each quorum pool.
AdminPages::Rebalances AdminPages::rebalances() {
  Rebalances all;
  for (const auto& [serial, pool] : from_.topology.map().pools) {
    if (!pool.spec.is_quorum()) continue;
    all[serial] = reconfiguration_.rebalance_status_of(from_.topology.map(), pool);
  }
  return all;
}

std::string AdminPages::incident_metrics() {
  std::vector<std::string> pools;
  for (const auto& pool : from_.topology.plan().pools) {
    if (pool != nullptr) pools.push_back(pool->name);
  }
  return control::render_incident_metrics(from_.incident_tracker.fresh_incidents(), pools);
}

void AdminPages::metrics(bool is_full, Answer answer) {
  queries_.gather_reports(
      [this, is_full, answer = std::move(answer)](std::vector<relay::WorkerReport> reports) {
        if (from_.topology.plan().is_observer)
          add_failed_checks(from_.incident_tracker.backends(), reports);
        control::ProcessUsage usage = control::read_process_usage();
        usage.start_time_seconds = static_cast<double>(from_.facts.started.count()) / 1e6;
        usage.reserved_bytes = from_.facts.memory.reserved;
        usage.max_memory = from_.facts.memory.limit;
        if (from_.clock_sync) usage.clock_skew_seconds = from_.clock_sync->skew_seconds();
        const bool is_compact = !is_full && control::needs_compact_metrics(from_.topology.plan());
        const std::string page =
            control::render_process_metrics(usage, kVersion) +
            render_member_metrics(member_status(), from_.topology.map()) +
            control::render_metrics(from_.topology.plan(), reports, rebalances(), is_compact);
        // Only one proxy of a cluster has the servers' numbers, so that no sum counts them twice.
        const bool shows_servers = member_status().leads || !from_.settings.cluster.grouped();
        answer(page + from_.drills.metrics() +
               control::render_server_metrics(
                   shows_servers ? from_.fleet.servers() : control::PolledServers(), is_compact) +
               control::render_shard_metrics(from_.topology.map(),
                                             from_.incident_tracker.backends().failing(),
                                             from_.progress, is_compact) +
               control::render_migration_metrics(from_.topology.map()) +
               control::render_faulty_metrics(from_.topology.map(), is_compact) +
               incident_metrics() + control::render_policy_metrics(from_.topology.plan(), reports) +
               control::render_tls_metrics(from_.settings, tls::Tally::of_process().counts(),
                                           common::calendar_now()) +
               control::render_refusals(from_.access.refusals().counts(), membership_->refusals()));
      });
}

void AdminPages::status(bool shows_client_data, Answer answer) {
  from_.fleet.refresh([this, shows_client_data, answer = std::move(answer)] {
    gather_status(shows_client_data, answer);
  });
}

void AdminPages::gather_status(bool shows_client_data, Answer answer) {
  queries_.gather_reports([this, shows_client_data, answer = std::move(answer)](
                              const std::vector<relay::WorkerReport>& reports) {
    StatusPage page{
        .facts = from_.facts,
        .settings = from_.settings,
        .phase = is_shutting_down() ? "draining" : "serving",
        .plan = from_.topology.plan(),
        .map = from_.topology.map(),
        .member_status = member_status(),
        .health = from_.health,
        .copies = from_.copy_alarms,
        .incidents = {from_.incident_tracker.fresh_incidents(), from_.incident_tracker.backends(),
                      from_.incident_tracker.workers(), from_.incident_tracker.failures(),
                      from_.incident_tracker.now_ms()},
        .shards = {from_.topology.map(), from_.incident_tracker.backends().failing(),
                   from_.progress, common::unix_seconds()},
        .drills = from_.drills,
        .reports = reports,
        .recent = from_.stats.recent(),
        .fleet = from_.fleet.fleet(),
        .server_differences = from_.fleet.differences(),
        .copy_progress = from_.fleet.copy_progress(),
        .workload = from_.workload.sum(),
        .rebalances = rebalances(),
        .refusals = {},
        .listen = listen_addresses_,
        .differences = {},
        .config_file = from_.incident_tracker.config_file(),
        .shows_client_data = shows_client_data,
        .overloaded_observers = membership_->connectivity()->overloaded_observers(),
        .servers = from_.fleet.servers()};
    for (const auto& [serial, backend] : from_.topology.map().backends) {
      page.refusals[serial] = from_.admission.refusal_for(serial).value_or("");
    }
    // The map of an outdated proxy says nothing about the cluster.
    if (is_alone() || (from_.topology.map().cluster && page.member_status.outdated.empty())) {
      page.differences = control::file_warnings(from_.settings, from_.topology.map());
    }
    answer(page.json());
  });
}

void AdminPages::encoded_workload(Answer answer) {
  from_.workload.fetch([answer = std::move(answer)](const control::FleetWorkload& workload) {
    answer(control::encode_workload(workload));
  });
}

void AdminPages::members(Answer answer) {
  membership_->list_members([this, answer = std::move(answer)](member::MemberTable table) {
    if (is_alone()) table.rows.front().zone = from_.settings.cluster.zone;
    mark_members_down(from_.incident_tracker.fresh_incidents(), from_.incident_tracker.now_ms(),
                      table);
    // Entries that change nothing bring no new map.
    const cluster::ClusterMap& map = from_.topology.map();
    epochs_.on_map(map.generation, member_status().applied, map.epoch);
    admin::MembersReply reply{table.term, table.cluster_version, table.version_waits_for};
    for (const member::MemberRow& row : table.rows) {
      reply.members.push_back({.name = row.name,
                               .id = row.id,
                               .address = row.address,
                               .state = row.state,
                               .applied = row.applied,
                               .behind = row.behind,
                               .last_contact = row.last_contact_seconds,
                               .release = row.release,
                               .known_cluster_version = row.known_cluster_version,
                               .zone = row.zone,
                               .down_seconds = row.down_seconds});
      if (row.applied) reply.members.back().epoch = epochs_.epoch_at(*row.applied);
    }
    answer(common::write_json(reply));
  });
}

std::string AdminPages::timeline(uint64_t since_ms) const {
  return timeline_json(from_.incident_tracker.timeline(), since_ms,
                       from_.incident_tracker.now_ms());
}

std::optional<std::string> AdminPages::agreed_pools(std::string_view pool) const {
  return export_pools(from_.topology.map(), from_.settings, pool);
}

std::string AdminPages::configuration() const { return config::to_toml(from_.settings); }

std::string AdminPages::encoded_map() const { return cluster::encode(from_.topology.map()); }

std::string AdminPages::limits() const { return control::read_limits(); }

void AdminPages::history(Answer answer) {
  from_.fleet.page({control::StatsQuestion::Topic::kHistory}, std::move(answer));
}

void AdminPages::server(const std::string& pool, const std::string& backend, Answer answer) {
  from_.fleet.page({control::StatsQuestion::Topic::kServer, pool, backend}, std::move(answer));
}

void AdminPages::top(bool with_keys, bool is_local, Answer answer) {
  if (with_keys) from_.fleet.refresh_keys();
  from_.fleet.refresh([this, with_keys, is_local, answer = std::move(answer)] {
    const control::FleetStats& shown = is_local ? from_.fleet.own() : from_.fleet.fleet();
    const admin::TopReply reply{
        .keys_shown = with_keys,
        .fleet = control::reply_of(shown),
        .pools = control::top_pools(from_.topology.plan(), shown.traffic, from_.stats.recent(),
                                    from_.stats.top(), with_keys)};
    answer(common::write_json(reply) + "\n");
  });
}

std::optional<std::string> AdminPages::slowlog(std::string_view pool, size_t count,
                                               bool with_client_data) const {
  if (!pool.empty() && served_pool(pool) == nullptr) return std::nullopt;
  return control::slowlog_json(from_.topology.plan(), from_.facts, pool, count, with_client_data);
}

std::string AdminPages::ring() const { return ring_json(from_.topology.map()); }

/// Returns nullptr also while the process stops, because the plan then no longer follows the map.
const relay::PoolPlan* AdminPages::served_pool(std::string_view name) const {
  if (from_.phase == control::Phase::kStopping) return nullptr;
  return from_.topology.plan().pool_named(name);
}

std::optional<std::string> AdminPages::where(std::string_view pool, std::string_view key) const {
  const relay::PoolPlan* found = served_pool(pool);
  if (found == nullptr) return std::nullopt;
  return control::where_json(from_.topology.plan(), from_.topology.map(),
                             from_.incident_tracker.backends().failing(), *found, key);
}

std::optional<std::string> AdminPages::shares(std::string_view pool) {
  const relay::PoolPlan* found = served_pool(pool);
  if (found == nullptr) return std::nullopt;
  return shares_.json(from_.topology.plan(), from_.topology.map(), *found);
}

}  // namespace quorate::process
