// FactsPublisher: adds one worker's counters to the sums of the process, which INFO shows. It runs
// once per turn of the loop, so that no request touches an atomic variable.
#pragma once

#include <cstdint>
#include <vector>

#include "proxy/relay/clients/clients.h"
#include "proxy/relay/pools.h"
#include "proxy/relay/shared/process_facts.h"

namespace quorate::worker {

class FactsPublisher {
 public:
  FactsPublisher(const relay::Pools& pools, const relay::Clients& clients,
                 relay::ProcessFacts& facts)
      : pools_(pools), clients_(clients), facts_(facts) {}

  /// Adds the changes since the last call.
  void publish();

 private:
  void publish_blocked();

  const relay::Pools& pools_;
  const relay::Clients& clients_;
  relay::ProcessFacts& facts_;

  // The values that were last published.
  relay::Pools::Totals totals_;
  uint64_t blocked_changes_ = 0;
  std::vector<uint64_t> blocked_;  // by PoolId
};

}  // namespace quorate::worker
