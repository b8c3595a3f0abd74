#include "proxy/process/status/pages.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>

#include <nlohmann/json.hpp>
#include <nlohmann/json_fwd.hpp>

#include "consensus/cluster/shard_name.h"
#include "proxy/admin/replies.h"
#include "proxy/common/clock.h"
#include "proxy/config/expiry.h"
#include "proxy/config/policies.h"
#include "proxy/control/incidents/backend_tracker.h"
#include "proxy/control/metrics/cache_counts.h"
#include "proxy/control/metrics/metrics.h"
#include "proxy/control/metrics/value_counts.h"
#include "proxy/control/migration/migration_report.h"
#include "proxy/control/quorum/faulty_servers.h"
#include "proxy/drill/api/io/drill_agent.h"
#include "proxy/member/group_log.h"

namespace quorate::process {

namespace {

using Json = nlohmann::ordered_json;

// The settings of a pool that say how it meets a failure, for /api/v1/status. The plan of a drill
// needs them.

/// Returns about how long the health checks take to eject a dead backend, or 0 if they never do.
int64_t ms_to_eject(const StatusPage& page, const relay::PoolPlan& pool) {
  const cluster::Pool* agreed = page.map.find_pool(pool.name);
  if (pool.follows_servers || agreed == nullptr) return 0;
  if (page.settings.cluster.grouped()) {
    const auto& spec = agreed->spec.detection;
    return spec.count == 0 ? 0 : spec.deadline_ms + int64_t{spec.count} * spec.interval_ms;
  }
  const auto own = std::ranges::find(page.settings.pools, pool.name, &config::PoolSettings::name);
  if (own == page.settings.pools.end() || own->eject_after == 0) return 0;
  return (2 * own->probe_timeout + own->eject_after * own->probe_interval) /
         std::chrono::milliseconds(1);
}

/// Adds "timeouts" to the pool's `json`; also "reads" and "discovery", unless they are the default.
void describe_timeouts(const StatusPage& page, const relay::PoolPlan& pool,
                       nlohmann::ordered_json& json) {
  const auto or_null = [](int64_t ms) {
    return ms != 0 ? nlohmann::ordered_json(ms) : nlohmann::ordered_json();
  };
  const std::chrono::milliseconds unit(1);
  json["timeouts"] = {{"busy_ms", pool.limits.busy_timeout / unit},
                      {"request_ms", or_null(pool.limits.request_timeout / unit)},
                      {"eject_ms", or_null(ms_to_eject(page, pool))}};
  if (pool.reads_from_replicas) json["reads"] = pool.read_zone.empty() ? "replica" : "nearest";
  if (pool.reads_early) json["reads"] = "early";
  if (!pool.follows_servers) return;
  nlohmann::ordered_json primaries = nlohmann::ordered_json::array();
  for (const cluster::BackendId id : pool.nodes) {
    const auto& backend = page.plan.backends[id];
    const bool has_keys = std::ranges::find(pool.without_slots, id) == pool.without_slots.end();
    if (has_keys && backend != nullptr && !backend->is_placeholder())
      primaries.push_back(backend->label);
  }
  json["discovery"] = {{"kind", pool.by_slot ? "cluster" : "sentinel"},
                       {"primaries", std::move(primaries)}};
}

std::string text_of(const Json& json) {
  return json.dump(2, ' ', false, Json::error_handler_t::replace) + "\n";
}

Json memory_json(const StatusPage& page) {
  Json clients = Json::array();
  for (const relay::WorkerReport::Client& client : relay::largest_clients(page.reports)) {
    if (client.pool >= page.plan.pools.size() || page.plan.pools[client.pool] == nullptr) continue;
    Json json = {{"pool", page.plan.pools[client.pool]->name},
                 {"id", client.id},
                 {"bytes", client.client_memory.total()}};
    if (page.shows_client_data) {
      json.update({{"address", client.address}, {"name", client.name}, {"user", client.user}});
    }
    for (const session::ClientMemoryKind& kind : session::kClientMemoryKinds) {
      json["by_kind"][kind.name] = client.client_memory.*kind.bytes;
    }
    clients.push_back(std::move(json));
  }
  const relay::MemoryBudget& budget = page.facts.memory;
  return {{"max_bytes", budget.limit.load()},
          {"resident_bytes", budget.resident.load()},
          {"reserved_bytes", budget.reserved.load()},
          {"largest_clients", std::move(clients)}};
}

Json group_json(const StatusPage& page) {
  const member::MemberStatus& member_status = page.member_status;
  Json group;
  group["role"] = member_status.role;
  if (member_status.role != "alone") {
    group["name"] = member_status.cluster;
    group["member"] = member_status.member;
    group["id"] = member_status.id;
    group["leader"] = member_status.leader;
    if (!member_status.voter.empty()) group["voter"] = member_status.voter;
    if (!member_status.problem.empty()) group["problem"] = member_status.problem;
    group["has_leader"] = member_status.has_leader;
    if (!member_status.stopped.empty()) group["stopped"] = member_status.stopped;
    if (!member_status.outdated.empty()) group["outdated"] = member_status.outdated;
  }
  group["is_leader"] = member_status.leads;
  group["term"] = member_status.term != 0 ? Json(member_status.term) : Json();
  group["generation"] = page.map.generation;
  group["applied"] = member_status.applied;
  group["behind"] = member_status.behind ? Json(*member_status.behind) : Json();
  group["epoch"] = page.map.epoch;
  // A proxy without a map, or with an old map, does not know the cluster version.
  group["cluster_version"] =
      page.map.cluster && member_status.outdated.empty() ? Json(page.map.cluster_version) : Json();
  group["known_cluster_version"] = member_status.known_cluster_version;
  if (!member_status.version_waits_for.empty())
    group["version_waits_for"] = member_status.version_waits_for;
  if (!page.differences.empty()) group["differences"] = page.differences;
  return group;
}

Json backend_json(const StatusPage& page, const relay::BackendPlan& plan) {
  Json json;
  const auto agreed = page.map.backends.find(plan.serial);
  json["address"] = agreed != page.map.backends.end() ? agreed->second.spec.address : plan.label;
  json["name"] = plan.name;
  const bool serves = plan.state == cluster::BackendState::kUp;
  json["state"] = !serves                            ? to_string(plan.state)
                  : !page.health.was_probed(plan.id) ? "unknown"
                  : page.health.answers(plan.id)     ? "up"
                                                     : "failing";
  page.incidents.describe(plan.id, json);
  if (agreed != page.map.backends.end()) {
    const cluster::Backend& backend = agreed->second;
    json["weight"] = backend.spec.weight;
    if (!backend.spec.zone.empty()) json["zone"] = backend.spec.zone;
    if (backend.spec.spare) json["spare"] = true;
    if (control::is_drained(page.map, backend)) json["drained"] = true;
    if (control::is_off_ring(page.map, backend)) json["off_ring"] = true;
    if (backend.by_operator) json["by_operator"] = true;
    if (const auto motion = page.motions.find(backend.pool); motion != page.motions.end()) {
      json["admitted"] = static_cast<bool>(backend.incarnation);
      if (const auto slots = motion->second.backends.find(plan.serial);
          slots != motion->second.backends.end()) {
        json["slots"] = {{"held", slots->second.held},
                         {"arriving", slots->second.arriving},
                         {"wanted", slots->second.wanted}};
      }
      std::string client_data;
      if (backend.is_faulty()) {
        const cluster::FaultEvidence& evidence = backend.evidence;
        json["evidence"] = {{"what", evidence.what},
                            {"seen_by", evidence.seen_by},
                            {"time_ms", evidence.unix_seconds * 1000}};
        json["damage"] = json["reason"] = control::evidence_text(evidence);
        if (page.shows_client_data) json["evidence"]["key"] = evidence.key;
        client_data = control::damaged_key_text(evidence.key);
      } else if (const auto* damage = relay::find_damage(page.reports, plan.serial)) {
        json["damage"] = control::damage_text(*damage);
        client_data = control::damaged_key_text(damage->key);
      }
      if (const base::Problem failure = page.copies.failure_at(plan.serial); !failure.empty()) {
        json["copy_failure"] = failure.text;
        client_data = failure.client_data;
      }
      add_client_data(json, client_data, page.shows_client_data);
      const auto refusal = page.refusals.find(plan.serial);
      if (refusal != page.refusals.end() && !refusal->second.empty()) {
        json["refusal"] = refusal->second;
      }
    }
    page.shards.describe(backend, json);
    if (!backend.run_id.empty()) json["run_id"] = backend.run_id;
    const auto place = page.map.backends.find(backend.stands_in_for);
    if (place != page.map.backends.end()) json["stands_in_for"] = place->second.spec.name;
  }
  uint64_t connections = 0;
  uint64_t requests = 0;
  for (const auto& report : page.reports) {
    for (const auto& one : report.backends) {
      if (one.id != plan.id) continue;
      connections += one.counters.connected;
      requests += one.counters.requests;
      const bool is_current = one.counters.connected > 0 || !json.contains("version");
      if (is_current && !one.server_version.empty()) json["version"] = one.server_version;
      if (!one.last_refusal.empty()) json["last_refusal"] = one.last_refusal;
    }
  }
  json["connections"] = connections;
  json["requests"] = requests;
  json["stats"] = control::json_of(
      page.fleet.traffic.of_backend(page.plan.pools[plan.pool]->name, plan.name, plan.label));
  return json;
}

/// Returns the agreed state of a quorum pool, and this proxy's counters for the pool.
Json replication_json(const StatusPage& page, const cluster::Pool& pool, cluster::PoolId id) {
  const cluster::RebalanceStatus& motion = page.motions.at(pool.serial);
  Json json;
  json["consistency"] = to_string(pool.spec.consistency);
  json["replicas"] = pool.spec.replicas;
  json["warnings"] = page.copies.warnings(page.map, pool);
  json["slots"] = admin::json_of(admin::SlotCountsReply{.total = cluster::kSlots,
                                                        .in_place = motion.slots.in_place,
                                                        .moving = motion.slots.moving,
                                                        .waiting = motion.slots.waiting,
                                                        .held = motion.slots.held,
                                                        .frozen = motion.slots.frozen,
                                                        .unserved = motion.unserved});
  uint32_t owned = 0;
  uint32_t unowned = 0;
  quorum::SweepProgress sweep;
  quorum::Counters sum;
  for (const auto& report : page.reports) {
    for (const auto& one : report.pools) {
      if (one.id != id) continue;
      owned += one.owned_slots;
      unowned += one.alarms.unowned_slots;
      sweep.slots += one.sweep.slots;
      sweep.slots_in_sync += one.sweep.slots_in_sync;
      sweep.slots_joint += one.sweep.slots_joint;
      sweep.slots_moved += one.sweep.slots_moved;
      sweep.is_under_way = sweep.is_under_way || one.sweep.is_under_way;
      for (const auto& metric : control::kQuorumCounters) {
        sum.*metric.counter += one.replication.*metric.counter;
      }
    }
  }
  json["owned_slots"] = owned;
  json["unowned_slots"] = unowned;
  json["sweep"] = {{"slots", sweep.slots},
                   {"in_sync", sweep.slots_in_sync},
                   {"moving", sweep.slots_joint},
                   {"copied", sweep.slots_moved},
                   {"under_way", sweep.is_under_way}};
  json["counts"] = Json::object();
  for (const auto& metric : control::kQuorumCounters) {
    json["counts"][metric.name] = sum.*metric.counter;
  }
  return json;
}

admin::PrefixReply prefix_reply(const cluster::PrefixRule& rule) {
  if (!rule.pool.empty()) return {.prefix = rule.prefix, .pool = rule.pool};
  return {.prefix = rule.prefix, .consistency = std::string(to_string(rule.consistency))};
}

admin::PoliciesReply policies_reply(const relay::PoolPlan& pool) {
  constexpr std::array kStates = {"adopting", "fencing", "complete", "rewritten"};
  admin::PoliciesReply reply{.rollout_epoch = pool.rollout.epoch,
                             .rollout_state = kStates.at(static_cast<size_t>(pool.rollout.state)),
                             .codec_epoch = pool.rollout.codec_epoch,
                             .lease_prefixes = pool.policies.lease_prefixes,
                             .near_cache_prefixes = pool.policies.near_cache_prefixes};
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
Json settings_json(const cluster::PoolSpec& spec, const config::Settings& settings) {
  Json json = {{"consistency", to_string(spec.consistency)},
               {"replicas", spec.replicas},
               {"on_eject", to_string(spec.on_eject)},
               {"min_up", spec.min_up}};
  const auto own = std::ranges::find(settings.pools, spec.name, &config::PoolSettings::name);
  if (!settings.cluster.grouped() && own != settings.pools.end()) {
    json["probe_interval_ms"] = own->probe_interval / std::chrono::milliseconds(1);
    json["probe_timeout_ms"] = own->probe_timeout / std::chrono::milliseconds(1);
    json["probe_failures"] = own->eject_after;
    json["readmit_after"] = own->readmit_after;
    return json;
  }
  json["probe_interval_ms"] = spec.detection.interval_ms;
  json["probe_timeout_ms"] = spec.detection.deadline_ms;
  json["probe_failures"] = spec.detection.count;
  json["readmit_after"] = spec.detection.readmit_count;
  return json;
}

bool are_slots_in_place(const StatusPage& page, const relay::PoolPlan& pool) {
  const cluster::Pool* agreed = page.map.find_pool(pool.name);
  const auto motion = agreed != nullptr ? page.motions.find(agreed->serial) : page.motions.end();
  return motion == page.motions.end() || motion->second.slots.left() == 0;
}

Json pool_json(const StatusPage& page, const relay::PoolPlan& pool) {
  Json json;
  json["name"] = pool.name;
  json["protocol"] = pool.protocol == cluster::Protocol::kRedis ? "redis" : "memcached";
  json["epoch"] = pool.epoch;
  json["healthy"] = page.incidents.is_healthy(pool) && are_slots_in_place(page, pool);
  if (const auto listen = page.listen.find(pool.id); listen != page.listen.end()) {
    json["listen"] = listen->second.all;
    if (!listen->second.with_tls.empty()) json["listen_tls"] = listen->second.with_tls;
  }
  uint64_t clients = 0;
  for (const auto& report : page.reports) {
    for (const auto& one : report.pools) {
      if (one.id == pool.id) clients += one.counters.clients;
    }
  }
  json["clients"] = clients;
  describe_timeouts(page, pool, json);
  json["stats"] = control::json_of(page.fleet.traffic.of_pool(pool.name));
  if (pool.has_codec())
    json["values"] = control::json_of(control::value_counts_of(page.reports, pool.id));
  control::add_cache_counts(pool, control::cache_counts_of(page.reports, pool.id),
                            page.recent.hit_rate_of(pool.name), json);
  for (const relay::PrefixPlan& rule : pool.prefixes) {
    json["prefixes"].push_back(admin::json_of(prefix_reply(rule)));
  }
  if (pool.policies != cluster::KeyPolicies() || pool.rollout.epoch != 0)
    json["policies"] = admin::json_of(policies_reply(pool));
  if (const cluster::Pool* agreed = page.map.find_pool(pool.name); agreed != nullptr) {
    json["settings"] = settings_json(agreed->spec, page.settings);
    if (page.motions.contains(agreed->serial)) {
      json["replication"] = replication_json(page, *agreed, pool.id);
    }
    // The number of copies is not a rule of a pool with shards.
    if (!agreed->shards.empty()) json["settings"].erase("replicas");
    page.shards.describe(*agreed, json);
    if (auto running = control::running_migration(page.map, *agreed))
      json["migration"] = admin::json_of(std::move(*running));
    if (auto ended = control::last_migration(*agreed))
      json["last_migration"] = admin::json_of(std::move(*ended));
  }
  std::vector<const relay::BackendPlan*> backends;
  for (const auto& backend : page.plan.backends) {
    if (backend != nullptr && backend->pool == pool.id && !backend->is_placeholder()) {
      backends.push_back(backend.get());
    }
  }
  std::ranges::sort(backends, {}, &relay::BackendPlan::serial);
  json["backends"] = Json::array();
  for (const relay::BackendPlan* backend : backends) {
    json["backends"].push_back(backend_json(page, *backend));
  }
  return json;
}

Json certificates_json(const config::Settings& settings) {
  const auto now = common::calendar_now();
  Json all = Json::array();
  for (const config::TlsSettings& profile : settings.tls) {
    for (const config::Expiry& expiry : config::expiries_of(profile, now)) {
      Json one = {{"profile", expiry.profile},
                  {"file", expiry.file},
                  {"subject", expiry.subject},
                  {"seconds_left", (expiry.not_after - now).count()}};
      if (expiry.is_near(now)) one["warning"] = expiry.line(now);
      all.push_back(std::move(one));
    }
  }
  return all;
}

}  // namespace

std::string StatusPage::json() const {
  Json body;
  body["incidents"] = incidents.json(shows_client_data);
  body["version"] = facts.version;
  body["pid"] = facts.process_id;
  body["config_file"] = config_file;
  body["workers"] = facts.workers;
  body["uptime_seconds"] = (common::wall_now() - facts.started).count() / 1'000'000;
  body["phase"] = phase;
  body["memory"] = memory_json(*this);
  body["cluster"] = group_json(*this);
  body["fleet"] = control::json_of(fleet);
  if (!settings.tls.empty()) body["certificates"] = certificates_json(settings);
  drills.describe(body);
  body["pools"] = Json::array();
  for (const auto& pool : plan.pools) {
    if (pool != nullptr) body["pools"].push_back(pool_json(*this, *pool));
  }
  return text_of(body);
}

namespace {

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
      if (!pool.shards.empty()) ring.nodes.back().shard = cluster::shown_shard_name(one.node.name);
    }
    if (pool.spec.is_quorum()) {
      ring.replicas = pool.spec.replicas;
      ring.slots = slot_runs(map, pool);
    }
    reply.pools.push_back(std::move(ring));
  }
  return text_of(admin::json_of(std::move(reply)));
}

std::string cluster_line(const member::MemberStatus& member_status, bool known) {
  const std::string who = "cluster " + member_status.cluster + ": ";
  std::string at = fmt::format("applied {}", member_status.applied);
  if (member_status.term != 0) at = fmt::format("term {}, ", member_status.term) + at;
  if (member_status.behind) at += fmt::format(", lag {}", *member_status.behind);
  const std::string problem =
      member_status.problem.empty() ? "" : " (" + member_status.problem + ")";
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
  if (member_status.role == "removed") {
    return "[-]" + who + "this member was removed and receives no more changes: stop this proxy";
  }
  if (!member_status.has_leader) {
    return "[!]" + who +
           "majority lost, or this proxy is cut off; serving with the last agreed map, " + at +
           problem;
  }
  const std::string leader = member_status.leads ? "leads"
                             : member_status.role == "observer"
                                 ? "subscribes to " + member_status.voter
                                 : "leader is " + member_status.leader;
  return "[+]" + who + member_status.role + " " + member_status.member + ", " + leader + ", " + at;
}

std::string slots_line(const std::string& pool, const cluster::RebalanceStatus& motion,
                       bool is_unready) {
  const cluster::SlotCounts& slots = motion.slots;
  std::string line =
      fmt::format("pool {}: {} of {} slots in place", pool, slots.in_place, cluster::kSlots);
  const auto add = [&line](uint32_t count, std::string_view what) {
    if (count > 0) line += fmt::format(", {} {}", count, what);
  };
  add(slots.moving, "move");
  add(slots.waiting, "wait to move");
  add(slots.held, "wait for a backend");
  add(slots.frozen, "have lost their majority");
  add(motion.unserved, "cannot be written now");
  return (is_unready ? "[-]" : motion.unserved > 0 || slots.left() > 0 ? "[!]" : "[+]") + line;
}

}  // namespace quorate::process
