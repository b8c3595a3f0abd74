// KeyQueues: the order of the transactions at the home. A transaction joins the lines of all its
// keys at once, and may begin when it is first in each. So transactions cannot deadlock or starve,
// and seldom meet each other's locks. The lines only save work: the locks give the safety.
#pragma once

#include <cstdint>
#include <span>
#include <unordered_map>
#include <vector>

namespace quorate::quorum {

class KeyQueues {
 public:
  using Waiter = uint32_t;

  /// Returns true if `member` is first in all its lines. `keys` are distinct hashes of its keys.
  bool join(Waiter waiter, std::span<const uint64_t> keys);
  /// Returns the members that have become first in all their lines.
  std::vector<Waiter> leave(Waiter waiter, std::span<const uint64_t> keys);

 private:
  std::unordered_map<uint64_t, std::vector<Waiter>> queues_;
  std::unordered_map<Waiter, uint32_t> behind_;  // the lines in which a member is not first
};

}  // namespace quorate::quorum
