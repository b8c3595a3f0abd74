// MigrationPause: a worker's part in the pause of a migration. docs/internals/migration-relay.md
// has the protocol. Relay calls it with each plan.
//
// The name of a link has a migration fence, which is a promise to the runner: each command that was
// routed under an older fence has run, or will never be sent on this link. When the plan's fence
// changes, every link therefore gets the new name behind its last command, or is closed:
//
//   a main link, or a lent link in use   renamed
//   a lent link that nobody has          closed
//   WATCH, or MULTI at the server        closed after its last reply; the transaction fails
//   a blocked command                    unblocked and closed; the command is dispatched again
//   an incomplete upload                 closed; the command is dispatched again
//
// A rollout raises the same fence, but moves no key (docs/internals/rollout.md). Then WATCH stays,
// and an upload or a MULTI may end first.
#pragma once

#include "backends/link/link.h"
#include "consensus/base/time.h"
#include "proxy/relay/backends/handshakes.h"
#include "proxy/relay/core.h"

namespace quorate::relay {

class MigrationPause {
 public:
  MigrationPause(Core& core, Handshakes& handshakes) : core_(core), handshakes_(handshakes) {}

  /// REQUIRES: the pools have the plan that follows `former`.
  void adopt(const ServingPlan* former);
  /// Renames the links that had to wait, and asks the servers with a newer fence again.
  void on_time();
  /// Returns true while a server may know a link of this worker by an older fence.
  bool has_outdated_links() const;

 private:
  /// Makes sure that no request of the pool goes out by the old ring, except on its present link.
  void on_new_fence(const PoolPlan& pool, bool has_new_name);
  void leave_old_names();
  /// Returns false if the link must first get some replies.
  bool leave_old_name(link::Link& link, uint64_t fence);
  /// Like leave_old_name(), for a link that cannot be renamed because of its session's state.
  bool close_lent(link::Link& link, Session& owner);

  Core& core_;
  Handshakes& handshakes_;
  bool has_old_names_ = false;
  base::Instant grace_until_{};  // set while the old names are only those of a rollout
};

}  // namespace quorate::relay
