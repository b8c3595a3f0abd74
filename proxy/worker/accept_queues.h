// AcceptQueues: gives the connections of one listening socket to the workers in turn.
//
// The kernel spreads TCP connections over one socket for each worker. A unix socket, and a socket
// of the service manager, is the same for all workers, and the first that wakes would accept a
// whole burst. So the worker that accepts a connection puts it into the queue of the next worker.
//
// Invariant: a queued connection is served. A queue is open before its worker listens, and the
// worker empties it when it stops listening. So a reload, a drain or an upgrade loses none.
//
// WorkerListeners calls it, on the threads of all workers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <mutex>
#include <vector>

#include "proxy/common/descriptor.h"

namespace quorate::worker {

class AcceptQueues {
 public:
  /// A worker with so many connections in its queue gets no more.
  static constexpr size_t kMaxQueued = 128;

  explicit AcceptQueues(uint32_t workers) : queues_(workers) {}

  /// Returns true if another worker gets a copy of `socket`. Otherwise `worker` must serve it.
  bool pass_on(uint32_t worker, int socket);
  /// From now on, any thread calls `wake` when the worker's queue has connections.
  void open(uint32_t worker, std::function<void()> wake);
  /// Adds no more to the worker's queue. take() must follow.
  void close(uint32_t worker);
  std::vector<common::Descriptor> take(uint32_t worker);

 private:
  struct Queue {
    std::vector<common::Descriptor> sockets;
    std::function<void()> wake;
    bool is_closed = false;
  };

  std::mutex mutex_;
  std::vector<Queue> queues_;  // by worker
  size_t next_ = 0;
};

}  // namespace quorate::worker
