#include "proxy/process/upgrade/script_transfer.h"

#include <utility>

namespace quorate::process::upgrade {

void ScriptTransfer::send_new(const relay::ScriptCache& cache, const relay::ServingPlan& plan,
                              Channel& channel) {
  const uint64_t puts = cache.puts();
  if (std::exchange(puts_, puts) == puts) return;
  for (const auto& pool : plan.pools) {
    if (pool == nullptr) continue;
    const std::set<std::string> before = std::exchange(sent_[pool->id], {});
    for (std::string& name : cache.names(pool->id)) {
      const auto body = before.contains(name) ? nullptr : cache.find(pool->id, name);
      if (body != nullptr) channel.send(Script{pool->name, *body});
      sent_[pool->id].insert(std::move(name));
    }
  }
}

}  // namespace quorate::process::upgrade
