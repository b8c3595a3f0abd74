// OwnEventFilter: the filter that hides the keyspace events of backups and of `pool reencrypt`.
// After QUORATE HIDE, their commands become scripts that put markers around these events
// (backends/redis/events/keyspace_event.h). Each worker then drops the events.
#pragma once

#include <optional>
#include <string>

#include "proxy/redis/data/scripts.h"
#include "proxy/redis/filters/filter.h"

namespace quorate::redis {

class OwnEventFilter final : public Filter {
 public:
  explicit OwnEventFilter(Scripts& scripts) : scripts_(scripts) {}

  bool is_needed(const PoolPlan& pool) const override { return !pool.is_quorum(); }
  DispatchResult run(const Command& command, const Next& next) override;

 private:
  /// Returns nullopt unless the command is a write of `pool reencrypt`.
  std::optional<std::string> marked_rewrite(const Command& command);

  Scripts& scripts_;
};

}  // namespace quorate::redis
