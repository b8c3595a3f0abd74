#include "proxy/session/client_routing.h"

#include <doctest/doctest.h>

namespace quorate::session {
namespace {

/// Returns the state after many keys in each of the first `ranges` ranges.
ClientRouting after_own_ranges(int ranges, float share) {
  ClientRouting routing;
  for (int slot = 0; slot < ranges * cluster::kSlotsInRange; ++slot) {
    routing.on_own_slot(static_cast<uint16_t>(slot), share);
  }
  return routing;
}

TEST_CASE("a connection with keys of this proxy in many ranges is routed, and stays so") {
  ClientRouting routing = after_own_ranges(31, 0.5F);
  CHECK(routing.on_other_slot());
  CHECK(routing.on_other_slot());
}

TEST_CASE("keys in few ranges, or at the only owner, do not show that a client is routed") {
  CHECK_FALSE(after_own_ranges(25, 0.5F).on_other_slot());
  CHECK_FALSE(after_own_ranges(128, 1).on_other_slot());
}

TEST_CASE("a client that began with a key of another proxy is never redirected") {
  ClientRouting routing;
  CHECK_FALSE(routing.on_other_slot());
  for (uint16_t slot = 0; slot < cluster::kSlots; ++slot) routing.on_own_slot(slot, 0.1F);
  CHECK_FALSE(routing.on_other_slot());
  CHECK(routing.is_ordinary());
}

}  // namespace
}  // namespace quorate::session
