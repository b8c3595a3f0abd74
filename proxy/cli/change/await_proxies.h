// Which proxies know a change, and the wait for a change that no proxy may miss: a stronger
// consistency, a prefix rule, or another ring of shards.
#pragma once

#include <cstdint>
#include <iosfwd>
#include <optional>
#include <string>
#include <vector>

#include "proxy/admin/command_replies.h"

namespace quorate::cli {

struct LaggingProxy {
  std::string name;
  bool is_down = false;  ///< the leader does not hear it
};

/// Returns the proxies that have not applied the log entry `index`, or nullopt if no leader
/// answers.
std::optional<std::vector<LaggingProxy>> proxies_without(const std::string& admin, uint64_t index);

/// Returns the exit code. Waits until every proxy obeys the change, or is fenced at the servers.
/// Only Redis shards with replicas can fence. `done` is the reply to the change, with `awaits`.
int await_proxies(const std::string& admin, const admin::ChangeReply& done, std::ostream& err);

}  // namespace quorate::cli
