// Looks for hidden keys (hidden_keys.h) before pools start for the first time. It only reads from
// the servers. A server that does not answer within two seconds is left to late_checker.h.
//
// Blocks for that long at most. Called at the start of the process, and on the thread of a reload.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "proxy/control/inspection/hidden_keys.h"

namespace quorate::control {

/// Returns the verdicts that have a text or unchecked servers, by pool. Leaves out the pools of
/// `started`. With `may_have_served`, the other pools may have started before, too.
std::map<std::string, FirstStartVerdict> check_first_starts(const config::Settings& settings,
                                                            const std::set<std::string>& started,
                                                            bool may_have_served);

/// Returns the verdicts of judge_db_zero(), by pool.
std::map<std::string, DbZeroVerdict> check_db_zero(const config::Settings& settings);

/// Checks one of servers_to_sample() after its pool has started. Returns nullopt if it is silent.
std::optional<FirstStartVerdict> check_late(const config::PoolSettings& pool,
                                            const KeySample& server);

}  // namespace quorate::control
