// PerCommand: a value that a command family keeps for the waiting command of each session, such as
// a backend's answer. The value must be erased when the command is done or the session ends, so
// RedisDialect::drop_answers() must reach every family that has a PerCommand.
#pragma once

#include <cstdint>
#include <optional>
#include <unordered_map>
#include <utility>

#include "proxy/redis/common/relay_names.h"
#include "proxy/session/session.h"

namespace quorate::redis {

template <class Value>
class PerCommand {
 public:
  /// Returns the session's value, which is created if necessary.
  Value& operator[](const Session& session) { return by_client_[session.client_id]; }
  /// Returns nullptr if the session has no value.
  Value* find(const Session& session) {
    const auto found = by_client_.find(session.client_id);
    return found == by_client_.end() ? nullptr : &found->second;
  }
  /// Returns the session's value, if any, and erases the entry.
  std::optional<Value> take(const Session& session) {
    auto entry = by_client_.extract(session.client_id);
    if (entry.empty()) return std::nullopt;
    return std::move(entry.mapped());
  }
  void erase(const Session& session) {
    if (!by_client_.empty()) [[unlikely]]
      by_client_.erase(session.client_id);
  }

 private:
  std::unordered_map<uint64_t, Value> by_client_;
};

}  // namespace quorate::redis
