// The guard: Lua code in front of a restricted user's script that checks each redis.call against
// the user's rules (scripts/guard.lua). A backend cannot check them: it knows only the proxy's own
// user. A script that a prefix rule sends to another pool gets a guard, too: there it may use only
// the keys that the rules put into that pool.
//
// The guard hides `redis`, and every global that leads back to it, behind local variables. It adds
// no line, so the script keeps its line numbers.
#pragma once

#include <compare>
#include <string>
#include <string_view>
#include <vector>

#include "backends/wire/acl.h"

namespace quorate::redis {

/// The place where a script runs.
struct ScriptScope {
  struct Prefix {
    std::string text;
    bool leads_here = false;  ///< the rule names the pool in which the script runs

    auto operator<=>(const Prefix&) const = default;  // NOLINT(modernize-use-nullptr)
  };

  bool is_confined = false;  ///< the script can reach only its declared keys, as in a quorum pool
  /// All prefix rules of the client's own pool. Empty if the script runs in that pool.
  std::vector<Prefix> route{};

  auto operator<=>(const ScriptScope&) const = default;  // NOLINT(modernize-use-nullptr)
};

/// Returns the guard; empty if the script may do everything that a script can do. `user` is nullptr
/// for a client without restrictions.
std::string script_guard(const wire::AclUser* user, const ScriptScope& scope);

/// Returns `script` with `guard` in front of its code. A "#!" line stays the first line.
std::string guarded_script(std::string_view guard, std::string_view script);
/// Returns the code of `script`, without a "#!" line, and without `guard` if it has that.
std::string_view behind_guard(std::string_view guard, std::string_view script);

/// Returns a Lua literal on one line.
std::string lua_string(std::string_view bytes);
/// Returns the field `route` of a guard's rules, with a comma behind it.
std::string route_rules(std::vector<ScriptScope::Prefix> route);

}  // namespace quorate::redis
