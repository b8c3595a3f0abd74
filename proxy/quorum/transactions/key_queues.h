// KeyQueues: the order of the transactions at the transaction coordinator. A transaction joins the
// queues of all its keys at once, and may begin when it is first in each. So transactions cannot
// deadlock or starve, and seldom meet each other's locks. The queues only save work: the locks give
// the safety.
#pragma once

#include <cstdint>
#include <span>
#include <unordered_map>
#include <vector>

namespace quorate::quorum {

class KeyQueues {
 public:
  using Waiter = uint32_t;

  /// Returns true if `waiter` is first in all its queues. `keys` are distinct hashes of its keys.
  bool join(Waiter waiter, std::span<const uint64_t> keys);
  /// Returns the waiters that have become first in all their queues.
  std::vector<Waiter> leave(Waiter waiter, std::span<const uint64_t> keys);

 private:
  std::unordered_map<uint64_t, std::vector<Waiter>> queues_;
  std::unordered_map<Waiter, uint32_t> behind_;  // the queues in which it is not first
};

}  // namespace quorate::quorum
