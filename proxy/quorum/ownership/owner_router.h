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
#include <map>
#include <string_view>
#include <utility>
#include <vector>

#include "backends/redis/quorum/quorum_command.h"
#include "consensus/base/version.h"
#include "consensus/cluster/replica_table.h"
#include "proxy/quorum/context.h"
#include "proxy/quorum/operation.h"
#include "proxy/quorum/output.h"
#include "proxy/quorum/parts.h"

namespace quorate::quorum {

/// The last version that the owner of each slot has told this worker. A forwarded write names it as
/// WriteIdentity::after. It is only a hint: the owner refuses a wrong one, and an old one settles
/// fewer writes.
class OwnerVersions {
 public:
  void note(uint16_t slot, const OwnerVersion& told) {
    slots_.resize(cluster::kSlots);
    slots_[slot] = {told.version.term, told.worker};
    if (counters_.size() > cluster::kSlots) counters_.clear();  // some of these owners have ended
    counters_[{told.version.term.session, told.worker}] = told.version.counter;
  }

  /// Returns zero if `owner` has told nothing about the slot.
  base::Version of(uint16_t slot, cluster::SessionId owner) const {
    if (slots_.empty() || slots_[slot].term.session != cluster::number(owner)) return {};
    const auto counter = counters_.find({cluster::number(owner), slots_[slot].worker});
    return {slots_[slot].term, counter != counters_.end() ? counter->second : 0};
  }

 private:
  struct Owner {
    base::Term term;
    uint32_t worker = 0;
  };

  std::vector<Owner> slots_;  // empty until the first note()
  // By session and worker. All slots of a worker share its counter.
  std::map<std::pair<uint32_t, uint32_t>, uint64_t> counters_;
};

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
  /// Resumes the operations that waited for the slot, which is now owned or lost.
  void release_waiting(uint16_t slot);
  /// Replies CLUSTERDOWN, and offers the slot to a proxy that may reach its servers.
  void fail_without_quorum(Operation& operation);

  /// Takes a write that a replica may have accepted under a term that is now over.
  void on_in_doubt(Operation& operation);
  /// Takes a query whose verdict holds now.
  void on_verdict(Operation& query);

  void on_forward(ForwardedCommandId id, const redis::QuorumCommand& command, base::Term seen,
                  const WriteIdentity& identity);
  void on_forward_reply(ForwardId id, End end, std::string_view reply, const OwnerVersion& owner);
  void on_forward_timeout(Operation& operation);
  void on_peer_lost(cluster::SessionId session);

 private:
  void run_under_term(Operation& step);
  void forward(Operation& operation, cluster::SessionId to);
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
  uint64_t last_request_id_;  // begins at random, because an observer may have no session
};

}  // namespace quorate::quorum
