// Arithmetic for numbers that come from a socket, and so may have any value.
#pragma once

#include <concepts>
#include <limits>

namespace quorate::base {

/// Returns a + b, or the nearest value of T if the sum does not fit.
template <std::integral T>
constexpr T saturating_add(T a, T b) {
  T sum{};
  if (!__builtin_add_overflow(a, b, &sum)) return sum;
  return b > 0 ? std::numeric_limits<T>::max() : std::numeric_limits<T>::min();
}

}  // namespace quorate::base
