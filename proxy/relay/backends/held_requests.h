// HeldRequests: requests that no server takes now, for example during a failover. A write is held
// only if it was certainly not executed. proxy/redis/redirects.h lists the servers' refusals.
//
// A held request is retried until the pool's wait limit; then its client gets the server's last
// reply. The session's later commands wait meanwhile, so commands on one key keep their order.
//
// In a shard (primaries.h), all requests of a client keep their order, whatever their keys: a
// request is retried only when the server that refused it has answered the client's later requests
// too.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "consensus/base/byte_chain.h"
#include "proxy/relay/backends/backends.h"
#include "proxy/relay/backends/links.h"
#include "proxy/relay/backends/requests.h"
#include "proxy/relay/backends/sync_markers.h"
#include "proxy/relay/clients/clients.h"
#include "proxy/relay/clients/joins.h"
#include "proxy/relay/clients/output.h"
#include "proxy/relay/dialect.h"
#include "proxy/relay/memory.h"
#include "proxy/relay/pools.h"
#include "proxy/relay/shards/primaries.h"
#include "proxy/relay/turn.h"

namespace quorate::relay {

/// A request that waits for a retry.
struct HeldRequest {
  link::Pending pending;  ///< its opcode is the tick at which the request was first held
  base::ByteChain bytes;
  uint32_t backend;  ///< the backend that refused or lost the request
  base::Instant retry_at;
  std::string answer;                  ///< the client's reply if no retry succeeds
  std::optional<uint16_t> key_slot{};  ///< set by hold(); UINT16_MAX for a request without a key
  bool is_lost = false;      ///< no server has answered; giving up is a failure of the backend
  bool is_outdated = false;  ///< a migration has paused the pool since the request was routed
};

struct HeldRequestsDependencies {
  base::ChunkPool& chunks_;
  Dialects& dialects_;
  Turn& turn_;
  Pools& pools_;
  Backends& backends_;
  Clients& clients_;
  Memory& memory_;
  Output& output_;
  SyncMarkers& sync_markers_;
  Requests& requests_;
  Joins& joins_;
  Links& links_;
  Primaries& primaries_;
};

class HeldRequests : HeldRequestsDependencies {
 public:
  explicit HeldRequests(const HeldRequestsDependencies& dependencies)
      : HeldRequestsDependencies(dependencies) {}
  ~HeldRequests();
  HeldRequests(const HeldRequests&) = delete;
  HeldRequests& operator=(const HeldRequests&) = delete;

  bool empty() const { return queue_.empty(); }
  /// Returns the bound for the bytes of all held requests.
  size_t max_bytes() const;
  /// Returns a copy of the link's oldest request, for hold(). `answer` is the reply of last resort.
  HeldRequest copy_front(link::Link& link, std::string_view answer);
  /// Holds the request. Answers it instead if its time is over or the queue is full.
  void hold(Session& session, HeldRequest held);
  /// Holds a request that was lost with a replica or a shard's server, so that the primary answers
  /// it. `begin` is the offset of the request in the link's queue.
  void hold_for_primary(link::Link& link, const link::Pending& pending, uint64_t begin);
  /// Holds a request that `backend` has not executed, and that is on no link.
  void hold_unexecuted(link::Backend& backend, const link::Pending& pending, base::ByteChain bytes,
                       bool is_outdated = false);
  void hold_unexecuted(link::Backend& backend, const link::Pending& pending, std::string_view text,
                       bool is_outdated);
  /// Holds a request that `backend` may have executed, but whose effect no failover has kept.
  void hold_unapplied(link::Backend& backend, link::Pending pending, base::ByteChain bytes);
  /// Gives `reply` to a command that is on no link.
  void answer(const link::Pending& pending, std::string_view reply);
  /// Ends the slot of the session's last command without a reply, and puts `command` in front of
  /// the session's input. REQUIRES: no server has executed it, and the session is not being read.
  void dispatch_again(Session& session, const link::Pending& pending, base::ByteChain& command);
  /// Notes that the migration fence of the pool has changed.
  void on_new_fence(cluster::PoolId pool);
  /// Answers the pool's requests, except for blocking commands. Redis clients get `reply`.
  void refuse_all(cluster::PoolId pool, std::string_view reply);
  /// Returns true if the request depends on the state of its link, and so cannot be retried.
  static bool is_bound(const link::Link& link, const link::Pending& pending) {
    return link.kind() == link::LinkKind::kPinned && !pending.is_blocking && pending.opcode != 0;
  }
  /// Returns false if the client must get an error. Otherwise answers a bound request that was not
  /// executed, with Dialect::substitute_reply().
  bool substitute_reply(const link::Pending& pending);
  /// Returns false if `backend` cannot take the request now; the caller then keeps `bytes`. With
  /// `asking`, ASKING is sent before the request.
  bool send_again(Session& session, link::Backend& backend, link::Pending pending,
                  base::ByteChain& bytes, bool asking);
  /// Retries the requests that are due, or `all` requests. Each session's requests keep their
  /// order.
  void retry(bool all);

  /// The position of a command that a server has answered.
  struct Answered {
    Session& session;
    uint32_t slot;
    uint32_t backend;
    uint16_t key_slot;
  };
  /// Returns the position of the link's oldest command, if that command has overtaken a held
  /// request of its session on the same hash slot, or in the same shard.
  std::optional<Answered> find_overtaking(link::Link& link);
  /// Answers the overtaken requests, because they must not run after the later command.
  void end_overtaken(const Answered& later);

 private:
  /// The clients that have commands on the links of a backend, by BackendId.
  using Askers = std::map<uint32_t, std::set<uint64_t>>;

  /// A request may be held after a later request of its client: if its retry has failed, or if its
  /// reply waited for a replica.
  void restore_order();
  /// Returns true for a write that a failover has not kept, if the shard has since gone on with
  /// other data, which may have the first attempt.
  bool may_be_applied(const HeldRequest& held) const;
  /// Returns true if a request of a shard cannot be retried yet.
  bool awaits_primary(const Session& session, const HeldRequest& held, Askers& askers);
  /// Returns false if the request must be held again. Otherwise sends or answers the request.
  bool retry_now(Session& session, HeldRequest& held);
  /// Returns the backend for a request of a pool whose keys have migrated. Returns nullptr if the
  /// request was answered or replaced.
  link::Backend* route_again(Session& session, HeldRequest& held, std::string_view request);
  /// Prepares the retry of a request from a session with CLIENT TRACKING.
  void leave_tracking_link(Session& session, const link::Pending& pending,
                           const base::ByteChain& bytes);
  bool is_overtaken(const HeldRequest& held, const Answered& later);
  /// Returns the Redis Cluster slot of the request's keys, or UINT16_MAX if it has no key.
  uint16_t key_slot_in(const Session& session, std::string_view request) const;
  void give_up(HeldRequest& held);

  std::deque<HeldRequest> queue_;
  size_t held_bytes_ = 0;
};

}  // namespace quorate::relay
