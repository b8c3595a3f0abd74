// Serving plans for tests: pools of backends called A, B, C …, placed so that keys a, b, c … (or
// tags {a}, {b} …) belong to them.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "proxy/relay/shared/serving_plan.h"

namespace quorate::simulation {

struct BackendSpec {
  char letter = 'A';
  bool ejected = false;
  bool on_ring = true;
  std::string user{};
  std::string password{};
  uint16_t database = 0;
  std::string run_id{};
  std::string shard{};    ///< the name on the ring, if it is not the letter
  bool is_member = true;  ///< false for a server of a shard that is not primary
  uint32_t reuses = 0;
};

/// Returns the configuration's default pool settings.
relay::PoolPlan default_settings(cluster::Protocol protocol);

/// Returns a plan with one pool of only the listed backends. A backend's id is its letter's
/// position in the alphabet. With up to four consecutive backends from A, key "a" belongs to A, key
/// "b" to B, and so on. If only some backends are members, key "a" belongs to the first member.
std::shared_ptr<const relay::ServingPlan> make_plan(const relay::PoolPlan& settings,
                                                    const std::vector<BackendSpec>& backends);

}  // namespace quorate::simulation
