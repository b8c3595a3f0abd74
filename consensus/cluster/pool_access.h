// Which members may connect to the servers of a pool.
//
// Only a member's own file has the TLS profile for a server. Each voter records in the map which
// pools its file has (NotePools). A member whose file lacks a pool connects only if the pool is
// known to need no TLS. Otherwise that member
//
//  - does not check the pool's servers, so the other voters decide (group/ejection_vote.h);
//  - owns none of the pool's slots;
//  - transfers the leadership, because the leader admits servers and promotes replicas.
//
// Only a member whose file has the mac_key of a byzantine pool owns slots of that pool.
//
// Pure.
#pragma once

#include <optional>

#include "consensus/cluster/cluster_map.h"

namespace quorate::cluster {

/// Returns what the member has recorded about the pool, or nullptr.
const FilePool* in_file_of(const Member& member, const Pool& pool);
/// Returns false if the member's file lacks the pool, and the servers may need TLS. A member that
/// has not named its pools counts as having all.
bool may_connect(const ClusterMap& map, MemberId member, const Pool& pool);
/// Returns true if the session owns no slots of the pool because of broken links.
bool is_excluded(const Pool& pool, SessionId session);
/// Returns true if the session has all that an owner of the pool's slots needs.
bool can_coordinate(const ClusterMap& map, const Session& session, const Pool& pool);
/// Returns true if the session may own slots of the pool.
bool may_own_slots(const ClusterMap& map, const Session& session, const Pool& pool);
/// Returns true if the member is in Pool::distant_voters.
bool is_distant(const Pool& pool, MemberId member);
/// Returns true if HandOverSlots would move a slot of the pool.
bool has_slots_to_hand_over(const ClusterMap& map, const Pool& pool, SessionId session);

/// Returns a running voter that may connect to more pools with copies than `leader`.
std::optional<MemberId> better_leader(const ClusterMap& map, MemberId leader);

}  // namespace quorate::cluster
