// ScriptTransfer: sends the cached scripts to the new process, so that EVALSHA goes on there.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "proxy/process/upgrade/channel.h"
#include "proxy/relay/shared/script_cache.h"
#include "proxy/relay/shared/serving_plan.h"

namespace quorate::process::upgrade {

class ScriptTransfer {
 public:
  /// Sends the scripts that were not sent yet.
  void send_new(const relay::ScriptCache& cache, const relay::ServingPlan& plan, Channel& channel);

 private:
  uint64_t puts_ = 0;
  std::map<cluster::PoolId, std::set<std::string>> sent_;  // only scripts that are in the cache
};

}  // namespace quorate::process::upgrade
