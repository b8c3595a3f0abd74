// Waits until the servers of a shard have done what a command asked for: a new server is in sync,
// or a drained primary has switched over. Interrupting the command stops neither.
#pragma once

#include <iosfwd>
#include <string>

#include <nlohmann/json_fwd.hpp>

namespace quorate::cli {

/// Returns the exit code. `done` is the proxy's reply to the change, with "pool", "index" and
/// "awaits". Gives up if the cluster refuses a server, or no switchover happens within a minute.
int await_shard(const std::string& admin, const nlohmann::ordered_json& done, std::ostream& err);

}  // namespace quorate::cli
