#include "proxy/redis/filters/flush_filter.h"

#include <string>
#include <string_view>
#include <vector>

#include "backends/wire/resp_write.h"

namespace quorate::redis {

bool FlushFilter::is_needed(const PoolPlan& pool) const {
  return !pool.is_quorum() && relay_.pools.plan().names_databases(pool);
}

DispatchResult FlushFilter::run(const Command& command, const Next& next) {
  if (command.spec.id != wire::RedisCommand::kFlushall ||
      !is_needed(*relay_.pools[command.session.pool].plan)) {
    return next(command);
  }
  std::vector<std::string_view> words(command.arguments.begin(), command.arguments.end());
  words.front() = "FLUSHDB";
  std::string raw;
  wire::append_command(raw, words);
  return next({command.session, wire::spec_of(wire::RedisCommand::kFlushdb), words, raw});
}

}  // namespace quorate::redis
