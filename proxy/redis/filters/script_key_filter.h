// ScriptKeyFilter: keeps a script from using keys of other backends, or of other pools. A script
// that is known to use only its KEYS passes unchanged. For the others:
//
//   EVAL script     is sent with its guard in front (backends/redis/placement_guard.h)
//   EVALSHA name    names that guarded script, which Scripts loads like any other
//   … without KEYS  gets the first key that its text or its arguments show, and so runs there
//
// The proxy must know the text. So EVALSHA of another script gets -NOSCRIPT, and SCRIPT EXISTS is
// answered from the ScriptCache.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "backends/redis/script_keys.h"
#include "proxy/redis/busy/script_calls.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/data/scripts.h"
#include "proxy/redis/filters/filter.h"

namespace quorate::redis {

struct ScriptKeyFilterDependencies {
  Core& relay_;
  ScriptCalls& calls_;
  OwnReplies& replies_;
  Scripts& scripts_;
};

class ScriptKeyFilter final : public Filter, public Receiver, ScriptKeyFilterDependencies {
 public:
  explicit ScriptKeyFilter(const ScriptKeyFilterDependencies& dependencies)
      : Receiver(dependencies.relay_.receivers), ScriptKeyFilterDependencies(dependencies) {}

  bool is_needed(const PoolPlan& pool) const override {
    return pool.guards_placement() || pool.routes_keys;
  }
  DispatchResult run(const Command& command, const Next& next) override;
  void on_plan() override { known_.clear(); }
  /// Returns `commands` with the guards that their scripts need now, or nullopt if they lack none.
  /// They have passed this filter before, perhaps while one backend of `pool` had all keys, or
  /// under other sharded_prefixes.
  std::optional<std::string> add_guards(Session& session, cluster::PoolId pool,
                                        std::string_view commands);

 private:
  struct Script {
    std::string name;
    std::string guard;                  ///< empty if the script needs none
    std::string guarded_name;           ///< only for EVALSHA
    std::vector<ScriptKey> keys;        ///< only for a call without KEYS
    std::optional<uint64_t> cached_at;  ///< cache_changes() when the cache had the script
  };

  /// Returns true if a prefix rule may put a key of the session's script into another pool.
  bool checks_route(const Session& session) const;
  bool may_lack_guard(const PoolPlan& pool, const Command& command) const;
  DispatchResult call(const Command& command, const Next& next);
  /// Returns nullptr for a name that the cache lacks. The result is valid until the next call.
  const Script* script_of(const Command& command);
  Script examine(const Command& command, std::string_view text);
  /// Returns false if the cache lacks the script. Stores that of an EVAL that can run.
  bool keep_cached(const Command& command, const Script& script);
  uint64_t cache_changes() const;
  /// Returns the key that chooses the backend of a call without KEYS, if there is one.
  std::optional<std::string_view> implied_key(const Command& command, const Script& script);
  /// Passes the call on with another script or name, and perhaps with `key` as its only key.
  DispatchResult send(const Command& command, std::string_view script,
                      std::optional<std::string_view> key, const Next& next);

  std::unordered_map<uint64_t, Script> known_;  // by a hash of the call's form; kMaxKnownForms
  std::string key_;                             // scratch buffers
  std::string frame_;
  std::vector<std::string_view> words_;
};

}  // namespace quorate::redis
