// The placement guard: Lua code in front of a script that makes each redis.call fail whose key may
// live on another backend, as a node of Redis Cluster does (scripts/placement.lua).
//
// A sharded key passes if its hash tag, or else its name, is that of a declared sharded key. Any
// other key passes if the call declares such a key, or none at all. The rule does not depend on the
// nodes, so it also holds for a call that is sent elsewhere after a migration.
// The guard finds mistakes; unlike that of script_guard.h, it does not stop an attacker.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "backends/redis/script_analysis.h"
#include "backends/redis/script_guard.h"
#include "consensus/ring/placement.h"

namespace quorate::redis {

struct PlacementRules {
  const ring::PlacementSpec* placement = nullptr;  ///< null if the server has all keys of its pool
  std::vector<ScriptScope::Prefix> route{};        ///< the pool's prefix rules
};

/// Returns the guard for guarded_script(). With `hides_key`, the script does not see the call's
/// only key, which the proxy has added.
std::string placement_guard(const PlacementRules& rules, const ScriptAnalysis& script,
                            bool hides_key);

/// Returns true if the script has a guard with the rules of this placement.
bool has_guard_for(const ring::PlacementSpec& placement, std::string_view script);

/// Returns the code for FUNCTION LOAD with a guard for all of its functions, if they need one.
std::string guarded_library(const ring::PlacementSpec& placement, std::string_view code);
/// Returns the code without the guard of guarded_library(), if it has one.
std::string unguarded_library(std::string_view code);

}  // namespace quorate::redis
