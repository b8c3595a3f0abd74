// Forwards: passes a command to the worker that owns its slot, in this proxy or another, and passes
// the outcome back (relay/shared/forward.h).
#pragma once

#include <string>
#include <string_view>

#include "backends/redis/quorum/quorum_command.h"
#include "consensus/base/slab.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/quorum/quorum_pools.h"
#include "proxy/relay/shared/forward.h"

namespace quorate::redis {

class Forwards {
 public:
  Forwards(Core& relay, QuorumPools& pools) : relay_(relay), pools_(pools) {}

  /// Sends a command to the owner that the coordinator has chosen.
  void send(const QuorumPool& pool, const quorum::Output::Forwarded& forwarded);
  /// Handles a command from another worker, or the outcome of one that this worker has sent.
  void on_forward(const relay::Forward& forward);
  /// Sends a forwarded command's outcome back to its worker.
  void answer_forwarded(base::SlabId id, quorum::End end, std::string_view reply,
                        const quorum::OwnerVersion& owner = {});
  /// Returns true while a forwarded command runs whose sender a rollout has fenced since.
  bool has_old_policies();
  /// Notifies all coordinators: see Coordinator::on_peer_lost().
  void on_peer_lost(cluster::SessionId session);
  /// Notifies all coordinators: see Coordinator::on_peer_absent().
  void on_peer_absent(cluster::SessionId session);

  /// Returns the encoded outcome of a forward that could not be delivered.
  static std::string not_delivered();
  /// The same, but the owner counts as reachable: the sender tries again in a moment.
  static std::string not_yet();
  /// Returns the encoded outcome of a forward whose owner is reachable but has no room now.
  static std::string no_room();
  /// Returns the encoded outcome of a forward that its sender has no right to.
  static std::string forbidden(std::string_view why);
  /// Returns the encoded outcome of a command that ran, but whose reply is too long to send back.
  static std::string too_long();
  /// Returns what replaces an `outcome` for whose reply max_memory has no room.
  static std::string without_reply(std::string_view outcome);

 private:
  struct ForwardedCommand {
    ForwardedCommand(base::SlabId forwarded_command, const relay::Forward& forward)
        : id(forwarded_command),
          header(forward.header),
          reply_to(forward.reply_to),
          is_local(forward.is_local) {}
    const base::SlabId id;
    const relay::ForwardHeader header;
    const uint64_t reply_to;
    const bool is_local;
    cluster::PoolId pool{};
    uint64_t adopted_epoch = 0;  ///< of the sender
  };

  bool is_fenced(const ForwardedCommand& command) const;
  /// Returns true if max_memory has room for a command of another proxy.
  bool has_room_for(const QuorumPool& pool, size_t bytes) const;

  Core& relay_;
  QuorumPools& pools_;
  base::Slab<ForwardedCommand> forwarded_commands_;
  QuorumCommand command_;
};

}  // namespace quorate::redis
