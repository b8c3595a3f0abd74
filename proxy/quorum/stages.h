// The stages of an operation. A field of a stage exists only during that stage.
//
//   Queued ─► Reading ─► Ready                                 a direct read: a quorum agrees
//     │          └─► Inconclusive
//     └─► Routing ◄───────┘
//            ├─► Forwarded ─► Ready, or Routing again if not applied, or to be settled
//            └─► WaitingForSlot ─► OwnerReading ─► Proposing ─► Repairing ─► Ready
//                    │                │  └────◄───────┘ after a reconciliation, expiry; to withdraw
//                    │                └─► Blocked ─► Inconclusive     a transaction's lock
//                    └─► Transacting ─► Ready, or Routing again       a command of several keys
//   Queued, or a direct read in any stage ─► Grouped ─► Queued, if it has not run
//   Forwarded ─► CommitDelay ─► Ready                          a commit group
#pragma once

#include <cstdint>
#include <variant>

#include "backends/redis/quorum/lock_mark.h"
#include "consensus/base/time.h"
#include "consensus/cluster/replica_table.h"
#include "proxy/quorum/output.h"
#include "proxy/quorum/replica_set.h"

namespace quorate::quorum {

struct Operation;

/// One round of reads. Every replica that is asked reports its version; few send the value.
struct ReadRound {
  base::Instant asked_at{};
  ReplicaMask value_from = 0;    ///< replicas that were asked for the value
  uint8_t value_replica = 0;     ///< the replica whose value Operation::read_reply holds or awaits
  bool has_value = false;        ///< Operation::read_reply is valid
  bool keeps_newest = false;     ///< all replicas send the value, and the newest one is kept
  bool is_judged_later = false;  ///< Timers::judge_later() is pending
};

/// The search for the proposed state, which lagging replicas need.
struct Fetch {
  bool is_outstanding = false;
  ReplicaMask tried = 0;  ///< replicas that were asked and have not delivered the state
};

/// What the replicas had acknowledged when an owner's read began (byzantine/evidence.h).
struct Acknowledged {
  ReplicaMask up_to_date = 0;  ///< replicas that have every write up to `closed_through`
  ReplicaMask proposal = 0;    ///< replicas that have the operation's own proposal
  base::Version closed_through{};
};

/// The operation has ended, or was never started.
struct Unused {};
/// The operation waits for earlier operations on its key.
struct Queued {};
/// A direct read is in flight.
struct Reading {
  ReadRound round;
};
/// The operation needs the owner, and waits for earlier operations on its key. It is a direct read
/// without a result, a step that has passed the queue, an operation that such a step has passed, or
/// a member that its group has not run.
struct Inconclusive {};
/// Another operation stands in for this one (group_commit/group_commit.h).
struct Grouped {
  Operation* group = nullptr;
  uint32_t commands = 0;  ///< its share of the group's members
};
/// The operation looks for the owner, or pauses before it looks again.
struct Routing {};
/// Another worker or proxy executes the command.
struct Forwarded {
  cluster::SessionId to{};
  uint32_t stamp = 0;  ///< the upper half of the ForwardId
  base::Instant sent_at{};
};
/// A forwarded commit group has ended, and holds its key until its clients have sent their next
/// commands, or for limits::kCommitDelay.
struct CommitDelay {
  uint32_t awaited = 0;  ///< commands
};
/// This worker is installing a term for the slot.
struct WaitingForSlot {};
/// The owner reads a quorum under its term.
struct OwnerReading {
  ReadRound round;
  Acknowledged acknowledged;
  bool waits_for_slow = true;      ///< the owner waits for slow replicas before it reconciles
  bool is_for_withdrawal = false;  ///< see OwnerReader::withdraw()
};
/// The owner has proposed a version.
struct Proposing {
  Fetch fetch;
};
/// The version is chosen, and the owner sends it to lagging replicas.
struct Repairing {
  Fetch fetch;
};
/// The operation waits at the owner until a transaction's lock has ended.
struct Blocked {
  redis::TransactionId holder;
  base::Instant since{};
  base::Instant asks_at{};  ///< when to ask the transaction coordinator next
};
/// This worker coordinates the command of several keys (transactions/transaction_coordinator.h).
struct Transacting {};
/// The operation is complete, and leaves the queue after the operations before it.
struct Ready {
  FoundState found;  ///< the result of a direct read
};

using OperationStage =
    std::variant<Unused, Queued, Reading, Inconclusive, Grouped, Routing, Forwarded, CommitDelay,
                 WaitingForSlot, OwnerReading, Proposing, Repairing, Blocked, Transacting, Ready>;

}  // namespace quorate::quorum
