// The part of PoolAssessment for quorum pools.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <unordered_set>
#include <utility>
#include <vector>

#include "consensus/base/error.h"
#include "consensus/base/format.h"
#include "consensus/cluster/changes/faulty_servers.h"
#include "consensus/cluster/cluster_change.h"
#include "proxy/control/incidents/pool_assessment.h"
#include "proxy/control/phrases.h"
#include "proxy/control/quorum/faulty_servers.h"

namespace quorate::control {
namespace {

/// Returns true if a recovery has given some slots empty places, which enlarge their quorum.
bool has_enlarged_quorum(const cluster::Pool& pool) {
  const auto is_added = [](const cluster::SlotReplicas::Place& place) {
    return place.backend == cluster::BackendSerial{} && place.former == cluster::BackendSerial{};
  };
  return std::ranges::any_of(pool.slots, [&](const cluster::SlotRun& run) {
    const cluster::SlotReplicas& replica_set = pool.replica_sets[run.replica_set];
    return std::cmp_greater(replica_set.count, pool.spec.replicas) &&
           std::ranges::any_of(replica_set.all(), is_added);
  });
}

}  // namespace

/// Returns false also for a server that should serve and is not in use, such as a silent one. A
/// server that is being filled is a copy of the slots that it has got.
bool PoolAssessment::is_copy(cluster::BackendSerial serial) const {
  const auto id = ids_.find(serial);
  if (id == ids_.end() || is_unusable(id->second)) return false;
  const BackendCondition& backend = *backends_.at(id->second);
  return (backend.in_use || backend.assignment != Assignment::kServing) &&
         situation_.map.backends.at(serial).incarnation;
}

void PoolAssessment::assess_slots(const cluster::Pool& agreed) {
  // A large pool has thousands of replica sets, so each backend is judged only once.
  std::unordered_set<cluster::BackendSerial> able;
  std::unordered_set<cluster::BackendSerial> copies;
  for (const auto& [serial, id] : ids_) {
    const auto backend = situation_.map.backends.find(serial);
    if (backend == situation_.map.backends.end() || is_unusable(id)) continue;
    if (backend->second.incarnation) able.insert(serial);
    if (is_copy(serial)) copies.insert(serial);
  }
  std::vector<uint8_t> has_majority;
  std::vector<uint8_t> is_thin;
  for (const cluster::SlotReplicas& replica_set : agreed.replica_sets) {
    const auto count_in = [&replica_set](const auto& serials) {
      return std::ranges::count_if(
          replica_set.all(), [&](const auto& place) { return serials.contains(place.backend); });
    };
    has_majority.push_back(count_in(able) > replica_set.count / 2 ? 1 : 0);
    // After a recovery, a slot has fewer members than `replicas`.
    is_thin.push_back(std::cmp_less(count_in(copies), agreed.spec.replicas) ? 1 : 0);
  }
  uint32_t frozen = 0;
  uint32_t lacking = 0;
  uint32_t thin = 0;
  for (const cluster::SlotRun& run : agreed.slots) {
    const bool is_joint = run.phase == cluster::SlotPhase::kJoint;
    if (is_frozen(agreed, run)) {
      frozen += run.count;
    } else if (has_majority[run.replica_set] == 0 || (is_joint && has_majority[run.next] == 0)) {
      lacking += run.count;
    } else if (is_thin[run.replica_set] != 0) {
      thin += run.count;
    }
  }
  Ids ids;
  for (const auto& [id, backend] : backends_) {
    if (backend->assignment != Assignment::kIdle && (!backend->in_use || is_unusable(id)))
      ids.insert(id);
  }
  if (frozen + lacking != 0) {
    refuse_slots(agreed, frozen, lacking, ids);
  } else {
    assess_owners(agreed);
  }
  if (frozen + lacking + thin == 0) return;
  Finding& finding = add(
      IncidentKind::kFewerCopies, Severity::kDegraded,
      fmt::format("has fewer than {} copies of {}", agreed.spec.replicas, slots_text(thin)), ids);
  finding.is_covered = frozen + lacking != 0;
  if (const auto failure = situation_.copy_failures.find(pool_.name);
      failure != situation_.copy_failures.end())
    finding.incident.client_data = failure->second.client_data;
  if (!ids.empty()) return;
  finding.incident.why = "the copies of a former backend have no new server yet";
  finding.incident.advice = "wait for the resync; if the pool has too few backends";
  finding.incident.command =
      "quorate backend add NEW-ADDRESS" + situation_.pool_options(pool_.name);
}

void PoolAssessment::refuse_slots(const cluster::Pool& agreed, uint32_t frozen, uint32_t lacking,
                                  const Ids& ids) {
  Finding& finding = add(IncidentKind::kUnavailable, Severity::kDown,
                         refusal_text(slots_text(frozen + lacking)), ids);
  Incident& incident = finding.incident;
  // A recovery needs a server that runs, if only an empty one.
  const bool has_server = std::ranges::any_of(
      backends_, [](const auto& one) { return one.second->reach != Reachability::kFails; });
  const std::string advice_on_servers = incident.advice;
  std::string without;
  for (const cluster::BackendId id : ids) {
    if (backends_.at(id)->reach != Reachability::kFails || ids.size() > cluster::kMaxReplicas)
      continue;
    without += " --without " + backends_.at(id)->address;
  }
  if (frozen != 0) {
    finding.certainty = Certainty::kAgreed;
    incident.why =
        fmt::format("{} of {} slots lost a majority of their copies", frozen, cluster::kSlots);
    incident.advice = "start the servers with their data; or see what a recovery would lose";
  } else {
    const bool is_enlarged = has_enlarged_quorum(agreed);
    incident.why += ids.empty() ? "" : "; ";
    incident.why += is_enlarged
                        ? "after a recovery, a majority is not enough until the servers are equal"
                        : fmt::format("a majority of {} copies is needed", agreed.spec.replicas);
    const auto is_own_fault = [this](auto id) {
      return fails_only_here(situation_, *backends_.at(id));
    };
    const bool has_own_fault = std::ranges::any_of(ids, is_own_fault);
    if (has_own_fault) {
      incident.what = "reaches too few servers for " + slots_text(lacking);
      incident.details.emplace_back(
          "an owner that reaches the servers runs the commands on keys; SCAN and SUBSCRIBE fail "
          "here");
    }
    const bool may_be_lost = (is_enlarged && !has_own_fault) ||
                             base::tells_of(incident.command, base::ErrorKind::kNeedsReplacement);
    if (!ids.empty() && !may_be_lost) return;
    incident.advice = "start the servers again; if they are lost for good";
  }
  if (!has_server) {
    incident.advice = advice_on_servers;
    return;
  }
  incident.command = base::text_of(
      base::ErrorKind::kNeedsRecovery,
      {fmt::format("-p {}{} --dry-run{}", pool_.name, without, situation_.admin_option)});
}

void PoolAssessment::assess_owners(const cluster::Pool& agreed) {
  uint32_t unowned = 0;
  for (const cluster::SlotRun& run : agreed.slots) {
    if (run.owner == cluster::SessionId{}) unowned += run.count;
  }
  // A voter without a leader takes the slots of its clients' keys. Their owner takes them back for
  // its next command.
  const auto is_voter = [&members = situation_.map.members](cluster::MemberId id) {
    return members.contains(id) && members.at(id).role == cluster::MemberRole::kVoter;
  };
  const auto is_cut_off = [&](const auto& one) {
    const group::LinkState* state = situation_.cluster.connectivity.find(one.first);
    return is_voter(one.first) &&
           (state == nullptr || std::ranges::any_of(state->unreached_members, is_voter));
  };
  if (situation_.cluster.connectivity.members.empty() ||
      std::ranges::none_of(situation_.map.members, is_cut_off)) {
    unowned = std::max(unowned, situation_.workers.unowned_slots(pool_.id));
  }
  if (unowned == 0) return assess_owner_links(agreed);
  Incident& incident = report(IncidentKind::kUnavailable, Severity::kDown,
                              "refuses writes of " + slots_text(unowned));
  incident.why = fmt::format("{} of {} slots have no owner", unowned, cluster::kSlots);
  incident.advice = "wait until a member has taken the slots over; to see the members";
  incident.hits_all_proxies = situation_.cluster.has_leader;
  incident.command = "quorate member list" + situation_.admin_option;
}

void PoolAssessment::assess_owner_links(const cluster::Pool& agreed) {
  const ClusterCondition& condition = situation_.cluster;
  const cluster::Member* self = situation_.map.find_member(condition.self);
  const group::LinkState* own = self != nullptr ? condition.connectivity.find(self->id) : nullptr;
  std::map<cluster::SessionId, uint32_t> owned;
  for (const cluster::SlotRun& run : agreed.slots) owned[run.owner] += run.count;
  uint32_t slots = 0;
  std::set<std::string> owners;
  for (const auto& [id, count] : owned) {
    const auto session = situation_.map.sessions.find(id);
    if (session == situation_.map.sessions.end()) continue;
    const cluster::MemberId owner = session->second.member;
    const std::string name = name_of(situation_.map, owner);
    if (own != nullptr ? condition.connectivity.are_linked(self->id, owner)
                       : !condition.unreached.contains(name)) {
      continue;
    }
    // Voters take a slot over at once if its owner refuses them.
    const auto why = condition.unreached.find(name);
    if (own != nullptr && condition.has_leader && why != condition.unreached.end() &&
        base::tells_of(why->second, base::ErrorKind::kDiskFailed)) {
      continue;
    }
    slots += count;
    owners.insert(name);
  }
  if (slots == 0) return;
  // Without a leader, a voter takes the slots of its clients' keys, unless another one competes.
  Incident& incident = report(
      IncidentKind::kOwnerUnreachable, Severity::kDown,
      (condition.has_leader ? "refuses writes of " : "may refuse writes of ") + slots_text(slots));
  incident.why =
      "this proxy does not reach their owner, member " + listed({owners.begin(), owners.end()});
  incident.advice = condition.has_leader
                        ? "start that member again, or check the network between it and this proxy"
                        : kRestoreLeader;
}

void PoolAssessment::assess_gc() {
  constexpr base::Duration kLongestGcLag = std::chrono::minutes(1);
  if (situation_.workers.gc_lag(pool_.id) < kLongestGcLag) return;
  Incident& incident = report(IncidentKind::kGcLags, Severity::kDegraded,
                              "does not free expired and deleted keys in time");
  incident.why = "they have been waiting for over a minute, and fill the servers' memory";
  incident.advice =
      "if all servers answer, raise the pool's sweep_rate or this proxy's max_memory in the file";
}

void PoolAssessment::assess_damage() {
  Causes causes;
  Causes injected;
  for (const auto& [id, backend] : backends_) {
    if (const quorum::ServerDamage* damage = situation_.workers.damage_at(backend->serial))
      (damage->is_of_drill() ? injected : causes).push_back({backend, damage_text(*damage)});
  }
  if (causes.empty()) {
    if (injected.empty() || situation_.map.drill() == nullptr) return;
    add(IncidentKind::kDamage, Severity::kDegraded, "has damaged data", injected).incident.drill =
        situation_.map.last_drill;
    return;
  }
  Incident& incident =
      add(IncidentKind::kDamage, Severity::kDegraded, "has damaged data", causes).incident;
  incident.client_data =
      damaged_key_text(situation_.workers.damage_at(causes.front().backend->serial)->key);
  // A restart would load the damage again, and emptying several servers would lose keys.
  incident.advice = "stop other writers and evictions at the server; then replace it";
  incident.command =
      base::text_of(base::ErrorKind::kNeedsReplacement,
                    {causes.front().backend->address, situation_.pool_options(pool_.name)});
}

bool PoolAssessment::assess_faulty_servers(const cluster::Pool& agreed) {
  const cluster::ClusterMap& map = situation_.map;
  std::vector<const cluster::Backend*> faulty = cluster::faulty_backends(map, agreed.serial);
  std::erase_if(faulty, [this](const auto* one) { return !ids_.contains(one->serial); });
  if (faulty.empty()) return false;
  // The advice is about the first server, so one that still has slots comes first.
  const auto has_slots = [&map](const auto* one) { return !has_given_up_slots(map, *one); };
  std::stable_partition(faulty.begin(), faulty.end(), has_slots);
  Causes causes;
  for (const cluster::Backend* one : faulty)
    causes.push_back({backends_.at(ids_.at(one->serial)), evidence_text(one->evidence)});
  Finding& finding = add(IncidentKind::kDamage, Severity::kDegraded,
                         "has " + base::counted(faulty.size(), "faulty server"), causes);
  finding.certainty = Certainty::kAgreed;
  Incident& incident = finding.incident;
  incident.drill = 0;
  if (std::ranges::count_if(faulty, has_slots) > 1) {
    incident.details.emplace_back(
        "the pool outvotes only one faulty server of a key: with two, a reply can be wrong");
  }
  const cluster::Backend& first = *faulty.front();
  incident.client_data = damaged_key_text(first.evidence.key);
  const auto refusal = cluster::validate(map, cluster::DrainFaultyBackend{first.serial});
  const bool drains = first.state == cluster::BackendState::kDraining;
  const auto takers = std::ranges::count_if(map.backends, [&](const auto& one) {
    return one.second.pool == agreed.serial && can_take_slots(one.second);
  });
  const std::string options = situation_.pool_options(pool_.name);
  if (!has_slots(&first) || (drains ? takers >= agreed.spec.replicas : !refusal)) {
    incident.advice =
        has_slots(&first)
            ? "its slots move to the other servers; to remove it after that"
            : "its slots have moved to the other servers; take it out of the files, and";
    incident.command = "quorate backend remove " + first.spec.address + options;
    return true;
  }
  if (!drains) incident.details.push_back("its slots do not move by themselves: " + refusal->text);
  incident.advice = "replace it with an empty server";
  incident.command =
      base::text_of(base::ErrorKind::kNeedsReplacement, {first.spec.address, options});
  return true;
}

void PoolAssessment::refuse_for_mac_key() {
  Finding& finding = add(IncidentKind::kNotServed, Severity::kDown, refusal_text(kAllKeysText));
  finding.certainty = Certainty::kAgreed;
  Incident& incident = finding.incident;
  incident.why = "the proxy's file lacks the pool's mac_key, whose id is " +
                 to_string(situation_.map.find_pool(pool_.name)->spec.mac_key_id);
  incident.advice =
      fmt::format("copy consistency and mac_key from a proxy that serves the pool to {}, then",
                  situation_.config_file);
  incident.command = "quorate reload" + situation_.admin_option;
}

}  // namespace quorate::control
