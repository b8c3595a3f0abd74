// OwnerRouter: brings an operation to the owner of its slot. The owner is either this worker, which
// may have to take the slot first, or another worker or proxy, which receives a forward. The router
// does not know how an owner executes commands.
//
// A forward hops once: the receiver executes it or replies "not the owner", which means certainly
// not applied. A forwarded write whose reply is lost is sent again only if its settlement
// (in_doubt_writes.h) shows that it was not applied. A read may be sent again. A step on a
// transaction's record is never forwarded.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "backends/redis/quorum/quorum_command.h"
#include "consensus/base/version.h"
#include "consensus/cluster/replica_table.h"
#include "proxy/quorum/context.h"
#include "proxy/quorum/operation.h"
#include "proxy/quorum/output.h"
#include "proxy/quorum/ownership/owner_versions.h"
#include "proxy/quorum/parts.h"

namespace quorate::quorum {

class OwnerRouterListener {
 public:
  /// The operation is first in its key's queue, and this worker owns the slot.
  virtual void execute(Operation& operation) = 0;

 protected:
  ~OwnerRouterListener() = default;
};

struct OwnerRouterDependencies {
  const Context& context_;
  Output& output_;
  Counters& counters_;
  Operations& operations_;
  Timers& timers_;
  Peers& peers_;
  SlotOwnership& slots_;
  SlotHandover& handover_;
  OwnerRouterListener& listener_;
};

class OwnerRouter : OwnerRouterDependencies {
 public:
  explicit OwnerRouter(const OwnerRouterDependencies& dependencies);

  void route(Operation& operation);
  void route_later(Operation& operation);
  /// Executes the operation on this worker, after taking the slot if necessary.
  void run_here(Operation& operation);
  /// Returns true if a forwarded command may run now, under this worker's term.
  bool may_run_here(const Operation& forwarded) const;
  /// Resumes the operations that waited for the slot, which is now owned or lost.
  void release_waiting(uint16_t slot);
  /// Replies CLUSTERDOWN, and offers the slot to a proxy that may reach its servers.
  void fail_without_quorum(Operation& operation);

  /// Takes a write that a replica may have accepted under a term that is now over.
  void on_in_doubt(Operation& operation);
  /// Takes a query whose verdict holds now.
  void on_verdict(Operation& query);

  void on_forward(ForwardedCommandId id, const redis::QuorumCommand& command, base::Term seen,
                  const WriteIdentity& identity, base::Duration timeout);
  void on_forward_reply(ForwardId id, End end, std::string_view reply, const OwnerVersion& owner);
  void on_forward_timeout(Operation& operation);
  void on_peer_lost(cluster::SessionId session);

 private:
  /// Returns true if a commit group had to end, because a forwarded member may no longer run here.
  bool dissolves(Operation& operation);
  /// Refuses a forwarded write that names another term, and tells its sender the terms.
  void tell_terms(Operation& operation);
  void run_under_term(Operation& step);
  void forward(Operation& operation, cluster::SessionId to);
  /// Returns true if the answered operation is a commit group that enters CommitDelay.
  bool delays_next_group(Operation& group, base::Instant sent_at);
  void end_as_not_owner(Operation& operation);
  void end_lost_write(Operation& operation);
  /// Starts the query for a write of this version. `reply` is that of End::kInDoubt.
  void settle_by_version(Operation& operation, const base::Version& version,
                         std::string_view reply);
  /// Ends the client's write, or starts it again. `record` is the reply of End::kApplied.
  void end_settlement(Operation& operation, End verdict, std::string_view record);

  std::vector<std::vector<OperationRef>> waiting_;  // by slot
  uint32_t forward_stamp_ = 0;
  OwnerVersions owner_versions_;
  base::Instant next_term_list_at_{};
  uint64_t last_request_id_;  // begins at random, because an observer may have no session
};

}  // namespace quorate::quorum
