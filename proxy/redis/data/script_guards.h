// ScriptGuards: one worker's cache of the guards of scripts (backends/redis/script_guard.h).
#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "backends/redis/script_guard.h"
#include "proxy/redis/common/relay_names.h"

namespace quorate::redis {

class ScriptGuards {
 public:
  explicit ScriptGuards(const Core& relay) : relay_(relay) {}

  /// Returns the guard for a script of `session` in session.pool; empty if it needs none. The view
  /// is valid until a call for another user or pool.
  std::string_view of(const Session& session) {
    if (session.user == nullptr && !session.uses_other_pool()) return {};
    Key key{session.user, {.is_confined = session.is_quorum()}};
    if (session.uses_other_pool()) {
      for (const relay::PrefixPlan& rule : relay_.pools[session.listener_pool].plan->prefixes) {
        key.second.route.push_back({rule.prefix, rule.target_pool == session.pool});
      }
    }
    if (const auto found = guards_.find(key); found != guards_.end()) return found->second;
    if (guards_.size() >= kMaxGuards) guards_.clear();
    return guards_[key] = script_guard(session.user.get(), key.second);
  }

 private:
  using Key = std::pair<std::shared_ptr<const wire::AclUser>, ScriptScope>;
  static constexpr size_t kMaxGuards = 1024;  // each reload creates new user objects

  const Core& relay_;
  std::map<Key, std::string> guards_;
};

}  // namespace quorate::redis
