// Waits until the servers of a shard have done what a command asked for: a new server counts, or a
// drained primary has handed over the lead. Interrupting the command stops neither.
#pragma once

#include <iosfwd>
#include <string>

#include <nlohmann/json_fwd.hpp>

namespace quorate::cli {

/// Returns the exit code. `done` is the proxy's reply to the change, with "pool", "index" and
/// "awaits". Gives up if the cluster refuses a server, or the lead does not move for a minute.
int await_shard(const std::string& admin, const nlohmann::ordered_json& done, std::ostream& err);

}  // namespace quorate::cli
