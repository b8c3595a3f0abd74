#include "backends/redis/persistence/persistence.h"

#include <array>
#include <string>

namespace quorate::redis {

cluster::Persistence persistence_of(const std::function<wire::RespTree(size_t index)>& reply_for) {
  using enum cluster::Persistence;
  std::array<std::string, std::size(kPersistenceSettings)> values;
  for (size_t i = 0; i < values.size(); ++i) {
    const wire::RespTree reply = reply_for(i);
    if (reply.elements.size() != 2) return kUnknown;
    values[i] = reply.elements[1].text;
  }
  const auto& [save, appendonly, appendfsync, no_sync_on_rewrite] = values;
  if (appendonly != "yes") return save.empty() ? kNone : kSnapshots;
  if (appendfsync == "no" || no_sync_on_rewrite == "yes") return kUnsyncedLog;
  return appendfsync == "always" ? kAlways : kEverySecond;
}

}  // namespace quorate::redis
