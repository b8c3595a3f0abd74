// MultiKeyOperations: commands such as MGET and DEL in a quorum pool. Each key becomes one
// operation (a part), and a join combines the replies.
//
// A command with more than limits::kPartsAtOnce keys is *long*. Long commands take turns submitting
// their parts, and leave half of the room for operations to other commands.
#pragma once

#include <deque>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/quorum/client_operations.h"

namespace quorate::redis {

class MultiKeyOperations {
 public:
  MultiKeyOperations(Core& relay, QuorumPools& pools, ClientOperations& operations)
      : relay_(relay), pools_(pools), operations_(operations) {}

  /// Returns true if a command with this many keys and bytes may start. Otherwise queues the
  /// session.
  bool has_room(Session& session, size_t keys, size_t bytes);
  /// Runs the one-key command `spec` for each key; the replies go to `join`, from fragment `first`
  /// on. If some parts have to wait for room, the session waits for the command's reply.
  void submit_each(Session& session, const Join& join, const wire::CommandSpec& spec,
                   std::span<const std::string_view> keys, uint32_t first = 0);
  /// Submits as many waiting parts as there is room for.
  void submit_waiting_parts();
  /// Resumes the sessions whose long command may start now.
  void wake_waiters();
  bool has_any_in(cluster::PoolId pool) const;

 private:
  /// The parts of one command that are not submitted yet.
  struct Parts {
    base::SlabId session{};
    base::SlabId join{};
    cluster::PoolId pool{};
    bool resp3 = false;
    const wire::CommandSpec* spec = nullptr;
    uint32_t first = 0;              ///< the fragment of part 0
    uint32_t next = 0;               ///< the number of the next part
    std::deque<std::string> keys{};  ///< the keys from part `next` on
    std::optional<TrackedCommands::Origin> tracked{};
  };

  size_t weight_of(const Parts& parts, std::string_view key) const;
  void submit_part(Parts& parts, std::string_view key, size_t weight);
  /// Returns false if there is no room for the first waiting command. Submits up to `count` parts
  /// of that command, or skips them if the command is a read whose client is gone.
  bool submit_some_parts(size_t count);
  /// Returns how many waiting parts may be submitted now. A few parts may run even if other
  /// commands use more than half of the room.
  size_t room_for_parts() const;

  Core& relay_;
  QuorumPools& pools_;
  ClientOperations& operations_;
  std::deque<Parts> waiting_parts_;  // at most one entry per session and pool
  RoomQueue waiters_;
  QuorumCommand command_;
};

}  // namespace quorate::redis
