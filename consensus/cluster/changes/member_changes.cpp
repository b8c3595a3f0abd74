// Changes of members, sessions and leases, and forced recovery.
#include <algorithm>

#include "consensus/cluster/changes/change_steps.h"
#include "consensus/cluster/mutation.h"

namespace quorate::cluster::steps {
namespace {

/// These limits exceed the needs of any recovery, and are far from overflow.
constexpr uint32_t kMaxSessionFloor = 1u << 31;
constexpr uint64_t kMaxEpochRaise = uint64_t{1} << 40;
constexpr uint32_t kMaxConfigurationRaise = 1u << 24;
/// A recovery numbers its generation by the clock, up to 2^31, and then counts on.
constexpr uint32_t kMaxCredibleGeneration = (1u << 31) + (1u << 24);
constexpr uint32_t kMaxLeaseMs = 24 * 3600 * 1000;

bool is_address(const std::string& text) {
  return !text.empty() && text.size() <= raft::kMaxAddressBytes;
}

std::string in_quotes(const std::string& text) { return "\"" + text + "\""; }

/// A new member has the id 0.
Verdict check_member(const ClusterMap& map, const DescribeMember& change) {
  if (!is_name(change.name)) return refuse(RefusalKind::kInvalid, "a member needs a name");
  if (!is_address(change.address)) {
    return refuse(RefusalKind::kInvalid, "the address is empty or too long");
  }
  const Member* named = map.find_member(change.name);
  if (named != nullptr && named->id != change.member) {
    return refuse(RefusalKind::kConflict, "a member is already named " + in_quotes(change.name));
  }
  return std::nullopt;
}

Verdict too_many(const char* what, size_t max) {
  return refuse(RefusalKind::kLimit,
                "there are " + std::to_string(max) + " " + what + " already, which is the most");
}

/// Erases a session and its leases. The caller reassigns its slots with assign_missing_owners().
void erase_session(ClusterMap& map, SessionId id) {
  // A member's next process answers for this one.
  const auto session = map.sessions.find(id);
  if (session != map.sessions.end() && session->second.member == MemberId{}) forget_writer(map);
  map.sessions.erase(id);
  release_migrations(map, id);
  std::erase_if(map.leases, [id](const auto& lease) { return lease.second.holder == id; });
}

/// Release 0.2.0 installs a term without raising the server's generation. A new configuration keeps
/// such a proxy out, even if it is cut off. It cannot use a server that is admitted later.
bool needs_new_configurations(const ClusterMap& map, const Pool& pool, const RaiseVersion& change) {
  return map.cluster_version < 3 && change.cluster_version >= 3 && pool.spec.is_quorum() &&
         std::ranges::any_of(
             map.backends,
             [&](const auto& entry) {
               return entry.second.pool == pool.serial && entry.second.incarnation;
             });
}

/// A member keeps the zone when its session ends.
void set_zone(ClusterMap& map, SessionId id, const std::string& zone) {
  Session& session = map.sessions.at(id);
  session.zone = zone;
  if (session.member != MemberId{}) map.members.at(session.member).zone = zone;
}

void erase_sessions_of(ClusterMap& map, MemberId member) {
  std::vector<SessionId> ended;
  for (const auto& [id, session] : map.sessions) {
    if (session.member == member) ended.push_back(id);
  }
  for (const SessionId id : ended) erase_session(map, id);
}

}  // namespace

void renew_sessions(ClusterMap& map, uint32_t least) {
  map.next_session = std::max(map.next_session, least);
  while (!map.sessions.empty()) erase_session(map, map.sessions.begin()->first);
  assign_missing_owners(map);
}

// ---- The cluster.

Verdict check(const ClusterMap& map, const FoundCluster& change) {
  if (!change.cluster) return refuse(RefusalKind::kInvalid, "the cluster id must not be zero");
  if (map.cluster) return refuse(RefusalKind::kConflict, "the cluster has its id already");
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const FoundCluster& change) {
  map.cluster = change.cluster;
  return {};
}

Verdict check(const ClusterMap& map, const Recover& change) {
  if (change.generation <= map.generation) {
    return refuse(RefusalKind::kConflict,
                  "generation " + std::to_string(map.generation) + " has begun already");
  }
  if (change.least_session > kMaxSessionFloor || change.raise_epochs_by > kMaxEpochRaise ||
      change.raise_configurations_by > kMaxConfigurationRaise) {
    return refuse(RefusalKind::kInvalid,
                  "the recovery raises a session, epoch or configuration number too far");
  }
  for (const auto& [serial, pool] : map.pools) {
    if (Verdict refusal = check_raise(pool, 0, kSlots, change.raise_configurations_by))
      return refusal;
  }
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const Recover& change) {
  map.generation = change.generation;
  map.superseded_at.clear();
  map.newer_generation = 0;
  map.next_session = std::max(map.next_session, change.least_session);
  map.epoch += change.raise_epochs_by;
  for (auto& [serial, pool] : map.pools) {
    pool.epoch = ++map.epoch;
    if (pool.spec.is_quorum()) {
      raise_configurations(pool, 0, kSlots, change.raise_configurations_by);
    }
    begin_recovery(map, pool, change.raise_configurations_by);
    raise_views(pool, change.raise_configurations_by);
    restart_rollout(pool);
    abandon_migration(map, pool);
  }
  forget_writer(map);
  return {change.generation, map.epoch};
}

Verdict check(const ClusterMap& map, const NoteSuperseded& change) {
  // The next recovery must exceed this number.
  if (change.generation > kMaxCredibleGeneration)
    return refuse(RefusalKind::kInvalid, "no recovery can have begun that generation");
  const std::vector<SlotRun>& slots = map.pools.at(map.backends.at(change.backend).pool).slots;
  const auto is_passed = [&](const SlotRun& run) {
    return run.configuration < change.configuration;
  };
  const bool is_newer = change.generation > map.generation ||
                        (!slots.empty() && std::ranges::all_of(slots, is_passed));
  if (is_newer) return std::nullopt;
  return refuse(RefusalKind::kConflict, "the server shows nothing that the map does not know");
}

Applied carry_out(ClusterMap& map, const NoteSuperseded& change) {
  map.superseded_at = map.backends.at(change.backend).spec.address;
  map.newer_generation = change.generation;
  return {number(change.backend), 0};
}

Verdict check(const ClusterMap& map, const RaiseVersion& change) {
  if (change.cluster_version <= map.cluster_version) {
    return refuse(RefusalKind::kConflict,
                  "the cluster uses version " + std::to_string(map.cluster_version) + " already");
  }
  // Only a proposer gets this refusal: read_committed() stops at a raise to an unknown version.
  if (change.cluster_version > kNewestClusterVersion) return no_such("cluster version");
  for (const auto& [serial, pool] : map.pools) {
    if (!needs_new_configurations(map, pool, change)) continue;
    if (Verdict refusal = check_raise(pool, 0, kSlots, 1)) return refusal;
  }
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const RaiseVersion& change) {
  for (auto& [serial, pool] : map.pools) {
    if (needs_new_configurations(map, pool, change)) raise_configurations(pool, 0, kSlots, 1);
    // An older record does not tell whether the pool's mode has expected its loss.
    if (map.cluster_version < 4 && change.cluster_version >= 4) {
      pool.losses.acknowledged = pool.losses.count;
      pool.predates_min_copies = pool.spec.has_keys_with(Consistency::kAll);
    }
  }
  map.cluster_version = change.cluster_version;
  return {};
}

// ---- Members.

Verdict check(const ClusterMap& map, const AddMember& change) {
  if (Verdict refusal = check_member(map, {{}, change.name, change.address})) return refusal;
  if (map.members.size() >= kMaxMembersInMap) return too_many("members", kMaxMembersInMap);
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const AddMember& change) {
  const MemberId id{map.next_member++};
  map.members[id] = {id, change.name, change.address, MemberRole::kObserver};
  return {number(id), 0};
}

Verdict check(const ClusterMap& map, const DescribeMember& change) {
  if (!map.members.contains(change.member)) return no_such("member");
  return check_member(map, change);
}

Applied carry_out(ClusterMap& map, const DescribeMember& change) {
  Member& member = map.members.at(change.member);
  member.name = change.name;
  member.address = change.address;
  return {number(change.member), 0};
}

Verdict check(const ClusterMap& map, const NoteRelease& change) {
  if (!map.members.contains(change.member)) return no_such("member");
  if (change.release.size() > kMaxReleaseBytes) {
    return refuse(RefusalKind::kInvalid, "the name of the release is too long");
  }
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const NoteRelease& change) {
  map.members.at(change.member).release = change.release;
  return {number(change.member), 0};
}

Verdict check(const ClusterMap& map, const RemoveMember& change) {
  const auto member = map.members.find(change.member);
  if (member == map.members.end()) return no_such("member");
  if (member->second.role != MemberRole::kObserver) {
    return refuse(RefusalKind::kConflict,
                  "member " + name_of(map, change.member) + " still belongs to the Raft group");
  }
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const RemoveMember& change) {
  erase_sessions_of(map, change.member);
  map.members.erase(change.member);
  forget_writer(map);
  assign_missing_owners(map);
  return {number(change.member), 0};
}

// ---- Sessions.

Verdict check(const ClusterMap& map, const OpenSession& change) {
  if (!change.nonce) return refuse(RefusalKind::kInvalid, "a session's nonce must not be zero");
  if (!fits(change.name) || !fits(change.address) || !fits(change.zone)) {
    return refuse(RefusalKind::kInvalid, "the name, the address or the zone is too long");
  }
  if (change.member != MemberId{} && !map.members.contains(change.member)) {
    return no_such("member");
  }
  if (map.find_session(change.nonce) != nullptr) return std::nullopt;
  const Member* named = change.name.empty() ? nullptr : map.find_member(change.name);
  if (change.member == MemberId{} && named != nullptr && named->role != MemberRole::kObserver) {
    return refuse(RefusalKind::kConflict, "a member is already named " + in_quotes(change.name));
  }
  if (map.sessions.size() >= kMaxSessions) return too_many("sessions", kMaxSessions);
  if (map.next_session == UINT32_MAX) {
    return refuse(RefusalKind::kLimit, "the cluster has run out of session numbers");
  }
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const OpenSession& change) {
  if (const Session* session = map.find_session(change.nonce)) {
    // An observer can copy a member's nonce from the map. The member then replaces that session.
    const bool copied = session->member == MemberId{} && change.member != MemberId{};
    if (session->member == change.member && session->zone.empty())
      set_zone(map, session->id, change.zone);
    if (!copied) return {number(session->id), 0};
    erase_session(map, session->id);
  }
  // A member has only one process, so its earlier sessions have ended.
  if (change.member != MemberId{}) erase_sessions_of(map, change.member);
  SessionId id{map.next_session++};
  if (mutated(Mutation::kReuseSessions) && !map.sessions.empty()) {
    id = SessionId{number(map.sessions.rbegin()->first) + 1};
  }
  map.sessions[id] = {.id = id,
                      .nonce = change.nonce,
                      .member = change.member,
                      .name = change.name,
                      .address = change.address,
                      .coordinator = change.coordinator,
                      .ttl_ms = change.ttl_ms};
  set_zone(map, id, change.zone);
  assign_missing_owners(map);
  if (change.coordinator) spread_owners(map);
  return {number(id), 0};
}

Verdict check(const ClusterMap&, const EndSession&) { return std::nullopt; }

Applied carry_out(ClusterMap& map, const EndSession& change) {
  erase_session(map, change.session);
  assign_missing_owners(map);
  return {number(change.session), 0};
}

// ---- Leases.

const Lease* lease_with(const ClusterMap& map, const Nonce& nonce) {
  for (const auto& [id, lease] : map.leases) {
    if (lease.nonce == nonce) return &lease;
  }
  return nullptr;
}

Verdict check(const ClusterMap& map, const TakeLease& change) {
  if (!change.nonce) return refuse(RefusalKind::kInvalid, "a lease's nonce must not be zero");
  if (change.ttl_ms == 0 || change.ttl_ms > kMaxLeaseMs) {
    return refuse(RefusalKind::kInvalid, "a lease must last between 1 ms and 24 h");
  }
  if (change.what.size() > kMaxTextBytes) {
    return refuse(RefusalKind::kInvalid, "a lease's description is too long");
  }
  if (change.holder != SessionId{} && !map.sessions.contains(change.holder)) {
    return no_such("session");
  }
  if (lease_with(map, change.nonce) != nullptr) return std::nullopt;
  if (map.leases.size() >= kMaxLeases) return too_many("leases", kMaxLeases);
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const TakeLease& change) {
  if (const Lease* taken = lease_with(map, change.nonce)) return {number(taken->id), 0};
  const LeaseId id{map.next_lease++};
  map.leases[id] = {id, change.nonce, change.kind, change.holder, change.ttl_ms, change.what};
  return {number(id), 0};
}

Verdict check(const ClusterMap&, const RenewLease&) { return std::nullopt; }

Applied carry_out(ClusterMap&, const RenewLease& change) { return {number(change.lease), 0}; }

Verdict check(const ClusterMap&, const EndLease&) { return std::nullopt; }

Applied carry_out(ClusterMap& map, const EndLease& change) {
  if (const Lease* drill = map.drill(); drill != nullptr && drill->id == change.lease) {
    carry_out(map, EndDrill{drill->drill, kDrillExpired});
  }
  map.leases.erase(change.lease);
  return {number(change.lease), 0};
}

}  // namespace quorate::cluster::steps
