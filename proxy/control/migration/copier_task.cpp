#include "proxy/control/migration/copier_task.h"

#include <algorithm>
#include <utility>

#include "backends/redis/placement_guard.h"
#include "proxy/control/mutation.h"

namespace quorate::control {

bool ProxyWait::goes_on(size_t older, base::Instant now) {
  if (older < std::exchange(older_, older)) last_progress_ = now;
  return older > 0 && now < deadline_ && now < last_progress_ + grace_;
}

base::Duration ProxyWait::interval(base::Instant now) const {
  return std::min((now - began_) / 8, deadline_ - now);
}

void renew_guard(std::string expected, const ring::PlacementSpec* placement,
                 const std::function<std::string(const std::string&)>& exchange) {
  const auto renewed = [placement](const std::string& code) {
    return placement == nullptr ? redis::unguarded_library(code)
                                : redis::guarded_library(*placement, code);
  };
  // A server cannot compare and set a library. So a client's newer version is put back.
  for (std::string wanted = renewed(expected); wanted != expected;) {
    const std::string found = exchange(wanted);
    if (found == expected || mutated(ControlMutation::kOverwriteNewerLibrary)) break;
    expected = std::exchange(wanted, renewed(found));
  }
}

}  // namespace quorate::control
