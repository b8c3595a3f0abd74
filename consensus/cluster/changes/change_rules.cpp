// The rules version that each change needs (rules.h). A new kind of change does not compile until
// it has a function here, and neither does a new value in a pool's settings. Something new needs
// the rules of the first release that has it.
#include <algorithm>

#include "consensus/cluster/cluster_change.h"

namespace quorate::cluster {
namespace {

template <class Kind, class... Kinds>
concept OneOf = (std::is_same_v<Kind, Kinds> || ...);

/// The kinds of release 0.1.0, except those with a function below. This list never grows.
template <OneOf<FoundCluster, AddMember, DescribeMember, RemoveMember, EndSession, RemovePool,
                EjectBackend, ReadyBackend, DrainBackend, RemoveBackend, NoteIdentity, AdmitBackend,
                SetSlotOwner, RaiseSlotConfiguration, TakeLease, RenewLease, EndLease, Recover,
                BeginMove, EndMove, DismissBackend, ThawSlots>
              Kind>
RulesVersion rules_needed(const Kind&) {
  return kFirstRules;
}

RulesVersion rules_needed(Protocol protocol) {
  switch (protocol) {
    case Protocol::kRedis:
    case Protocol::kMemcached: return kFirstRules;
  }
  return kNewestRules;
}

RulesVersion rules_needed(OnEject on_eject) {
  switch (on_eject) {
    case OnEject::kKeep:
    case OnEject::kRehash:
    case OnEject::kSpare: return kFirstRules;
  }
  return kNewestRules;
}

RulesVersion rules_needed(ring::HashKind hash) {
  switch (hash) {
    case ring::HashKind::kXxh3:
    case ring::HashKind::kOneAtATime:
    case ring::HashKind::kMd5:
    case ring::HashKind::kCrc16:
    case ring::HashKind::kCrc32:
    case ring::HashKind::kCrc32a:
    case ring::HashKind::kFnv1_64:
    case ring::HashKind::kFnv1a_64:
    case ring::HashKind::kFnv1_32:
    case ring::HashKind::kFnv1a_32:
    case ring::HashKind::kHsieh:
    case ring::HashKind::kMurmur:
    case ring::HashKind::kJenkins: return kFirstRules;
  }
  return kNewestRules;
}

RulesVersion rules_needed(ring::Distribution distribution) {
  switch (distribution) {
    case ring::Distribution::kRing:
    case ring::Distribution::kKetama:
    case ring::Distribution::kModula:
    case ring::Distribution::kRandom:
    case ring::Distribution::kLibmemcachedKetama: return kFirstRules;
    case ring::Distribution::kLibmemcachedConsistent: return 2;
  }
  return kNewestRules;
}

/// Release 0.1.0 decodes all these modes, but serves only kNone and kQuorum. A release that serves
/// kByzantine must give that mode its own rules.
RulesVersion rules_needed(Consistency consistency) {
  switch (consistency) {
    case Consistency::kNone:
    case Consistency::kQuorum:
    case Consistency::kByzantine: return kFirstRules;
    case Consistency::kAsync:
    case Consistency::kAll: return 3;
  }
  return kNewestRules;
}

RulesVersion rules_needed(const BackendRules& backend) {
  return backend.shard.empty() && backend.replicate_from.empty() ? kFirstRules : 3;
}

RulesVersion rules_needed(const AddBackend& change) { return rules_needed(change.rules); }

RulesVersion rules_needed(const OpenSession& change) {
  return change.zone.empty() ? kFirstRules : 3;
}

RulesVersion rules_needed(const DefinePool& change) {
  const PoolRules& pool = change.rules;
  RulesVersion needed = std::max({rules_needed(pool.protocol), rules_needed(pool.consistency),
                                  rules_needed(pool.on_eject), rules_needed(pool.placement.hash),
                                  rules_needed(pool.placement.distribution)});
  if (pool.bounded_loss || !pool.prefixes.empty()) needed = std::max<RulesVersion>(needed, 3);
  for (const BackendRules& backend : change.backends) {
    needed = std::max(needed, rules_needed(backend));
  }
  return needed;
}

/// A raise must be possible under all rules. The leader waits for the members (group/census.h).
RulesVersion rules_needed(const RaiseRules&) { return kFirstRules; }

RulesVersion rules_needed(const NoteRelease&) { return 2; }
RulesVersion rules_needed(const NotePools&) { return 3; }
RulesVersion rules_needed(const ExcludeOwners&) { return 3; }
RulesVersion rules_needed(const SetShard&) { return 3; }
RulesVersion rules_needed(const RemoveShard&) { return 3; }
RulesVersion rules_needed(const NoteLoss&) { return 3; }
RulesVersion rules_needed(const NoteObstacle&) { return 3; }
RulesVersion rules_needed(const AdoptServers&) { return 3; }
RulesVersion rules_needed(const NoteBusyScripts&) { return 3; }
RulesVersion rules_needed(const AllowScript&) { return 3; }
RulesVersion rules_needed(const BeginDrill&) { return 3; }
RulesVersion rules_needed(const BeginFault&) { return 3; }
RulesVersion rules_needed(const EndDrill&) { return 3; }

}  // namespace

RulesVersion rules_of_change(const Change& change) {
  return std::visit([](const auto& one) { return rules_needed(one); }, change);
}

}  // namespace quorate::cluster
