// TrackedCommands: what CLIENT TRACKING means for one command in a quorum pool.
//
//   a direct read     The key is tracked (replica_tracking.h).
//   any other read    The reply does not say which version it shows, so the key is invalidated
//                     after the reply. These are reads that the owner answers, scripts, and
//                     transactions that are writes or have several keys.
//   a write           The client's own copy is invalidated with the reply, because the replicas'
//                     reports may come later. With NOLOOP, the copy is only forgotten, if the reply
//                     shows that the key has changed.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "backends/redis/quorum/quorum_command.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/pushes/invalidation_queue.h"
#include "proxy/redis/pushes/tracked_keys.h"
#include "proxy/redis/quorum/replica_tracking.h"

namespace quorate::redis {

class TrackedCommands {
 public:
  /// The place of a command among the commands of a tracking session.
  struct Origin {
    base::SlabId session{};
    uint32_t slot = 0;
    bool is_after_caching = false;  ///< CLIENT CACHING applies to the command
  };
  /// One key of a command, between begin() and finish().
  struct Running {
    Origin origin;
    std::string key;
    wire::RedisCommand id{};
    bool writes = false;
    bool is_cached = false;      ///< the client may keep the reply
    bool is_unreported = false;  ///< NOLOOP: changes of the key are hidden from the client
  };

  TrackedCommands(Core& relay, InvalidationQueue& queue, TrackedKeys& keys,
                  ReplicaTracking& replicas)
      : relay_(relay), queue_(queue), keys_(keys), replicas_(replicas) {}

  /// REQUIRES: session.tracking is set, and the command is being dispatched.
  static Origin origin_of(const Session& session, uint32_t slot) {
    return {.session = session.id, .slot = slot, .is_after_caching = session.tracking->caching};
  }
  /// Returns the command's keys that need finish().
  std::vector<Running> begin(const Origin& origin, const QuorumCommand& command);
  /// Takes the reply, in RESP3, before that reply fills its slot.
  void finish(const Running& running, std::string_view reply,
              const std::optional<quorum::FoundState>& found);

 private:
  std::optional<Running> begin_key(Session& session, const Origin& origin,
                                   const QuorumCommand& command, std::string_view key, bool reads);
  void finish_write(Session& session, const Running& running, std::string_view reply);

  Core& relay_;
  InvalidationQueue& queue_;
  TrackedKeys& keys_;
  ReplicaTracking& replicas_;
};

}  // namespace quorate::redis
