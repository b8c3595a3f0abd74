// Forwards: passes a command to the worker that owns its slot, in this proxy or another, and passes
// the outcome back (relay/shared/forward.h). A command that another worker has forwarded to this
// worker is a *guest*.
#pragma once

#include <string>
#include <string_view>

#include "backends/redis/quorum/replicated_command.h"
#include "consensus/base/slab.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/quorum/replicated_pools.h"
#include "proxy/relay/shared/forward.h"

namespace quorate::redis {

class Forwards {
 public:
  Forwards(Core& relay, ReplicatedPools& pools) : relay_(relay), pools_(pools) {}

  /// Sends a command to the owner that the coordinator has chosen.
  void send(const ReplicatedPool& pool, const quorum::Output::Forwarded& forwarded);
  /// Handles a guest, or the outcome of a command that this worker has forwarded.
  void on_forward(const relay::Forward& forward);
  /// Sends a guest's outcome back to its worker.
  void answer_guest(base::SlabId id, quorum::End end, std::string_view reply);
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
  /// Returns the encoded outcome of a command that ran, but whose reply is too long to send back.
  static std::string too_long();
  /// Returns what replaces an `outcome` for whose reply max_memory has no room.
  static std::string without_reply(std::string_view outcome);

 private:
  struct Guest {
    Guest(base::SlabId guest, const relay::Forward& forward)
        : id(guest),
          header(forward.header),
          way_back(forward.way_back),
          is_local(forward.is_local) {}
    const base::SlabId id;
    const relay::ForwardHeader header;
    const uint64_t way_back;
    const bool is_local;
  };

  /// Returns true if max_memory has room for a command of another proxy.
  bool has_room_for(const ReplicatedPool& pool, size_t bytes) const;

  Core& relay_;
  ReplicatedPools& pools_;
  base::Slab<Guest> guests_;
  ReplicatedCommand command_;
};

}  // namespace quorate::redis
