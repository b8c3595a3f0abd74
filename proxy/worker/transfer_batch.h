// The clients of an upgrade, on their way between a worker and the control thread.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "proxy/common/descriptor.h"
#include "proxy/session/moved_client.h"

namespace quorate::worker {

struct TransferredClient {
  common::Descriptor socket;  ///< not open for a client that was announced
  session::MovedClient client;
  /// For an announcement in the new process: tells whether the worker has subscribed.
  std::function<void(bool)> answer{};
};

/// What a worker reports whenever the number of its clients has changed.
struct TransferBatch {
  std::vector<TransferredClient> leaving;
  std::vector<uint64_t> withdrawn;  ///< the ids of announced clients that will not come
  uint32_t staying = 0;
};

}  // namespace quorate::worker
