// Swarm testing (Groce et al., ISSTA 2012): each world has its own subset of the kinds of faults,
// because a fault that is always on can hide a bug that other faults would show.
#pragma once

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <utility>
#include <vector>

namespace quorate::kit {

/// Returns a subset of `all`, in which each kind is repeated by its weight: 1, 4 or 16 times. So a
/// world takes a random element for each fault. More than half of the subsets have at most three
/// kinds; the others have any size. `random` needs below(). REQUIRES: `all` is not empty.
template <class Kinds, class Random>
auto draw_swarm(const Kinds& all, Random& random) {
  std::vector kinds(std::begin(all), std::end(all));
  const size_t most = random.below(2) == 0 ? std::min<size_t>(3, kinds.size()) : kinds.size();
  const size_t count = 1 + random.below(most);
  decltype(kinds) swarm;
  for (size_t i = 0; i < count; ++i) {
    std::swap(kinds[i], kinds[i + random.below(kinds.size() - i)]);
    swarm.insert(swarm.end(), size_t{1} << (2 * random.below(3)), kinds[i]);
  }
  return swarm;
}

/// Returns the values of an enum that lie below `end`.
template <class Kind>
std::vector<Kind> kinds_below(Kind end) {
  std::vector<Kind> kinds(static_cast<size_t>(end));
  for (size_t i = 0; i < kinds.size(); ++i) kinds[i] = static_cast<Kind>(i);
  return kinds;
}

}  // namespace quorate::kit
