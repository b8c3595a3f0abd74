// Handshakes: sends the dialect's greeting on a new connection and checks the replies. Queued
// requests leave only after the handshake, so a failed handshake executes no command.
//
// In a cluster, the handshake also checks the server's mark (consensus/cluster/mark_check.h).
// It reads the fence of migrations and rollouts too (migration_pause.h, fence_lease.h).
#pragma once

#include "consensus/base/byte_chain.h"
#include "proxy/relay/backends/backends.h"
#include "proxy/relay/backends/link_closer.h"
#include "proxy/relay/backends/links.h"
#include "proxy/relay/backends/requests.h"
#include "proxy/relay/clients/clients.h"
#include "proxy/relay/clients/uploads.h"
#include "proxy/relay/dialect.h"
#include "proxy/relay/receiver.h"
#include "proxy/relay/shards/primaries.h"
#include "proxy/relay/turn.h"

namespace quorate::relay {

struct HandshakesDependencies {
  base::ChunkPool& chunks_;
  Dialects& dialects_;
  Receivers& receivers_;
  Turn& turn_;
  Backends& backends_;
  Clients& clients_;
  Links& links_;
  LinkCloser& closer_;
  Primaries& primaries_;
  Requests& requests_;
  Uploads& uploads_;
};

class Handshakes : HandshakesDependencies {
 public:
  Handshakes(const HandshakesDependencies& dependencies, uint64_t worker_id)
      : HandshakesDependencies(dependencies), worker_id_(worker_id) {}

  /// Sends the greeting on a link whose socket has connected.
  void begin(link::Link& link);
  /// Checks one reply. A refusal closes the link, and the last reply makes the link ready.
  void on_reply(link::Link& link, const link::ReplyPiece& piece);
  /// Reacts to a new plan of the backend: tries a refused server again, and shows a primary that is
  /// being fenced that this worker knows the change.
  void on_new_view(link::Backend& backend, uint32_t former_fence);
  /// Queues the request that gives the link its name with the plan's view and link.redis.fence.
  void rename(link::Link& link);
  /// Returns true if the link's name has a migration fence, because it may carry clients' commands.
  bool has_fence(const link::Link& link) const;

 private:
  std::string name_of(const link::Link& link, uint64_t fence) const;
  /// Returns false if the link is closed, because the server has fenced it out.
  bool passes_fence(link::Backend& backend, link::Link& link, uint64_t fence);
  link::GreetingVerdict judge_fence_item(link::Backend& backend, const link::Link& link,
                                         std::string_view reply);
  link::GreetingVerdict judge_mark(link::Backend& backend, const link::Link& link,
                                   std::string_view reply);
  void on_ready(link::Backend& backend, link::Link& link);

  const uint64_t worker_id_;  // random
};

}  // namespace quorate::relay
