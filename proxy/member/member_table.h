// The table of `quorate member list`, which only the leader can fill. Pure. Called by Voter.
#pragma once

#include "consensus/group/group.h"
#include "proxy/member/membership.h"

namespace quorate::member {

/// REQUIRES: `leader` leads, and has the id `self`.
MemberTable table_of(const group::Group& leader, raft::MemberId self,
                     const cluster::ClusterMap& map, base::Instant now);

}  // namespace quorate::member
