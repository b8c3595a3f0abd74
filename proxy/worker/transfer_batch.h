// The clients of an upgrade, on their way between a worker and the control thread.
#pragma once

#include <cstdint>
#include <vector>

#include "proxy/common/descriptor.h"
#include "proxy/session/moved_client.h"

namespace quorate::worker {

struct TransferredClient {
  common::Descriptor socket;
  session::MovedClient client;
};

/// What a worker reports whenever the number of its clients has changed.
struct TransferBatch {
  std::vector<TransferredClient> leaving;
  uint32_t staying = 0;
};

}  // namespace quorate::worker
