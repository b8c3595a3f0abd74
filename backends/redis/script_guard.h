// The guard: Lua code in front of a restricted user's script that checks each redis.call against
// the user's rules (scripts/guard.lua). A backend cannot check them: it knows only the proxy's own
// user.
//
// The guard hides `redis`, and every global that leads back to it, behind local variables. It adds
// no line, so the script keeps its line numbers.
#pragma once

#include <string>
#include <string_view>

#include "backends/wire/acl.h"

namespace quorate::redis {

/// Returns the guard for `user`; empty if the user may do everything that a script can do.
/// `is_confined` means that the script can reach only its declared keys, as in a quorum pool.
std::string script_guard(const wire::AclUser& user, bool is_confined);

/// Returns `script` with `guard` in front of its code. A "#!" line stays the first line.
std::string guarded_script(std::string_view guard, std::string_view script);

}  // namespace quorate::redis
