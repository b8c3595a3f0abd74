// Planted faults, which show that the tests would notice a broken rule.
//
// mutated() is false at compile time in everything that is shipped. Only the programs that `make
// mutations` builds (-DQUORATE_MUTATIONS) read the number of one fault from the environment.
// Each layer lists its faults in its own mutation.h and continues the numbers of the layer below.
#pragma once

#ifdef QUORATE_MUTATIONS
#include <cstdlib>
#endif

namespace quorate::base {

#ifdef QUORATE_MUTATIONS
inline const int planted_mutation = [] {
  const char* number = std::getenv("QUORATE_MUTATION");
  return number == nullptr ? 0 : std::atoi(number);
}();
bool mutated(auto mutation) { return static_cast<int>(mutation) == planted_mutation; }
#else
constexpr bool mutated(auto /*mutation*/) { return false; }
#endif

}  // namespace quorate::base
