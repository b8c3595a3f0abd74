// Looks for hidden keys (hidden_keys.h) before pools start for the first time. It only reads from
// the servers. A server that does not answer within two seconds is left out.
//
// Blocks for that long at most. Called at the start of the process, and on the thread of a reload.
#pragma once

#include <map>
#include <set>
#include <string>

#include "proxy/control/inspection/hidden_keys.h"

namespace quorate::control {

/// Returns the verdicts that have a text, by pool. Leaves out the pools of `started`. With
/// `may_have_served`, the other pools may have started before, too.
std::map<std::string, FirstStartVerdict> check_first_starts(const config::Settings& settings,
                                                            const std::set<std::string>& started,
                                                            bool may_have_served);

}  // namespace quorate::control
