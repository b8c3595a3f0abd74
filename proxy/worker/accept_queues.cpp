#include "proxy/worker/accept_queues.h"

#include <utility>

namespace quorate::worker {

bool AcceptQueues::pass_on(uint32_t worker, int socket) {
  const std::lock_guard lock(mutex_);
  // The search ends at `worker`, at the latest.
  for (size_t turn = next_++ % queues_.size(); turn != worker; turn = next_++ % queues_.size()) {
    Queue& queue = queues_[turn];
    if (queue.is_closed || queue.sockets.size() >= kMaxQueued) continue;
    common::Descriptor copy = common::Descriptor::copy_of(socket);
    if (!copy.is_open()) return false;
    queue.sockets.push_back(std::move(copy));
    if (queue.wake) queue.wake();
    return true;
  }
  return false;
}

void AcceptQueues::open(uint32_t worker, std::function<void()> wake) {
  const std::lock_guard lock(mutex_);
  Queue& queue = queues_[worker];
  queue.wake = std::move(wake);
  if (!queue.sockets.empty()) queue.wake();
}

void AcceptQueues::close(uint32_t worker) {
  const std::lock_guard lock(mutex_);
  queues_[worker].is_closed = true;
}

std::vector<common::Descriptor> AcceptQueues::take(uint32_t worker) {
  const std::lock_guard lock(mutex_);
  return std::exchange(queues_[worker].sockets, {});
}

}  // namespace quorate::worker
