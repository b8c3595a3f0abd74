// Shortens the long loops of unit tests in `make test`, which sets QUORATE_CASES=quick. Every other
// run does the whole work: `make test-all`, the sanitizers of `make check`, and a plain ctest.
#pragma once

#include <cstdlib>
#include <string_view>

namespace quorate::test {

inline bool is_quick() {
  static const char* const cases = std::getenv("QUORATE_CASES");
  return cases != nullptr && std::string_view(cases) == "quick";
}

/// Returns the number of random tries: `count`, or in a quick run a tenth of it, rounded up.
template <class Number>
Number effort(Number count) {
  return is_quick() ? (count + 9) / 10 : count;
}

/// Returns the step of a loop over all positions. It is a prime in a quick run, so that the loop
/// still meets each bit of a byte.
inline unsigned stride() { return is_quick() ? 11 : 1; }

}  // namespace quorate::test
