// Looks whether the servers have what a plan needs: it tries their commands, lists their
// search indexes, and scans the types and sizes of their keys. It changes nothing, and keeps one
// page of keys.
//
// It blocks for about ten seconds at most, and says what it has not seen by then. Called by
// ServerCheck, on a thread.
#pragma once

#include <string>
#include <vector>

#include "proxy/control/inspection/plan_needs.h"

namespace quorate::control {

enum class CheckScope : uint8_t {
  kCommand,      ///< a single command, which may wait for a server
  kApply,        ///< a whole plan: its later steps would not come after such a wait
  kStepOfApply,  ///< only the commands, because the data was judged for the whole plan
};

struct NeedsVerdict {
  std::vector<std::string> refusals{};  ///< each names the server, the problem and the remedy
  std::vector<std::string> unknown{};   ///< what was not checked, and other warnings
};

/// `settings` has the logins of the servers.
NeedsVerdict check_needs(const std::map<std::string, PoolNeeds>& pools,
                         const config::Settings& settings, CheckScope scope);

}  // namespace quorate::control
