// Texts for operators: the group's events as log lines, and the outcome of a request.
#pragma once

#include <string>
#include <vector>

#include "consensus/cluster/cluster_map.h"
#include "consensus/group/output.h"

namespace quorate::member {

void log_events(const std::vector<group::Event>& events);

/// Returns the member's name, or its number if the map has no name yet.
std::string name_of(const cluster::ClusterMap& map, raft::MemberId id);

/// Returns "done", or the reason for any other outcome.
std::string text_of(const group::Outcome& outcome);

}  // namespace quorate::member
