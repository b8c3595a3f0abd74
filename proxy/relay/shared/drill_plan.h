// DrillPlan: what the workers know about drills, for the sake of the canaries' keys.
#pragma once

#include <string>
#include <string_view>

#include "backends/wire/acl.h"
#include "consensus/base/time.h"

namespace quorate::relay {

/// The error for a wrong secret, behind the protocol's error code.
inline constexpr std::string_view kWrongDrillSecret = "no drill with this secret is running";

struct DrillPlan {
  /// The SHA-256 of the secret that makes a connection the drill's own. Empty if no drill runs.
  std::string secret_hash;
  /// Canary keys may exist until then: a drill that was killed has not deleted its keys.
  base::WallTime keys_until{};

  bool is_running() const { return !secret_hash.empty(); }
  bool may_have_keys(base::WallTime now) const { return is_running() || now < keys_until; }

  bool accepts(std::string_view secret) const { return wire::sha256_hex(secret) == secret_hash; }
};

}  // namespace quorate::relay
