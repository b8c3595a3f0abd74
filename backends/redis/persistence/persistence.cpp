#include "backends/redis/persistence/persistence.h"

namespace quorate::redis {

cluster::Persistence persistence_of(
    const std::function<std::optional<std::string_view>(std::string_view name)>& value_of) {
  using enum cluster::Persistence;
  for (const std::string_view name : kPersistenceSettings) {
    if (!value_of(name)) return kUnknown;
  }
  if (value_of("appendonly") != "yes") return value_of("save") == "" ? kNone : kSnapshots;
  if (value_of("appendfsync") == "no" || value_of("no-appendfsync-on-rewrite") == "yes")
    return kUnsyncedLog;
  return value_of("appendfsync") == "always" ? kAlways : kEverySecond;
}

}  // namespace quorate::redis
