#include "proxy/process/status/pages.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "consensus/base/format.h"
#include "consensus/cluster/changes/saves.h"
#include "consensus/cluster/shard_name.h"
#include "proxy/admin/replies.h"
#include "proxy/common/clock.h"
#include "proxy/config/expiry.h"
#include "proxy/config/policies.h"
#include "proxy/control/health/backend_tracker.h"
#include "proxy/control/metrics/metrics.h"
#include "proxy/control/metrics/policy_counts.h"
#include "proxy/control/migration/migration_report.h"
#include "proxy/control/persistence/power_failure_cost.h"
#include "proxy/control/plan/agreed_settings.h"
#include "proxy/control/plan/seed.h"
#include "proxy/control/quorum/faulty_servers.h"
#include "proxy/control/workload/refusal_history.h"
#include "proxy/drill/api/io/drill_agent.h"

namespace quorate::process {

namespace {

/// Returns about how long the health checks take to eject a dead backend, or 0 if they never do.
int64_t ms_to_eject(const StatusPage& page, const relay::PoolPlan& pool) {
  const cluster::Pool* agreed = page.map.find_pool(pool.name);
  if (pool.follows_servers || agreed == nullptr) return 0;
  if (page.settings.cluster.grouped()) {
    const auto& spec = agreed->spec.detection;
    return spec.count == 0 ? 0 : spec.deadline_ms + int64_t{spec.count} * spec.interval_ms;
  }
  const config::PoolSettings* own = page.settings.find_pool(pool.name);
  if (own == nullptr || own->probe_failures == 0) return 0;
  return (2 * own->probe_timeout + own->probe_failures * own->probe_interval) /
         std::chrono::milliseconds(1);
}

/// Sets `timeouts`; also `reads` and `discovery`, unless they are the default.
void describe_timeouts(const StatusPage& page, const relay::PoolPlan& pool,
                       admin::PoolReply& reply) {
  const std::chrono::milliseconds unit(1);
  base::Duration longest{};
  for (const cluster::BackendId node : pool.nodes) {
    longest = std::max(longest,
                       page.plan.backends[node]->busy_threshold.value_or(pool.limits.busy_timeout));
  }
  reply.timeouts.busy_ms = longest / unit;
  if (const int64_t ms = pool.limits.request_timeout / unit) reply.timeouts.request_ms = ms;
  if (const int64_t ms = ms_to_eject(page, pool)) reply.timeouts.eject_ms = ms;
  if (pool.reads_from_replicas) reply.reads = pool.read_zone.empty() ? "replica" : "nearest";
  if (pool.reads_early) reply.reads = "early";
  if (!pool.follows_servers) return;
  reply.discovery = {.kind = pool.by_slot ? "cluster" : "sentinel"};
  for (const cluster::BackendId id : pool.nodes) {
    const auto& backend = page.plan.backends[id];
    const bool has_keys = std::ranges::find(pool.without_slots, id) == pool.without_slots.end();
    if (has_keys && backend != nullptr && !backend->is_placeholder())
      reply.discovery->primaries.push_back(backend->label);
  }
}

admin::MemoryReply memory_reply(const StatusPage& page) {
  const relay::MemoryBudget& budget = page.facts.memory;
  admin::MemoryReply reply{.max_bytes = budget.limit,
                           .resident_bytes = budget.resident,
                           .reserved_bytes = budget.reserved};
  for (const relay::WorkerReport::Client& client : relay::largest_clients(page.reports)) {
    if (client.pool >= page.plan.pools.size() || page.plan.pools[client.pool] == nullptr) continue;
    admin::MemoryReply::Client one{.pool = page.plan.pools[client.pool]->name,
                                   .id = client.id,
                                   .bytes = client.client_memory.total()};
    if (page.shows_client_data) one.client = {client.address, client.name, client.user};
    for (const session::ClientMemoryKind& kind : session::kClientMemoryKinds)
      one.by_kind.emplace_back(kind.name, client.client_memory.*kind.bytes);
    reply.largest_clients.push_back(std::move(one));
  }
  return reply;
}

admin::ClusterReply cluster_reply(const StatusPage& page) {
  const member::MemberStatus& self = page.member_status;
  admin::ClusterReply reply{.role = self.role,
                            .name = self.cluster,
                            .member = self.member,
                            .id = self.id,
                            .leader = self.leader,
                            .voter = self.voter,
                            .problem = self.problem ? self.problem->text : "",
                            .has_leader = self.has_leader,
                            .stopped = self.stopped,
                            .outdated = self.outdated,
                            .is_leader = self.leads,
                            .generation = page.map.generation,
                            .applied = self.applied,
                            .behind = self.behind,
                            .epoch = page.map.epoch,
                            .known_cluster_version = self.known_cluster_version,
                            .version_waits_for = self.version_waits_for,
                            .differences = page.differences};
  for (const std::string& name : page.overloaded_observers)
    reply.overloaded_observers.push_back(base::printable(name, name.size()));
  if (page.map.cluster && !reply.is_alone())
    reply.cluster_id = fmt::format("{:016x}", page.map.cluster.high);
  if (self.term != 0) reply.term = self.term;
  // A proxy without a map, or with an old map, does not know the cluster version.
  if (page.map.cluster && self.outdated.empty()) reply.cluster_version = page.map.cluster_version;
  return reply;
}

/// Sets what only a server of a quorum pool has.
void describe_replica(const StatusPage& page, const cluster::Backend& backend,
                      admin::BackendReply& reply) {
  const auto rebalance = page.rebalances.find(backend.pool);
  if (rebalance == page.rebalances.end()) return;
  reply.admitted = static_cast<bool>(backend.incarnation);
  if (const auto slots = rebalance->second.backends.find(backend.serial);
      slots != rebalance->second.backends.end()) {
    reply.slots = {.held = slots->second.held,
                   .wanted = slots->second.wanted,
                   .arriving = slots->second.arriving};
  }
  std::string client_data;
  if (backend.is_faulty()) {
    const cluster::FaultEvidence& evidence = backend.evidence;
    reply.evidence = {.what = evidence.what,
                      .seen_by = evidence.seen_by,
                      .time_ms = evidence.unix_seconds * 1000};
    reply.damage = reply.reason = control::evidence_text(evidence);
    if (page.shows_client_data) reply.evidence->key = evidence.key;
    client_data = control::damaged_key_text(evidence.key);
  } else if (const auto* damage = relay::find_damage(page.reports, backend.serial)) {
    reply.damage = control::damage_text(*damage);
    client_data = control::damaged_key_text(damage->key);
  }
  if (const auto failure = page.copies.failure_at(backend.serial)) {
    reply.copy_failure = failure->text;
    client_data = failure->client_data;
  }
  set_client_data(reply, client_data, page.shows_client_data);
  if (const auto refusal = page.refusals.find(backend.serial); refusal != page.refusals.end())
    reply.refusal = refusal->second;
}

admin::BackendReply backend_reply(const StatusPage& page, const relay::BackendPlan& plan) {
  admin::BackendReply reply{.name = plan.name, .address = plan.label};
  if (plan.state != cluster::BackendState::kUp) {
    reply.state.name = to_string(plan.state);
  } else {
    reply.state = !page.health.was_probed(plan.id) ? admin::BackendStatus::kUnknown
                  : page.health.answers(plan.id)   ? admin::BackendStatus::kUp
                                                   : admin::BackendStatus::kFailing;
  }
  page.incidents.describe(plan.id, reply);
  const control::BackendCondition* condition = page.incidents.backends.find(plan.id);
  if (page.plan.is_observer && condition != nullptr && page.health.was_probed(plan.id)) {
    reply.checked_by_voters = condition->is_checked_by_voters;
    if (!reply.checked_by_voters) reply.checked_ms = condition->checked_ms;
  }
  if (const auto agreed = page.map.backends.find(plan.serial); agreed != page.map.backends.end()) {
    const cluster::Backend& backend = agreed->second;
    reply.address = backend.spec.address;
    reply.weight = backend.spec.weight;
    reply.zone = backend.spec.zone;
    reply.spare = backend.spec.spare;
    reply.drained = control::is_drained(page.map, backend);
    reply.off_ring = control::is_off_ring(page.map, backend);
    reply.by_operator = backend.by_operator;
    reply.run_id = backend.run_id;
    describe_replica(page, backend, reply);
    page.shards.describe(backend, reply);
    const auto place = page.map.backends.find(backend.stands_in_for);
    if (place != page.map.backends.end()) reply.stands_in_for = place->second.spec.name;
  }
  for (const auto& report : page.reports) {
    for (const auto& one : report.backends) {
      if (one.id != plan.id) continue;
      reply.connections += one.counters.connected;
      reply.requests += one.counters.requests;
      const bool is_current = one.counters.connected > 0 || reply.version.empty();
      if (is_current && !one.server_version.empty()) reply.version = one.server_version;
      if (!one.last_refusal.empty()) reply.last_refusal = one.last_refusal;
    }
  }
  reply.stats = control::reply_of(
      page.fleet.traffic.of_backend(page.plan.pools[plan.pool]->name, plan.name, plan.label));
  if (const auto polled = page.servers.find(plan.id); polled != page.servers.end()) {
    reply.memory_bytes = polled->second.history->number("memory_bytes");
    reply.max_memory_bytes = polled->second.history->number("max_memory_bytes");
  }
  return reply;
}

admin::ReplicationReply replication_reply(const StatusPage& page, const cluster::Pool& pool,
                                          cluster::PoolId id) {
  const cluster::RebalanceStatus& rebalance = page.rebalances.at(pool.serial);
  admin::ReplicationReply reply{.consistency = pool.spec.consistency,
                                .replicas = pool.spec.replicas,
                                .warnings = page.copies.warnings(page.map, pool),
                                .slots = {.total = cluster::kSlots,
                                          .in_place = rebalance.slots.in_place,
                                          .moving = rebalance.slots.moving,
                                          .waiting = rebalance.slots.waiting,
                                          .held = rebalance.slots.held,
                                          .frozen = rebalance.slots.frozen,
                                          .unserved = rebalance.unserved,
                                          .copied = page.copy_progress.copied_slots(pool)}};
  for (const cluster::MemberId member : pool.distant_voters) {
    if (page.map.members.contains(member))
      reply.distant_voters.push_back(name_of(page.map, member));
  }
  quorum::Counters sum;
  for (const auto& report : page.reports) {
    for (const auto& one : report.pools) {
      if (one.id != id) continue;
      reply.owned_slots += one.owned_slots;
      reply.unowned_slots += one.alarms.unowned_slots;
      reply.sweep.slots += one.sweep.slots;
      reply.sweep.in_sync += one.sweep.slots_in_sync;
      reply.sweep.moving += one.sweep.slots_joint;
      reply.sweep.copied += one.sweep.slots_moved;
      reply.sweep.under_way = reply.sweep.under_way || one.sweep.is_under_way;
      for (const auto& metric : control::kQuorumCounters) {
        sum.*metric.counter += one.replication.*metric.counter;
      }
    }
  }
  for (const auto& metric : control::kQuorumCounters)
    reply.counts.emplace_back(metric.name, sum.*metric.counter);
  return reply;
}

admin::PrefixReply prefix_reply(const cluster::PrefixRule& rule) {
  if (!rule.pool.empty()) return {.prefix = rule.prefix, .pool = rule.pool};
  return {.prefix = rule.prefix, .consistency = std::string(to_string(rule.consistency))};
}

admin::PoliciesReply policies_reply(const relay::PoolPlan& pool) {
  admin::PoliciesReply reply{.rollout_epoch = pool.rollout.epoch,
                             .rollout_state = pool.rollout.state,
                             .codec_epoch = pool.rollout.codec_epoch,
                             .lease_prefixes = pool.policies.lease_prefixes,
                             .near_cache_prefixes = pool.policies.near_cache_prefixes,
                             .compress_except = pool.policies.compress_except,
                             .encrypt_except = pool.policies.encrypt_except,
                             .lease_except = pool.policies.lease_except,
                             .compress_hashes = pool.compresses_hashes};
  for (const auto& [feature, prefix, stage] : pool.policies.prefixes) {
    auto& list = feature == cluster::Feature::kEncrypt ? reply.encrypt : reply.compress;
    list.push_back({prefix, config::stage_word(feature, stage)});
  }
  for (const cluster::KeyId id : pool.policies.key_ids) reply.key_ids.push_back(to_string(id));
  for (const cluster::KeyId id : pool.keyring.missing)
    reply.missing_key_ids.push_back(to_string(id));
  return reply;
}

/// Returns the settings that `quorate pool set` changes. A proxy without a cluster takes those of
/// its probes from its file.
admin::PoolSettingsReply settings_reply(cluster::PoolSpec spec, const config::Settings& settings) {
  const config::PoolSettings* own = settings.find_pool(spec.name);
  if (!settings.cluster.grouped() && own != nullptr) {
    cluster::PoolSpec in_file;
    control::copy_agreed_settings(*own, in_file);
    spec.detection = in_file.detection;
  }
  admin::PoolSettingsReply reply{.consistency = spec.consistency,
                                 .replicas = spec.replicas,
                                 .on_eject = spec.on_eject,
                                 .min_up = spec.min_up,
                                 .probe_interval_ms = spec.detection.interval_ms};
  for (const control::AgreedSetting& setting : control::agreed_settings_by_position()) {
    if (setting.step == control::AgreedSetting::Step::kPlain)
      reply.by_name.emplace_back(setting.api_name(), common::RawJson{setting.json_text(spec)});
  }
  return reply;
}

bool are_slots_in_place(const StatusPage& page, const relay::PoolPlan& pool) {
  const cluster::Pool* agreed = page.map.find_pool(pool.name);
  const auto rebalance =
      agreed != nullptr ? page.rebalances.find(agreed->serial) : page.rebalances.end();
  return rebalance == page.rebalances.end() || rebalance->second.slots.left() == 0;
}

admin::PoolReply pool_reply(const StatusPage& page, const relay::PoolPlan& pool) {
  admin::PoolReply reply{
      .name = pool.name,
      .protocol = pool.protocol,
      .epoch = pool.epoch,
      .healthy = page.incidents.is_healthy(pool) && are_slots_in_place(page, pool),
      .stats = control::reply_of(page.fleet.traffic.of_pool(pool.name)),
      .refusals = control::refusal_replies(page.workload.of(pool.name), page.shows_client_data)};
  if (const auto listen = page.listen.find(pool.id); listen != page.listen.end()) {
    reply.listen = listen->second.all;
    reply.listen_tls = listen->second.with_tls;
  }
  for (const auto& report : page.reports) {
    for (const auto& one : report.pools) {
      if (one.id == pool.id) reply.clients += one.counters.clients;
    }
  }
  for (const control::PoolDifferences::Entry& one : page.server_differences.pools) {
    if (one.pool != pool.name) continue;
    reply.server_differences = one.lines;
    reply.not_compared = one.unknown;
  }
  describe_timeouts(page, pool, reply);
  reply.counts = control::reply_of(pool, control::policy_counts_of(page.reports, pool.id),
                                   page.recent.hit_rate_of(pool.name));
  for (const relay::PrefixPlan& rule : pool.prefixes) reply.prefixes.push_back(prefix_reply(rule));
  const cluster::Pool* agreed = page.map.find_pool(pool.name);
  if (const auto node = pool.placement.default_node()) {
    const ring::PlacementSpec& spec = pool.placement.spec();
    reply.sharding = {spec.sharded_prefixes,
                      agreed == nullptr || agreed->shards.empty()
                          ? spec.default_shard
                          : cluster::shown_shard_name(*agreed, spec.default_shard),
                      page.plan.backends[pool.nodes[*node]]->label};
  }
  if (pool.policies != cluster::KeyPolicies() || pool.rollout.epoch != 0)
    reply.policies = policies_reply(pool);
  reply.power_failure = agreed != nullptr
                            ? control::power_failure_cost(page.map, *agreed)
                            : control::power_failure_cost(pool.name, pool.protocol, {}, {}, {});
  if (agreed != nullptr) {
    reply.settings = settings_reply(agreed->spec, page.settings);
    if (page.rebalances.contains(agreed->serial)) {
      reply.replication = replication_reply(page, *agreed, pool.id);
    }
    // The number of copies is not a rule of a pool with shards.
    if (!agreed->shards.empty()) reply.settings.replicas.reset();
    page.shards.describe(*agreed, reply);
    reply.migration = control::running_migration(page.map, *agreed);
    reply.last_migration = control::last_migration(*agreed);
    reply.save = cluster::save_waits_for(page.map, *agreed).value_or("");
  }
  std::vector<const relay::BackendPlan*> backends;
  for (const auto& backend : page.plan.backends) {
    if (backend != nullptr && backend->pool == pool.id && !backend->is_placeholder()) {
      backends.push_back(backend.get());
    }
  }
  std::ranges::sort(backends, {}, &relay::BackendPlan::serial);
  for (const relay::BackendPlan* backend : backends) {
    reply.backends.push_back(backend_reply(page, *backend));
  }
  return reply;
}

std::vector<admin::CertificateReply> certificate_replies(const config::Settings& settings) {
  const auto now = common::calendar_now();
  std::vector<admin::CertificateReply> all;
  for (const config::TlsSettings& profile : settings.tls) {
    for (const config::Expiry& expiry : config::expiries_of(profile, now)) {
      all.push_back({.profile = expiry.profile,
                     .file = std::string(expiry.file),
                     .subject = expiry.subject,
                     .seconds_left = (expiry.not_after - now).count(),
                     .warning = expiry.is_near(now) ? expiry.line(now) : ""});
    }
  }
  return all;
}

/// Returns the backends and the owning proxy of each run of slots in a quorum pool.
std::vector<admin::SlotRunReply> slot_runs(const cluster::ClusterMap& map,
                                           const cluster::Pool& pool) {
  const auto names_of = [&](const cluster::SlotReplicas& replica_set) {
    std::vector<std::string> names;
    for (const auto& place : replica_set.all()) {
      if (place.backend == cluster::BackendSerial{}) continue;
      names.push_back(map.backends.at(place.backend).spec.name);
    }
    return names;
  };
  std::vector<admin::SlotRunReply> runs;
  for (const cluster::SlotRun& run : pool.slots) {
    const auto owner = map.sessions.find(run.owner);
    runs.push_back({.first = run.first,
                    .count = run.count,
                    .owner = owner != map.sessions.end() ? owner->second.name : "",
                    .backends = names_of(pool.replica_sets[run.replica_set])});
    if (run.phase == cluster::SlotPhase::kJoint) {
      runs.back().moves_to = names_of(pool.replica_sets[run.next]);
    }
  }
  return runs;
}

}  // namespace

std::string StatusPage::json() const {
  admin::StatusReply reply{
      .version = std::string(facts.version),
      .cluster = cluster_reply(*this),
      .incidents = incidents.list(shows_client_data),
      .pid = static_cast<uint64_t>(facts.process_id),
      .config_file = config_file,
      .workers = facts.workers,
      .uptime_seconds = (common::wall_now() - facts.started).count() / 1'000'000,
      .phase = phase,
      .memory = memory_reply(*this),
      .fleet = control::reply_of(fleet)};
  if (!settings.tls.empty()) reply.certificates = certificate_replies(settings);
  drills.describe(reply);
  for (const auto& pool : plan.pools) {
    if (pool != nullptr) reply.pools.push_back(pool_reply(*this, *pool));
  }
  return common::write_json(reply, 2) + "\n";
}

std::string ring_json(const cluster::ClusterMap& map) {
  admin::RingsReply reply{.index = map.index};
  for (const auto& [serial, pool] : map.pools) {
    const cluster::PoolView view = cluster::view_of(map, pool);
    admin::RingReply ring{.name = view.name,
                          .epoch = view.epoch,
                          .hash = std::string(ring::name_of(view.spec.hash)),
                          .distribution = std::string(ring::name_of(view.spec.distribution)),
                          .hash_tag = view.spec.hash_tag,
                          .points = view.spec.points};
    if (!view.spec.shards_all_keys())
      ring.sharding = {view.spec.sharded_prefixes, view.spec.default_shard};
    for (const auto& rule : pool.spec.prefixes) ring.prefixes.push_back(prefix_reply(rule));
    for (const cluster::BackendView& one : view.nodes) {
      const cluster::Backend& server = map.backends.at(one.server);
      ring.nodes.push_back({.name = one.node.name,
                            .weight = one.node.weight,
                            .zone = one.node.zone,
                            .on_ring = one.node.on_ring,
                            .state = std::string(to_string(one.state)),
                            .refuses = one.refuses,
                            .server = server.spec.name,
                            .address = server.spec.address});
      if (!pool.shards.empty())
        ring.nodes.back().shard = cluster::shown_shard_name(pool, one.node.name);
    }
    if (pool.spec.is_quorum()) {
      ring.replicas = pool.spec.replicas;
      ring.slots = slot_runs(map, pool);
    }
    reply.pools.push_back(std::move(ring));
  }
  return common::write_json(reply, 2) + "\n";
}

std::string cluster_line(const member::MemberStatus& member_status, bool known) {
  const std::string who = "cluster " + member_status.cluster + ": ";
  std::string at = fmt::format("applied {}", member_status.applied);
  if (member_status.term != 0) at = fmt::format("term {}, ", member_status.term) + at;
  if (member_status.behind) at += fmt::format(", lag {}", *member_status.behind);
  const std::string problem = member_status.problem ? " (" + member_status.problem->text + ")" : "";
  if (!known && !member_status.stopped.empty()) {
    return "[-]" + who + "this member has stopped (" + member_status.stopped +
           "); no pool is served";
  }
  if (!member_status.outdated.empty()) {
    return known
               ? "[!]" + who + member_status.outdated + "; serving with the last agreed map, " + at
               : "[-]" + who + member_status.outdated + "; no pool is served";
  }
  if (!known) return "[-]" + who + "no cluster map yet, no pool is served" + problem;
  if (!member_status.stopped.empty()) {
    return "[!]" + who + "this member has stopped (" + member_status.stopped +
           (member_status.has_leader ? "); running as an observer, "
                                     : "); serving with the last agreed map, ") +
           at;
  }
  if (member_status.role == member::Role::kRemoved) {
    return "[-]" + who + "this member was removed and receives no more changes: stop this proxy";
  }
  if (!member_status.has_leader) {
    return "[!]" + who +
           "majority lost, or this proxy is cut off; serving with the last agreed map, " + at +
           problem;
  }
  const std::string leader = member_status.leads ? "leads"
                             : member_status.role == member::Role::kObserver
                                 ? "subscribes to " + member_status.voter
                                 : "leader is " + member_status.leader;
  return fmt::format("[+]{}{} {}, {}, {}", who, common::json_name(member_status.role),
                     member_status.member, leader, at);
}

std::string slots_line(const std::string& pool, const cluster::RebalanceStatus& rebalance,
                       bool is_unready) {
  const cluster::SlotCounts& slots = rebalance.slots;
  std::string line =
      fmt::format("pool {}: {} of {} slots in place", pool, slots.in_place, cluster::kSlots);
  const auto add = [&line](uint32_t count, std::string_view what) {
    if (count > 0) line += fmt::format(", {} {}", count, what);
  };
  add(slots.moving, "move");
  add(slots.waiting, "wait to move");
  add(slots.held, "wait for a backend");
  add(slots.frozen, "have lost their majority");
  add(rebalance.unserved, "cannot be written now");
  return (is_unready ? "[-]" : rebalance.unserved > 0 || slots.left() > 0 ? "[!]" : "[+]") + line;
}

}  // namespace quorate::process
