// WorkloadRecorder: adds the commands of a worker's clients to the Workload of their pool. It sees
// each command for which needs_nothing() is false; relay::Meter adds a sample of the others.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <unordered_map>

#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/workload/command_needs.h"

namespace quorate::redis {

class WorkloadRecorder {
 public:
  explicit WorkloadRecorder(Core& relay) : relay_(relay) {}

  /// Keeps the command's key for a refusal, which may come with a later reply.
  void before_dispatch(const Command& command);
  /// REQUIRES: the command has been sent or refused.
  void record(const Command& command);
  /// Like record(), for a command of the fast path that is about to be sent.
  void record_lone_key(const Session& session, const wire::CommandSpec& spec, Arguments arguments);
  /// Like record(), for the start of a command that streams to its server.
  void record_start(const Command& command);

  /// Returns nullptr unless the command runs or loads a script whose text the proxy has. The result
  /// is valid until the next call.
  const ScriptFacts* script_of(const Command& command);

 private:
  struct Script {
    std::optional<ScriptFacts> facts;
    uint64_t missed_at = 0;  ///< ScriptCache::puts() when the cache lacked the script
  };
  /// The calls of one form of a command have the same needs.
  struct RecentKind {
    const relay::Workload* workload = nullptr;
    relay::Workload::Rows* rows = nullptr;
    size_t form = 0;
  };

  Core& relay_;
  bool follows_get_ = false;                                   // from before_dispatch()
  std::array<RecentKind, wire::kRedisCommandCount> recent_{};  // by RedisCommand
  std::unordered_map<uint64_t, Script> scripts_;               // by a hash of the text or name
};

}  // namespace quorate::redis
