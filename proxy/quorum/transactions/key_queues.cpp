#include "proxy/quorum/transactions/key_queues.h"

#include <algorithm>

namespace quorate::quorum {

bool KeyQueues::join(Waiter waiter, std::span<const uint64_t> keys) {
  uint32_t behind = 0;
  for (const uint64_t key : keys) {
    std::vector<Waiter>& queue = queues_[key];
    if (!queue.empty()) ++behind;
    queue.push_back(waiter);
  }
  if (behind != 0) behind_[waiter] = behind;
  return behind == 0;
}

std::vector<KeyQueues::Waiter> KeyQueues::leave(Waiter waiter, std::span<const uint64_t> keys) {
  std::vector<Waiter> first;
  behind_.erase(waiter);
  for (const uint64_t key : keys) {
    std::vector<Waiter>& queue = queues_.at(key);
    const bool was_first = queue.front() == waiter;
    queue.erase(std::ranges::find(queue, waiter));
    if (queue.empty()) {
      queues_.erase(key);
    } else if (was_first && --behind_.at(queue.front()) == 0) {
      behind_.erase(queue.front());
      first.push_back(queue.front());
    }
  }
  return first;
}

}  // namespace quorate::quorum
