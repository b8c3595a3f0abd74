#include "proxy/control/incidents/pool_assessment.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "consensus/base/error.h"
#include "consensus/base/format.h"
#include "consensus/base/random.h"
#include "consensus/cluster/changes/shard_recovery.h"
#include "consensus/cluster/shard_name.h"
#include "proxy/control/phrases.h"

namespace quorate::control {

namespace {

/// Commands wait while a shard fails over, or drops a replica. A longer wait is an outage.
constexpr uint64_t kFailoverMs = 5000;
/// The result of an older health check is told with its age.
constexpr uint64_t kOldCheckMs = 3000;

const char* advice_on_write_error(std::string_view code, cluster::Protocol protocol) {
  if (code == "OOM") {
    return protocol == cluster::Protocol::kRedis
               ? "raise the server's maxmemory, or delete keys"
               : "give the server more memory (-m), or let it evict (no -M)";
  }
  if (code == "READONLY") return "make the server a primary, or use its primary's address";
  if (code == "MISCONF") return "repair the server's disk, so that it can save again";
  if (code == "NOREPLICAS") return "bring the server's replicas back, which it needs for writes";
  if (code == "LOADING") return "wait until the server has loaded its data";
  if (code == "BUSY") return "end the script that keeps the server busy, or restart the server";
  if (code == "NOPERM" || code == "NOAUTH") return "give the pool's user its rights at the server";
  return "look for the cause in the server's log";
}

/// Returns a share for each of `pool.nodes`. Samples the ring only if `sampled` is of another one.
const std::vector<double>& sampled_shares(const relay::PoolPlan& pool, SampledRing& sampled) {
  constexpr uint32_t kSamples = 10'000;
  if (sampled.epoch == pool.epoch && sampled.shares.size() == pool.nodes.size())
    return sampled.shares;
  sampled = {pool.epoch, std::vector<double>(pool.nodes.size())};
  base::Random random(1);
  for (uint32_t i = 0; i < kSamples; ++i)
    sampled.shares.at(pool.placement.owner(pool.placement.spec().sample_key(i), random)) +=
        1.0 / kSamples;
  return sampled.shares;
}

}  // namespace

PoolAssessment::PoolAssessment(const Situation& situation, const relay::PoolPlan& pool,
                               KeyShares& shares, std::vector<Finding>& findings)
    : situation_(situation), pool_(pool), shares_(shares), findings_(findings) {
  for (const auto& backend : situation.plan.backends) {
    if (backend == nullptr || backend->pool != pool.id) continue;
    const BackendCondition* condition = situation.backends.find(backend->id);
    if (condition == nullptr) continue;
    backends_[backend->id] = condition;
    ids_[backend->serial] = backend->id;
  }
}

void PoolAssessment::run() {
  if (!is_served()) return;
  if (pool_.replica_table != nullptr) {
    if (pool_.lacks_mac_key()) return refuse_for_mac_key();
    const cluster::Pool& agreed = *situation_.map.find_pool(pool_.name);
    assess_slots(agreed);
    if (!assess_faulty_servers(agreed)) assess_damage();
    assess_gc();
  } else {
    assess_members();
  }
  assess_write_errors();
  assess_release();
  assess_setup();
  assess_marks();
  assess_other_backends();
  assess_failed_commands();
  assess_unchecked_backends();
}

/// Returns false if this proxy knows no server of the pool.
bool PoolAssessment::is_served() {
  if (const auto dns = situation_.dns_problems.find(pool_.name);
      dns != situation_.dns_problems.end()) {
    const bool serves = !backends_.empty();
    Incident& incident =
        report(IncidentKind::kDiscovery, serves ? Severity::kDegraded : Severity::kDown,
               serves ? "keeps its backends, and does not follow DNS" : refusal_text(kAllKeysText));
    incident.why = dns->second;
    incident.advice = "repair the DNS records; to test them";
    incident.command = "quorate check --online " + situation_.config_file;
    return serves;
  }
  const auto problem = situation_.pool_problems.find(pool_.name);
  if (problem == situation_.pool_problems.end()) return true;
  const bool has_servers = !backends_.empty();
  Finding& finding =
      add(pool_.follows_servers ? IncidentKind::kDiscovery : IncidentKind::kNotServed,
          has_servers ? Severity::kDegraded : Severity::kDown,
          has_servers ? "would not notice a failover" : refusal_text(kAllKeysText));
  Incident& incident = finding.incident;
  incident.why = problem->second;
  if (pool_.follows_servers) {
    finding.certainty = Certainty::kSeen;
    incident.advice = "start a seed of the pool, or correct the seeds; to test them";
    incident.command = "quorate check --online " + situation_.config_file;
  } else if (situation_.refused_pools.contains(pool_.name)) {
    finding.certainty = Certainty::kAgreed;
    incident.advice = "remove the cause, or correct " + situation_.config_file +
                      "; if these keys are not needed, add --allow-hidden-keys to this command";
    incident.command = "quorate reload" + situation_.admin_option;
  } else if (situation_.cluster.has_leader) {
    incident.advice = "give the pool to a voter's file, and upgrade old members; to see them";
    incident.command = "quorate member list" + situation_.admin_option;
  } else {
    incident.advice = "connect this proxy to the leader of its cluster";
  }
  return has_servers;
}

// ---- Pools in which a key has one server that serves it.

bool PoolAssessment::is_unusable(cluster::BackendId id) const {
  const auto backend = backends_.find(id);
  return backend == backends_.end() || backend->second->is_unusable() ||
         situation_.workers.connection_problem(id);
}

/// Returns true if the backend is unusable, and the cluster does not go on without it.
bool PoolAssessment::is_overdue(cluster::BackendId id) const {
  if (!is_unusable(id)) return false;
  const BackendCondition& backend = *backends_.at(id);
  return !situation_.cluster.has_leader || !backend.is_unusable() ||
         fails_only_here(situation_, backend) ||
         elapsed_ms(backend.unusable_since_ms, situation_.now_ms) > kFailoverMs;
}

/// Returns true if the shard has a replica that is in sync and answers.
bool PoolAssessment::can_fail_over(size_t node) const {
  const auto is_able = [this](cluster::BackendId id) { return !is_unusable(id); };
  return pool_.shards[node].has_failover_target &&
         std::ranges::any_of(pool_.replicas[node], is_able);
}

/// Returns the backends that keep a node of the ring from serving; none if it serves.
PoolAssessment::Ids PoolAssessment::blockers_of(size_t node) const {
  const cluster::BackendId server = pool_.nodes[node];
  const bool has_keys = pool_.holders.contains(server) || !backends_.contains(server);
  if (!has_keys || std::ranges::contains(pool_.without_slots, server)) return {};
  if (!pool_.has_shard_replicas()) return is_unusable(server) ? Ids{server} : Ids{};
  const relay::ShardPlan& shard = pool_.shards[node];
  Ids blockers;
  if (!is_unusable(server)) {
    for (const cluster::BackendId replica : shard.awaited) {
      if (pool_.may_hold_replies() && is_overdue(replica)) blockers.insert(replica);
    }
    return blockers;
  }
  if (can_fail_over(node) && !is_overdue(server)) return {};
  blockers.insert(server);
  for (const cluster::BackendId replica : shard.replicas) {
    if (is_unusable(replica)) blockers.insert(replica);
  }
  const bool has_restarted = backends_.contains(server) && backends_.at(server)->has_new_run_id;
  for (const auto& [id, backend] : backends_) {
    // The reason for which no server becomes the primary may lie at any server of the shard.
    const cluster::BackendSpec& spec = situation_.map.backends.at(backend->serial).spec;
    const bool may_block =
        !backend->refusal.empty() || (has_restarted && backend->reach == Reachability::kFails);
    if (may_block && shard_name_of(spec) == shard.name) blockers.insert(id);
  }
  return blockers;
}

std::string PoolAssessment::keys_text(const std::set<size_t>& nodes) {
  Ids servers;
  for (const size_t node : nodes) servers.insert(pool_.nodes[node]);
  if (std::ranges::includes(servers, pool_.holders)) return kAllKeysText;
  const std::vector<double>& shares = sampled_shares(pool_, shares_[pool_.id]);
  double share = 0;
  for (const size_t node : nodes) share += shares[node];
  const std::optional<uint32_t> default_node = pool_.placement.default_node();
  if (!default_node) return share_text(share);
  return share_text(share) + " under sharded_prefixes" +
         (nodes.contains(*default_node) ? ", and all other keys" : "");
}

void PoolAssessment::assess_members() {
  std::set<size_t> refusing;
  Ids blockers;
  bool lacks_primary = false;
  for (size_t node = 0; node < pool_.nodes.size(); ++node) {
    Ids ids = blockers_of(node);
    if (ids.empty()) continue;
    refusing.insert(node);
    lacks_primary = lacks_primary || ids.contains(pool_.nodes[node]);
    blockers.merge(ids);
  }
  if (!refusing.empty()) {
    const bool has_placeholder =
        std::erase_if(blockers, [this](auto id) { return !backends_.contains(id); }) != 0;
    for (const auto& [id, backend] : backends_) {
      if (has_placeholder && !pool_.by_slot && !backend->in_use) blockers.insert(id);
    }
    const std::string keys = keys_text(refusing);
    Incident& incident =
        report(IncidentKind::kUnavailable, Severity::kDown,
               lacks_primary ? refusal_text(keys) : "cannot confirm writes of " + keys, blockers);
    if (blockers.empty()) {
      incident.why = pool_.by_slot ? "no node of the Redis Cluster serves their slots"
                                   : "no backend is on the ring";
      incident.advice = "give these keys a server; to see the ring";
      incident.command = "quorate ring show" + situation_.pool_options(pool_.name);
    } else if (std::ranges::all_of(blockers, [this](auto id) {
                 return fails_only_here(situation_, *backends_.at(id));
               })) {
      incident.why += "; other proxies do not see this failure";
    } else if (pool_.has_shard_replicas()) {
      incident.why += lacks_primary ? "; no replica has been promoted"
                                    : "; replies wait for a replica that is not dropped";
      advise_of_shard(refusing, lacks_primary, incident);
      // The other servers of these shards wait for the same remedy.
      std::set<std::string_view> names;
      for (const size_t node : refusing) names.insert(pool_.shards[node].name);
      explained_.merge(missing_copies_of(names));
    }
  }
  // Only a leader could tell this proxy that the shard has changed.
  if (refusing.empty() && !situation_.cluster.has_leader &&
      situation_.unacked_pools.contains(pool_.id)) {
    Incident& incident =
        report(IncidentKind::kUnavailable, Severity::kDown, "cannot confirm writes");
    incident.why = "replies wait in vain for their replicas, and this proxy's map may be old";
    incident.advice = kRestoreLeader;
  }
  assess_min_copies(refusing);
  if (pool_.has_shard_replicas()) assess_shard_copies(refusing);
}

void PoolAssessment::advise_of_shard(const std::set<size_t>& refusing, bool lacks_primary,
                                     Incident& incident) const {
  const cluster::Pool& agreed = *situation_.map.find_pool(pool_.name);
  const auto is_recoverable = [&](const cluster::Shard& shard) {
    return cluster::can_recover(situation_.map, agreed, shard);
  };
  if (situation_.cluster.has_leader && std::ranges::any_of(agreed.shards, is_recoverable)) {
    incident.advice =
        "start the servers that are down, because they may have the newest data; or give them up, "
        "and go on with the newest data that the others have";
    incident.command = base::text_of(base::ErrorKind::kNeedsRecovery,
                                     {"-p " + pool_.name + " --dry-run" + situation_.admin_option});
    return;
  }
  if (!base::tells_of(incident.command, base::ErrorKind::kNeedsReplacement)) return;
  if (!situation_.cluster.has_leader) {
    incident.advice =
        "start the server again, or restore a majority of the voters, which a failover needs";
    incident.command.clear();
  } else if (lacks_primary &&
             std::ranges::any_of(refusing, [this](size_t one) { return can_fail_over(one); })) {
    incident.advice =
        "start the server again, or end the voters' incidents, which delay the failover";
    incident.command.clear();
  } else if (lacks_primary) {
    incident.advice =
        "start a server of the shard again; or give up the primary's data, and go on with the keys "
        "that a replica has, if any";
    incident.command += " --force";
  }
}

PoolAssessment::Ids PoolAssessment::missing_copies_of(
    const std::set<std::string_view>& shards) const {
  Ids ids;
  for (const auto& [id, backend] : backends_) {
    if (backend->assignment == Assignment::kIdle || (backend->in_use && !is_unusable(id))) continue;
    const cluster::BackendSpec& spec = situation_.map.backends.at(backend->serial).spec;
    if (shards.contains(shard_name_of(spec))) ids.insert(id);
  }
  return ids;
}

void PoolAssessment::assess_min_copies(std::set<size_t>& refusing) {
  const cluster::Pool* agreed = situation_.map.find_pool(pool_.name);
  std::set<size_t> nodes;
  std::set<std::string_view> names;
  const cluster::Shard* worst = nullptr;
  bool is_covered = false;
  for (size_t node = 0; agreed != nullptr && node < pool_.shards.size(); ++node) {
    const cluster::Shard* shard = agreed->find_shard(pool_.shards[node].name);
    if (shard == nullptr || !shard->lacks_copies() || pool_.is_off_ring(pool_.nodes[node]))
      continue;
    if (refusing.contains(node)) {
      is_covered = true;
      continue;
    }
    nodes.insert(node);
    names.insert(shard->name);
    if (worst == nullptr || shard->copies_in_sync() < worst->copies_in_sync()) worst = shard;
  }
  if (worst == nullptr) {
    if (is_covered) add(IncidentKind::kMinCopies, Severity::kDown, {}).is_covered = true;
    return;
  }
  refusing.insert(nodes.begin(), nodes.end());
  const Ids ids = missing_copies_of(names);
  Finding& finding =
      add(IncidentKind::kMinCopies, Severity::kDown, "refuses writes of " + keys_text(nodes), ids);
  finding.certainty = Certainty::kPassing;  // each failover leaves one copy for a moment
  Incident& incident = finding.incident;
  incident.hits_all_proxies = situation_.cluster.has_leader;
  incident.why =
      fmt::format("shard {} has {} of the {} copies that min_copies demands{}{}",
                  cluster::shown_shard_name(*agreed, worst->name), worst->copies_in_sync(),
                  worst->min_copies, ids.empty() ? "" : "; ", incident.why);
  incident.details.push_back(
      fmt::format("to accept writes that the loss of fewer servers can lose: quorate pool set "
                  "--min-copies {}{}",
                  worst->copies_in_sync(), situation_.pool_options(pool_.name)));
  if (!ids.empty()) return;
  incident.advice = "make a drained server ready, or add a replica";
  incident.command = "quorate backend add NEW-ADDRESS --shard " +
                     situation_.map.backends.at(worst->primary.backend).spec.address +
                     situation_.pool_options(pool_.name);
}

void PoolAssessment::assess_shard_copies(const std::set<size_t>& refusing) {
  std::set<std::string_view> lacking;
  size_t last = 0;
  for (size_t node = 0; node < pool_.shards.size(); ++node) {
    const auto is_able = [this](cluster::BackendId id) { return !is_unusable(id); };
    const auto copies = std::ranges::count_if(pool_.replicas[node], is_able) +
                        (is_able(pool_.shards[node].primary) ? 1 : 0);
    const bool has_keys = !pool_.migration.state || pool_.holders.contains(pool_.nodes[node]);
    if (copies >= 2 || refusing.contains(node) || !has_keys) continue;
    lacking.insert(pool_.shards[node].name);
    last = node;
  }
  if (lacking.empty()) {
    if (refusing.empty()) return;
    add(IncidentKind::kOneCopy, Severity::kDegraded, {}).is_covered = true;
    return;
  }
  const Ids ids = missing_copies_of(lacking);
  const cluster::Pool* agreed = situation_.map.find_pool(pool_.name);
  Incident& incident =
      report(IncidentKind::kOneCopy, Severity::kDegraded,
             "has only one copy of " +
                 (lacking.size() == 1 && agreed != nullptr
                      ? "shard " + cluster::shown_shard_name(*agreed, pool_.shards[last].name)
                      : fmt::format("{} of {} shards", lacking.size(), pool_.shards.size())),
             ids);
  if (!ids.empty()) return;
  incident.why = "no second server is in service";
  incident.advice = "make a drained server ready, or add a replica";
  incident.command = "quorate backend add NEW-ADDRESS --shard " +
                     backends_.at(pool_.shards[last].primary)->address +
                     situation_.pool_options(pool_.name);
}

// ---- All pools.

void PoolAssessment::assess_write_errors() {
  Causes causes;
  Ids refusers;
  std::string_view code;
  uint64_t first_ms = situation_.now_ms;
  uint64_t last_ms = 0;
  for (const auto& [id, backend] : backends_) {
    const WriteRefusal* refusal = situation_.workers.write_refusal(id);
    if (refusal == nullptr || !backend->in_use) continue;
    causes.push_back({backend, refusal->text()});
    if (refusal->hits_all_writes) refusers.insert(id);
    if (code.empty()) code = refusal->code;
    first_ms = std::min(first_ms, refusal->first_ms);
    last_ms = std::max(last_ms, refusal->last_ms);
  }
  if (causes.empty()) return;
  std::string keys;
  if (pool_.replica_table != nullptr) {
    const cluster::Pool& agreed = *situation_.map.find_pool(pool_.name);
    uint32_t slots = 0;
    for (const cluster::SlotRun& run : agreed.slots) {
      const cluster::SlotReplicas& replica_set = agreed.replica_sets[run.replica_set];
      const auto writers = std::ranges::count_if(replica_set.all(), [&](const auto& place) {
        const auto id = ids_.find(place.backend);
        return id != ids_.end() && !is_unusable(id->second) && !refusers.contains(id->second);
      });
      if (writers <= replica_set.count / 2) slots += run.count;
    }
    if (slots != 0) keys = slots_text(slots);
  } else {
    std::set<size_t> nodes;
    for (size_t node = 0; node < pool_.nodes.size(); ++node) {
      const cluster::BackendId server = pool_.nodes[node];
      if (refusers.contains(server) && pool_.holders.contains(server)) nodes.insert(node);
    }
    if (!nodes.empty()) keys = keys_text(nodes);
  }
  Finding& finding =
      add(IncidentKind::kWritesRefused, keys.empty() ? Severity::kDegraded : Severity::kDown,
          !keys.empty()      ? "refuses writes of " + keys
          : refusers.empty() ? "has servers that refuse requests"
                             : "has copies that miss writes",
          causes);
  finding.last_sign_ms = last_ms;
  Incident& incident = finding.incident;
  incident.since_ms = first_ms;
  incident.hits_all_proxies = true;
  const cluster::Pool* released = situation_.map.find_pool(pool_.name);
  incident.advice = code == "READONLY" && released != nullptr && released->is_released()
                        ? "the released servers have another primary: give this proxy a file with "
                          "`discovery`, and run quorate upgrade"
                        : advice_on_write_error(code, pool_.protocol);
  incident.command.clear();
}

void PoolAssessment::assess_release() {
  const cluster::Pool* agreed = situation_.map.find_pool(pool_.name);
  if (agreed == nullptr || agreed->release != cluster::ReleaseStage::kReleasing) return;
  Finding& finding = add(IncidentKind::kServerSetup, Severity::kDegraded,
                         "does not fail over, and may have no replica");
  finding.certainty = Certainty::kPassing;
  finding.incident.why = "its release is not finished";
  finding.incident.advice = "finish the release";
  finding.incident.command = "quorate pool release" + situation_.pool_options(pool_.name);
}

void PoolAssessment::assess_setup() {
  if (!pool_.has_shard_replicas()) return;
  Causes causes;
  bool blocks_failover = false;
  for (const auto& [id, backend] : backends_) {
    const cluster::Backend& agreed = situation_.map.backends.at(backend->serial);
    if (!backend->in_use) continue;
    const cluster::Shard& shard = *shard_of(situation_.map, agreed);
    if (base::tells_of(agreed.join_refusal.warning, base::ErrorKind::kUnrepaired))
      continue;  // see assess_marks()
    const bool is_in_the_way =
        shard.find_replica(agreed.serial) != nullptr &&
        std::ranges::none_of(shard.replicas, &cluster::ShardReplica::is_promotable);
    blocks_failover = blocks_failover || is_in_the_way;
    if (!agreed.join_refusal.warning.empty()) {
      causes.push_back({backend, agreed.join_refusal.warning});
    } else if (is_in_the_way) {
      causes.push_back({backend,
                        "may not be promoted, as with replica-priority 0, and its shard has no "
                        "replica to promote"});
    }
  }
  if (causes.empty()) return;
  Finding& finding =
      add(IncidentKind::kServerSetup, Severity::kDegraded,
          blocks_failover ? "would not fail over, because its servers are not set up for it"
                          : "has servers that are not set up for it",
          causes);
  finding.certainty = Certainty::kAgreed;
  finding.incident.advice = "change the servers' configuration; to test it";
  finding.incident.command = "quorate check --online " + situation_.config_file;
}

void PoolAssessment::assess_marks() {
  Causes changed;
  Causes unrepaired;
  for (const auto& [id, backend] : backends_) {
    const cluster::Backend* agreed = agreed_backend(situation_, *backend);
    if (agreed == nullptr) continue;
    const cluster::JoinRefusal& noted = agreed->join_refusal;
    if (base::tells_of(noted.warning, base::ErrorKind::kUnrepaired))
      unrepaired.push_back({backend, noted.warning});
    if (noted.is_mark_changed)
      changed.push_back({backend, "somebody keeps changing the cluster's keys (~q:) there"});
  }
  if (changed.empty() && unrepaired.empty()) return;
  Finding& finding =
      unrepaired.empty()
          ? add(IncidentKind::kMarkChanged, Severity::kDegraded,
                "may hold commands back until each forged mark is repaired", changed)
          : add(IncidentKind::kMarkChanged, Severity::kDegraded,
                "has a changed mark or fence that the cluster cannot repair", unrepaired);
  finding.certainty = Certainty::kAgreed;
  finding.incident.hits_all_proxies = true;
  if (unrepaired.empty()) return advise_of_forger(situation_, pool_, finding.incident);
  finding.incident.advice = "do at the server what its reason says; to see all reasons";
  finding.incident.command = "quorate backend list" + situation_.admin_option;
}

/// Reports the unhealthy backends that cost no key its service, and no copy.
void PoolAssessment::assess_other_backends() {
  Ids silent;
  Ids out;
  bool has_any = false;
  for (const auto& [id, backend] : backends_) {
    if (!backend->has_problem()) continue;
    has_any = true;
    if (explained_.contains(id)) continue;
    (backend->reach == Reachability::kSilent && backend->assignment == Assignment::kServing ? silent
                                                                                            : out)
        .insert(id);
  }
  if (!silent.empty()) {
    add(IncidentKind::kSilent, Severity::kDegraded,
        "waits for " + base::counted(silent.size(), "silent server"), silent);
  }
  if (!has_any) return;
  const cluster::Pool* agreed = situation_.map.find_pool(pool_.name);
  std::string what = fmt::format("runs without {} of {} backends", out.size(), backends_.size());
  if (agreed != nullptr && pool_.shards.empty() && !pool_.is_quorum() &&
      std::ranges::any_of(out, [this](auto id) {
        return backends_.at(id)->assignment == Assignment::kEjected &&
               !situation_.map.backends.at(backends_.at(id)->serial).spec.spare;
      })) {
    what += agreed->spec.on_eject == cluster::OnEject::kSpare
                ? " (spares have their keys, and began empty)"
                : " (other backends have their keys, and began without the values)";
  }
  add(IncidentKind::kBackendsOut, Severity::kDegraded, std::move(what), out).is_covered =
      out.empty();
}

void PoolAssessment::assess_failed_commands() {
  const ErrorRateMonitor::Streak* streak = situation_.failures.streak_of(pool_.id);
  const auto is_refusal = [this](const Finding& one) {
    return one.incident.pool == pool_.name && one.incident.severity == Severity::kDown;
  };
  if (std::ranges::any_of(findings_, is_refusal)) {
    add(IncidentKind::kCommandsFail, Severity::kDegraded, {}).is_covered = true;
    return;
  }
  if (streak == nullptr) return;
  Causes causes;
  for (const auto& [id, failure_text] : streak->backends) {
    if (backends_.contains(id)) causes.push_back({backends_.at(id), failure_text});
  }
  const double share = streak->failures / streak->commands;
  Finding& finding =
      add(IncidentKind::kCommandsFail, share >= 0.5 ? Severity::kDown : Severity::kDegraded,
          fmt::format("fails about {:.0f} % of its commands", share * 100), causes);
  finding.certainty = Certainty::kSeen;
  finding.last_sign_ms = streak->last_ms;
  Incident& incident = finding.incident;
  const std::string kind = fmt::format("most failures are of the kind `{}`",
                                       link::kFailureNames[static_cast<size_t>(streak->commonest)]);
  if (causes.empty()) {
    incident.why = kind;
  } else {
    incident.details.push_back(kind);
  }
  incident.since_ms = streak->since_ms;
  incident.drill = streak->drill;
  incident.advice = "look for a slow or failing backend, and for slow commands";
  incident.command = "quorate top" + situation_.pool_options(pool_.name);
}

/// After a power failure, the map of a proxy that has just started still says that all is well.
void PoolAssessment::assess_unchecked_backends() {
  const auto is_unchecked = [](const auto& one) {
    return one.second->is_unchecked && one.second->in_use;
  };
  const auto is_told = [this](const Finding& one) { return one.incident.pool == pool_.name; };
  if (std::ranges::none_of(backends_, is_unchecked) || std::ranges::any_of(findings_, is_told))
    return;
  Finding& finding =
      add(IncidentKind::kSilent, Severity::kDegraded, "waits for the first health checks");
  finding.certainty = Certainty::kPassing;
  finding.incident.why = "this proxy has just started, and a server may have restarted, too";
  finding.incident.advice = "wait for two probe intervals";
}

Causes PoolAssessment::causes_of(const Ids& ids) const {
  Causes causes;
  for (const cluster::BackendId id : ids) {
    const BackendCondition* backend = backends_.at(id);
    causes.push_back(
        {backend, (backend->in_use ? situation_.workers.connection_problem(id) : backend->reason())
                      .value_or("")});
    const uint64_t age_ms = elapsed_ms(backend->checked_ms, situation_.now_ms);
    if (backend->in_use && !causes.back().reason.empty() && age_ms > kOldCheckMs) {
      causes.back().reason = "the connections for commands fail; the last health check was " +
                             base::format_duration_ms(age_ms) + " ago";
    }
    if (causes.back().reason.empty()) causes.back().reason = backend->refusal;
  }
  // The advice is about the first cause. A replica cannot be replaced while its primary is gone.
  std::stable_partition(causes.begin(), causes.end(), [this](const Cause& one) {
    const cluster::Backend* agreed = agreed_backend(situation_, *one.backend);
    const cluster::Shard* shard = agreed != nullptr ? shard_of(situation_.map, *agreed) : nullptr;
    return shard != nullptr && shard->primary.backend == one.backend->serial;
  });
  return causes;
}

Finding& PoolAssessment::add(IncidentKind kind, Severity severity, std::string what,
                             const Ids& ids) {
  explained_.insert(ids.begin(), ids.end());
  return add(kind, severity, std::move(what), causes_of(ids));
}

Incident& PoolAssessment::report(IncidentKind kind, Severity severity, std::string what,
                                 const Ids& ids) {
  return add(kind, severity, std::move(what), ids).incident;
}

Finding& PoolAssessment::add(IncidentKind kind, Severity severity, std::string what,
                             const Causes& causes) {
  Finding& finding = findings_.emplace_back(finding_from(situation_, pool_, kind, causes));
  Incident& incident = finding.incident;
  incident.severity = severity;
  incident.what = std::move(what);
  if (causes.empty()) return finding;
  incident.why = summary_of(causes, backends_.size());
  advise(situation_, pool_, causes, incident);
  const auto kept = std::ranges::find_if(causes, [](const Cause& one) {
    return one.backend->reach == Reachability::kFails &&
           one.backend->assignment == Assignment::kServing;
  });
  if (kept == causes.end()) return finding;
  auto note = why_not_ejected(situation_, *kept->backend);
  if (note) incident.details.push_back(std::move(*note));
  return finding;
}

}  // namespace quorate::control
