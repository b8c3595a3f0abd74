#include "consensus/cluster/pool_access.h"

#include <algorithm>
#include <map>
#include <vector>

#include "consensus/cluster/changes/change_steps.h"

namespace quorate::cluster {

namespace {

std::vector<SessionId> possible_owners(const ClusterMap& map, const Pool& pool) {
  std::vector<SessionId> owners;
  for (const auto& [id, session] : map.sessions) {
    if (may_own_slots(map, session, pool)) owners.push_back(id);
  }
  return owners;
}

bool has_mac_key(const ClusterMap& map, MemberId member, const Pool& pool) {
  if (trusts_servers(pool.spec.consistency)) return true;
  const auto found = map.members.find(member);
  if (found == map.members.end() || !found->second.has_named_pools) return true;
  const FilePool* named = in_file_of(found->second, pool);
  return named != nullptr && named->mac_key_id == pool.spec.mac_key_id;
}

}  // namespace

const FilePool* in_file_of(const Member& member, const Pool& pool) {
  const auto found = std::ranges::lower_bound(member.pools, pool.spec.name, {}, &FilePool::name);
  return found != member.pools.end() && found->name == pool.spec.name ? &*found : nullptr;
}

bool may_connect(const ClusterMap& map, MemberId member, const Pool& pool) {
  const auto found = map.members.find(member);
  return pool.is_plain_text || found == map.members.end() || !found->second.has_named_pools ||
         in_file_of(found->second, pool) != nullptr;
}

bool is_excluded(const Pool& pool, SessionId session) {
  return std::ranges::find(pool.excluded_owners, session) != pool.excluded_owners.end();
}

bool can_coordinate(const ClusterMap& map, const Session& session, const Pool& pool) {
  return session.coordinator && may_connect(map, session.member, pool) &&
         has_mac_key(map, session.member, pool);
}

bool may_own_slots(const ClusterMap& map, const Session& session, const Pool& pool) {
  return can_coordinate(map, session, pool) && !is_excluded(pool, session.id);
}

bool is_distant(const Pool& pool, MemberId member) {
  return std::ranges::find(pool.distant_voters, member) != pool.distant_voters.end();
}

bool has_slots_to_hand_over(const ClusterMap& map, const Pool& pool, SessionId session) {
  return std::ranges::contains(pool.slots, session, &SlotRun::owner) &&
         steps::after_handover(map, pool, session) != pool.slots;
}

std::optional<MemberId> better_leader(const ClusterMap& map, MemberId leader) {
  const auto pools_of = [&map](MemberId member) {
    return std::ranges::count_if(map.pools, [&](const auto& entry) {
      const Pool& pool = entry.second;
      return (pool.spec.is_quorum() || !pool.shards.empty()) && may_connect(map, member, pool);
    });
  };
  std::optional<MemberId> best;
  auto max = pools_of(leader);
  for (const auto& [id, session] : map.sessions) {
    const auto member = map.members.find(session.member);
    if (member == map.members.end() || member->second.role != MemberRole::kVoter ||
        !member->second.has_named_pools || pools_of(session.member) <= max) {
      continue;
    }
    best = session.member;
    max = pools_of(session.member);
  }
  return best;
}

namespace steps {

void note_plain_text(const ClusterMap& map, Pool& pool) {
  bool is_named = false;
  bool has_tls = false;
  for (const auto& [id, member] : map.members) {
    const FilePool* named = in_file_of(member, pool);
    is_named = is_named || named != nullptr;
    has_tls = has_tls || (named != nullptr && named->has_tls);
  }
  if (is_named) pool.is_plain_text = !has_tls;
}

Verdict check(const ClusterMap& map, const NotePools& change) {
  if (!map.members.contains(change.member)) return no_such("member");
  const auto is_too_long = [](const FilePool& pool) {
    return pool.name.size() > kMaxNameBytes || pool.client_address.size() > kMaxNameBytes ||
           pool.sentinel_address.size() > kMaxNameBytes;
  };
  if (change.pools.size() > kMaxPools || std::ranges::any_of(change.pools, is_too_long) ||
      !std::ranges::is_sorted(change.pools, {}, &FilePool::name)) {
    return refuse(RefusalKind::kInvalid, "the pools of a file are too many, or not in order");
  }
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const NotePools& change) {
  std::map<PoolSerial, std::vector<SessionId>> before;
  for (const auto& [serial, pool] : map.pools) before[serial] = possible_owners(map, pool);
  Member& member = map.members.at(change.member);
  member.has_named_pools = true;
  member.pools = change.pools;
  for (auto& [serial, pool] : map.pools) {
    note_plain_text(map, pool);
    if (possible_owners(map, pool) != before.at(serial)) spread_owners(map, pool);
  }
  return {number(change.member), 0};
}

}  // namespace steps

}  // namespace quorate::cluster
