// Tour: presses the playground's keys in turn, for `--tour`. Pure.
//
// Each disruption comes when all is healthy, and is undone a few seconds later. A cut ends by
// itself.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <optional>
#include <string_view>

#include "consensus/base/time.h"
#include "proxy/cli/playground/scene.h"

namespace quorate::cli::playground {

class Tour {
 public:
  explicit Tour(base::Instant now) : due_(now + kPause) {}

  /// Returns the key to press now, if there is one. The tour ends with 'q'.
  std::optional<char> next_key(const Scene& scene, base::Instant now) {
    if (kKeys[next_] == 'l' && scene.leases) ++next_;  // the key would stop the load
    const char key = kKeys[next_];
    const bool is_well = scene.is_healthy && !scene.has_drill &&
                         std::ranges::all_of(scene.instances, &Instance::is_well);
    if (now < due_ || (key != 'r' && !is_well)) return std::nullopt;
    next_ = std::min(next_ + 1, kKeys.size() - 1);
    due_ = now + kPause;
    return key;
  }

 private:
  static constexpr std::string_view kKeys = "krprzrlnq";
  static constexpr base::Duration kPause = std::chrono::seconds(3);

  size_t next_ = 0;
  base::Instant due_;
};

}  // namespace quorate::cli::playground
