// Lists the members whose names are in a data directory, committed or not. Pure.
//
// A founder announces its name only after it has the cluster's id on disk. So a peer that has a
// listed number but no cluster id has lost its disk. The map has the same names, but after a
// restart the map is empty until an entry is committed.
#pragma once

#include <map>
#include <string>

#include "consensus/raft/entry.h"

namespace quorate::member {

std::map<raft::MemberId, std::string> named_in(const raft::Durable& durable);

}  // namespace quorate::member
