#include "proxy/control/incidents/peer_incidents.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <set>
#include <string_view>

#include "consensus/base/error.h"
#include "consensus/base/format.h"
#include "consensus/base/problem.h"
#include "consensus/cluster/cluster_change.h"
#include "consensus/cluster/stop_reasons.h"
#include "proxy/control/phrases.h"
#include "proxy/peer/silence.h"

namespace quorate::control {

namespace {

constexpr size_t kMaxImpairedObservers = 8;
constexpr const char* kHasNoLeader = "has no leader";
/// The time in which the other proxies notice a fault that they share, and tell it.
constexpr uint64_t kSharedFaultMs = 1000;
/// Another proxy must do better for this long, because the proxies recover at different times.
constexpr uint64_t kRecoverySkewMs = 300;

std::string for_peer(std::string_view text) {
  return std::string(text.substr(0, group::kMaxSummaryTextBytes));
}

std::string from_peer(std::string_view text) {
  return base::Problem::of_any_release(base::printable(text, text.size())).text;
}

/// All members have these incidents alike, perhaps for days. They must not hide the others.
bool is_lasting(const Incident& incident) {
  return incident.kind == IncidentKind::kLoss || incident.kind == IncidentKind::kRefusals ||
         incident.kind == IncidentKind::kConnectionLimit;
}

bool is_explained(const group::IncidentSummary& theirs, const std::vector<Finding>& findings) {
  return std::ranges::any_of(findings, [&](const Finding& one) {
    const Incident& own = one.incident;
    if (one.is_covered || own.pool != theirs.pool) return false;
    if (own.kind == IncidentKind::kDrift || is_lasting(own)) return own.what == theirs.what;
    return own.pool.empty() ? own.kind == IncidentKind::kNoLeader && theirs.what == kHasNoLeader
                            : own.severity == Severity::kDown || !theirs.is_down;
  });
}

/// A voter puts the credential in front of an observer's name, and the observer does not know it.
bool is_own_name(const Situation& situation, std::string_view name) {
  return name.substr(name.find('/') + 1) == situation.cluster.self;
}

/// Returns true if it has added a finding.
bool assess_proxy(const Situation& situation, const std::string& name,
                  const group::HealthSummary& health, std::vector<Finding>& findings) {
  const auto theirs = std::ranges::find_if(
      health.incidents, [&](const auto& one) { return !is_explained(one, findings); });
  const bool is_told = std::ranges::any_of(findings, [&](const Finding& one) {
    return one.incident.member == name && one.incident.kind != IncidentKind::kLinkDown &&
           one.incident.kind != IncidentKind::kPoolMissing;
  });
  if (theirs == health.incidents.end() || is_own_name(situation, name) || is_told) return false;
  const std::string subject = theirs->pool.empty() ? "" : "reports that " + theirs->pool + " ";
  findings.push_back({{.kind = IncidentKind::kProxyImpaired,
                       .member = from_peer(name),
                       .what = from_peer(subject + theirs->what),
                       .why = from_peer(theirs->why),
                       .advice = from_peer("at " + name + ", " + theirs->next)},
                      Certainty::kPassing});
  return true;
}

void assess_links(const Situation& situation, const cluster::Member& member,
                  const group::LinkState& state, std::vector<Finding>& findings) {
  std::vector<std::string> names;
  std::vector<std::string> addresses;
  bool is_drill = situation.injected.proxies.contains(member.name);
  for (const cluster::MemberId id : state.unreached_members) {
    const group::LinkState* other = situation.cluster.connectivity.find(id);
    const auto known = situation.map.members.find(id);
    // A member that has just died is unreached, too, but its last link state does not agree.
    if (id < member.id || other == nullptr || other->reaches(member.id) ||
        known == situation.map.members.end()) {
      continue;
    }
    names.push_back(known->second.name);
    addresses.push_back(known->second.address);
    is_drill = is_drill || situation.injected.proxies.contains(known->second.name);
  }
  if (names.empty()) return;
  findings.push_back({{.kind = IncidentKind::kLinkDown,
                       .member = member.name,
                       .what = "has no link to member " + listed(names),
                       .why = "both run, but no message passes between them",
                       .advice = fmt::format("check the network and the firewall between {} and {}",
                                             member.address, listed(addresses)),
                       .drill = is_drill ? situation.injected.drill : 0},
                      Certainty::kPassing});
}

bool concerns_clients(const Incident& incident) {
  return !incident.pool.empty() || incident.kind == IncidentKind::kCertificate ||
         incident.kind == IncidentKind::kNoDescriptors;
}

bool is_refusal_by_proxy(const Incident& incident) {
  return incident.severity == Severity::kDown && !incident.hits_all_proxies &&
         concerns_clients(incident);
}

bool may_come_from_delays(const Incident& incident) {
  using enum IncidentKind;
  if (incident.kind == kNoLeader) return !base::tells_of(incident.why, base::ErrorKind::kSetBack);
  return incident.kind == kSilent || incident.kind == kSlow || incident.kind == kCommandsFail ||
         incident.kind == kOwnerUnreachable;
}

/// Compares this proxy's refusals with the service of the other proxies.
class FleetComparison {
 public:
  FleetComparison(const IncidentList& incidents, const Situation& situation)
      : situation_(situation) {
    for (const Incident& incident : incidents.active) {
      if (is_refusal_by_proxy(incident)) refusals_.push_back(&incident);
    }
  }

  struct Better {
    std::string words;
    /// True if a server or member that fails here answers the better proxy.
    bool is_own_fault = false;
  };
  /// Returns nullopt if this proxy serves everything, or knows that no proxy does.
  std::optional<Better> find_better() const {
    if (refusals_.empty() || situation_.cluster.is_alone || situation_.map.cluster_version < 3)
      return {};
    std::optional<Better> better;
    bool is_comparable = false;
    for (const auto& [id, state] : situation_.cluster.connectivity.members) {
      const std::string name = name_of(situation_.map, id);
      if (name == situation_.cluster.self || !has_pools(state.health)) continue;
      is_comparable = true;
      if (!serves_all(state.health)) continue;
      better = {name + " serves everything"};
      if (reaches_what_fails_here(state) || misses_living_owner())
        return Better{better->words, true};
    }
    if (better) return better;
    // Observers notice a fault late, so they are asked only about pools that no member serves.
    for (const auto& [id, state] : situation_.cluster.connectivity.members) {
      for (const group::ObserverHealth& observer : state.observers) {
        if (!is_comparable && !is_own_name(situation_, observer.name) &&
            has_pools(observer.health) && serves_all(observer.health)) {
          return Better{from_peer(observer.name) + " serves everything"};
        }
      }
    }
    if (!may_miss_better_voter() || lacks_owner_everywhere()) return {};
    return Better{"the proxies that it cannot reach may serve everything"};
  }
  bool refuses() const { return !refusals_.empty(); }
  const Incident& worst() const { return *refusals_.front(); }

 private:
  bool has_pools(const group::HealthSummary& health) const {
    return !health.pools.empty() && std::ranges::all_of(refusals_, [&](const Incident* own) {
      return own->pool.empty() || std::ranges::binary_search(health.pools, own->pool);
    });
  }

  bool serves_all(const group::HealthSummary& health) const {
    return std::ranges::none_of(health.incidents, [&](const group::IncidentSummary& theirs) {
      // An idle proxy has no failed commands, so any trouble in its pool may be the same fault.
      return theirs.is_down || std::ranges::any_of(refusals_, [&](const Incident* own) {
               return own->kind == IncidentKind::kCommandsFail && own->pool == theirs.pool;
             });
    });
  }

  bool reaches_what_fails_here(const group::LinkState& state) const {
    const std::set<cluster::BackendSerial> failing = situation_.backends.failing();
    return !failing.empty() && std::ranges::none_of(failing, [&](cluster::BackendSerial serial) {
      return serial == cluster::BackendSerial{} ||
             std::ranges::binary_search(state.silent_backends, serial);
    });
  }

  /// The link state of a dead member has expired by the time that its connection counts as silent.
  bool misses_living_owner() const {
    const ClusterCondition& condition = situation_.cluster;
    return worst().kind == IncidentKind::kOwnerUnreachable &&
           std::ranges::any_of(condition.unreached, [&](const auto& one) {
             const cluster::Member* member = situation_.map.find_member(one.first);
             return one.second == peer::kSilence && member != nullptr &&
                    condition.connectivity.find(member->id) != nullptr;
           });
  }

  /// Returns true if the voter has given up its vote, or if its host refuses the connection.
  bool is_out(const cluster::Member& voter) const {
    const ClusterCondition& condition = situation_.cluster;
    const auto shows_it = [](const auto& problems, const std::string& key) {
      const auto why = problems.find(key);
      return why != problems.end() &&
             (base::tells_of(why->second, base::ErrorKind::kConnectionRefused) ||
              cluster::tells_of_stop(why->second));
    };
    return shows_it(condition.unreached, voter.name) ||
           shows_it(condition.voter_problems, voter.address);
  }

  size_t count_voters(auto holds) const {
    return std::ranges::count_if(situation_.map.members, [&](const auto& one) {
      return one.second.role == cluster::MemberRole::kVoter && holds(one.second);
    });
  }
  bool is_majority(auto holds) const {
    return count_voters(holds) > count_voters(std::not_fn(holds));
  }

  /// Returns true if a voter without a link state may do better. With a leader, such a voter is cut
  /// off from the majority. A leader that sends no link state does not hear this proxy.
  bool may_miss_better_voter() const {
    const ClusterCondition& condition = situation_.cluster;
    const cluster::Member* leader = situation_.map.find_member(condition.leader);
    const bool is_heard = leader == nullptr || condition.connectivity.find(leader->id) != nullptr;
    if (condition.has_leader && is_heard) return false;
    const auto may_vote = [this](const cluster::Member& one) { return !is_out(one); };
    const auto is_unknown = [&](const cluster::Member& one) {
      return one.name != condition.self && condition.connectivity.find(one.id) == nullptr &&
             !is_out(one);
    };
    return count_voters(is_unknown) > 0 && is_majority(may_vote);
  }

  bool owns_slots(cluster::MemberId member) const {
    const cluster::ClusterMap& map = situation_.map;
    return std::ranges::any_of(map.pools, [&](const auto& pool) {
      return std::ranges::any_of(pool.second.slots, [&](const cluster::SlotRun& run) {
        const auto owner = map.sessions.find(run.owner);
        return owner != map.sessions.end() && owner->second.member == member;
      });
    });
  }

  /// Returns true if the voters that this proxy cannot reach lack an owner of slots, too, and are
  /// too few to give its slots to another one.
  bool lacks_owner_everywhere() const {
    const ClusterCondition& condition = situation_.cluster;
    const cluster::Member* self = situation_.map.find_member(condition.self);
    const auto is_cut_off = [&](const cluster::Member& one) {
      const bool lacks_link =
          self != nullptr && !condition.connectivity.are_linked(self->id, one.id);
      return (lacks_link || condition.unreached.contains(one.name)) && !is_out(one);
    };
    const auto is_lost_owner = [&](const cluster::Member& one) {
      return (is_out(one) || one.name == condition.self) && owns_slots(one.id);
    };
    const auto is_about_owner = [](const Incident* one) {
      return one->kind == IncidentKind::kOwnerUnreachable;
    };
    return count_voters(is_lost_owner) > 0 && !is_majority(is_cut_off) &&
           std::ranges::all_of(refusals_, is_about_owner);
  }

  const Situation& situation_;
  std::vector<const Incident*> refusals_;
};

}  // namespace

group::HealthSummary summary_for_peers(const IncidentList& incidents,
                                       const relay::ServingPlan& plan, bool is_observer) {
  group::HealthSummary summary;
  for (const auto& pool : plan.pools) {
    if (pool != nullptr && summary.pools.size() < cluster::kMaxPools) {
      summary.pools.push_back(pool->name.substr(0, cluster::kMaxNameBytes));
    }
  }
  std::ranges::sort(summary.pools);
  std::vector<Incident> worst_first = incidents.active;
  if (is_observer && std::ranges::contains(worst_first, IncidentKind::kOverloaded, &Incident::kind))
    std::erase_if(worst_first, may_come_from_delays);
  // A member without its vote runs as an observer, and voters pass on only its first incident.
  std::stable_partition(worst_first.begin(), worst_first.end(),
                        [](const Incident& one) { return one.kind == IncidentKind::kStopped; });
  std::stable_partition(worst_first.begin(), worst_first.end(), std::not_fn(is_lasting));
  for (const Incident& one : worst_first) {
    if (!one.member.empty() || summary.incidents.size() == group::kMaxSummaryIncidents) continue;
    summary.incidents.push_back(
        {.pool = for_peer(one.pool),
         .is_down = one.severity == Severity::kDown && concerns_clients(one),
         .what = one.kind == IncidentKind::kNoLeader ? kHasNoLeader : for_peer(one.what),
         .why = for_peer(one.why),
         .next = for_peer(one.next())});
  }
  return summary;
}

std::optional<std::string> cause_told_as_observer(const Situation& situation,
                                                  const std::string& name) {
  for (const auto& [id, state] : situation.cluster.connectivity.members) {
    for (const group::ObserverHealth& observer : state.observers) {
      if (observer.name == name && !observer.health.incidents.empty()) {
        return from_peer(observer.health.incidents.front().why);
      }
    }
  }
  return std::nullopt;
}

void assess_fleet(const Situation& situation, std::vector<Finding>& findings) {
  size_t observers = 0;
  for (const auto& [id, state] : situation.cluster.connectivity.members) {
    const auto member = situation.map.members.find(id);
    if (member == situation.map.members.end() || member->second.name.empty()) continue;
    assess_links(situation, member->second, state, findings);
    assess_proxy(situation, member->second.name, state.health, findings);
    for (const group::ObserverHealth& observer : state.observers) {
      if (observers == kMaxImpairedObservers) break;
      // It slows only its own application. The status names it.
      if (std::ranges::all_of(observer.health.incidents, &group::IncidentSummary::is_overload))
        continue;
      const std::string name = observer.name.empty() ? "(an observer)" : observer.name;
      observers += assess_proxy(situation, name, observer.health, findings) ? 1 : 0;
    }
  }
}

void ReadinessCheck::on_incidents(const IncidentList& incidents, const Situation& situation) {
  const auto lack =
      std::ranges::find(incidents.active, IncidentKind::kEncryptionKeyMissing, &Incident::kind);
  if (lack != incidents.active.end()) {
    reason_ = lack->sentence();
    return;
  }
  if (situation.map.is_superseded() ||
      base::tells_of(situation.cluster.stopped, base::ErrorKind::kLeftOut)) {
    reason_ = "the cluster has gone on without this proxy";
    return;
  }
  const FleetComparison comparison(incidents, situation);
  const uint64_t now_ms = situation.now_ms;
  if (!comparison.refuses()) {
    *this = {};
    return;
  }
  refuses_since_ms_ = std::min(refuses_since_ms_.value_or(now_ms), now_ms);
  const auto better = comparison.find_better();
  if (!better) {
    worse_since_ms_.reset();
    return reason_.reset();
  }
  worse_since_ms_ = std::min(worse_since_ms_.value_or(now_ms), now_ms);
  const bool is_own_fault = better->is_own_fault || now_ms - *refuses_since_ms_ >= kSharedFaultMs;
  if (!reason_ && (!is_own_fault || now_ms - *worse_since_ms_ < kRecoverySkewMs)) return;
  const Incident& worst = comparison.worst();
  reason_ = fmt::format("{} {}, and {}", worst.subject(), worst.what, better->words);
}

}  // namespace quorate::control
