#include "proxy/control/migration/copier_task.h"

#include <utility>

#include "backends/redis/placement_guard.h"
#include "proxy/control/mutation.h"

namespace quorate::control {

void remove_guard(std::string expected,
                  const std::function<std::string(const std::string&)>& exchange) {
  // A server cannot compare and set a library. So a client's newer version is put back.
  for (std::string wanted = redis::unguarded_library(expected); wanted != expected;) {
    const std::string found = exchange(wanted);
    if (found == expected || mutated(ControlMutation::kOverwriteNewerLibrary)) break;
    expected = std::exchange(wanted, redis::unguarded_library(found));
  }
}

}  // namespace quorate::control
