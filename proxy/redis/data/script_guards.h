// ScriptGuards: one worker's cache of the guard of each user (backends/redis/script_guard.h).
#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "backends/redis/script_guard.h"
#include "proxy/session/session.h"

namespace quorate::redis {

class ScriptGuards {
 public:
  /// Returns the guard for the scripts of `session`; empty if they need none. The view is valid
  /// until a call for another user.
  std::string_view of(const session::Session& session) {
    if (session.user == nullptr) return {};
    auto& guards = session.versioned() ? versioned_ : plain_;
    if (const auto found = guards.find(session.user); found != guards.end()) return found->second;
    if (guards.size() >= kMostUsers) guards.clear();
    return guards[session.user] = script_guard(*session.user, session.versioned());
  }

 private:
  static constexpr size_t kMostUsers = 1024;  // each reload creates new user objects

  // Rules by prefix take one user to pools of both kinds.
  std::map<std::shared_ptr<const wire::AclUser>, std::string> plain_, versioned_;
};

}  // namespace quorate::redis
