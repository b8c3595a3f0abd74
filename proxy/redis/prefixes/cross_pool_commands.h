// CrossPoolCommands: MGET, MSET, DEL, UNLINK, EXISTS and TOUCH with keys in several pools. As with
// keys on several backends of one pool, each part is atomic, and the whole command is not.
//
// LeaseFilter also sends its commands for several backends here, because a part may be a script.
//
// A backend, or a slot of a Redis Cluster, gets one fragment with all its keys. In a quorum pool
// each key is a fragment. Every link is chosen before the first byte is sent.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/redis/common/command.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/data/databases.h"
#include "proxy/redis/quorum/quorum_driver.h"

namespace quorate::redis {

/// Returns the RESP error that replaces the reply of a join of several pools, or nullopt.
std::optional<std::string> cross_pool_failure(const Core& relay, const Join& join);

class CrossPoolCommands {
 public:
  CrossPoolCommands(Core& relay, QuorumDriver& quorum_driver, OwnReplies& replies,
                    Databases& databases)
      : relay_(relay), quorum_driver_(quorum_driver), replies_(replies), databases_(databases) {}

  static bool can_split(const Command& command);
  /// REQUIRES: can_split(), and the session may use the pool of each key.
  DispatchResult send(const Command& command);
  /// Appends the reply of a join of kind kCrossPool.
  static void render(const Core& relay, const Session& session, const Join& join, std::string& out);

 private:
  /// The keys of one backend or slot, or of one quorum pool.
  struct Part {
    cluster::PoolId pool{};
    link::Backend* backend = nullptr;  ///< nullptr in a quorum pool
    link::Link* link = nullptr;
    std::vector<std::string_view> words{};  ///< keys, each with its value for MSET
    std::vector<uint32_t> places{};         ///< the position of each key among all keys
  };

  std::vector<Part> parts_of(const Command& command, size_t step);
  /// Returns nothing if the part can be sent now.
  Stop prepare(const Command& command, Part& part);
  /// Sends the part as the fragments from `first` on.
  void send_part(const Command& command, const Part& part, Join& join, uint32_t first);

  Core& relay_;
  QuorumDriver& quorum_driver_;
  OwnReplies& replies_;
  Databases& databases_;
};

}  // namespace quorate::redis
