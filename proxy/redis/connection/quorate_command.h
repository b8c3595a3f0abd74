// QuorateCommand: QUORATE, a client's questions about the proxy. The worker answers at once, from
// its serving plan and from the facts that the control thread has published.
//
//   QUORATE STATUS      the proxy, its group, the pool and the pool's backends
//   QUORATE ROUTE key   the key's backend in this pool, and the hash that chose it
//   QUORATE RAW         until RESET, the connection uses stored values (codec/codec_filter.h)
//
// QUORATE PREPARE and RELEASE go to a server: see leases/lease_filter.h.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "proxy/redis/common/command.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/relay_names.h"

namespace quorate::redis {

class QuorateCommand {
 public:
  QuorateCommand(Core& relay, OwnReplies& replies) : relay_(relay), replies_(replies) {}

  DispatchResult run(Session& session, Arguments arguments);

 private:
  void append_status(const Session& session);
  void append_backends(std::span<const relay::BackendPlan* const> backends, bool resp3);
  void append_route(const PoolPlan& pool, std::string_view key, bool resp3);
  /// Appends the route of a key in a quorum pool: its slot, the slot's owner, and the replicas.
  void append_replicas(const PoolPlan& pool, std::string_view key, bool resp3);

  Core& relay_;
  OwnReplies& replies_;
  std::string text_;  // scratch buffer
};

}  // namespace quorate::redis
