// DrillPlan: what the workers know about drills, for the sake of the canaries' keys.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "consensus/base/time.h"

namespace quorate::relay {

/// The error for a wrong secret, behind the protocol's error code.
inline constexpr std::string_view kWrongDrillSecret = "no drill with this secret is running";

struct DrillPlan {
  /// Makes a connection the drill's own. Empty if no drill runs.
  std::string secret;
  /// Canary keys may exist until then: a drill that was killed has not deleted its keys.
  base::WallTime keys_until{};

  bool is_running() const { return !secret.empty(); }
  bool may_have_keys(base::WallTime now) const { return is_running() || now < keys_until; }

  /// The time that this takes does not depend on where `given` differs from the secret.
  bool accepts(std::string_view given) const {
    if (!is_running() || given.size() != secret.size()) return false;
    unsigned difference = 0;
    for (size_t i = 0; i < secret.size(); ++i) {
      difference |= static_cast<unsigned char>(given[i] ^ secret[i]);
    }
    return difference == 0;
  }
};

}  // namespace quorate::relay
