// Operation: one command in progress (stages.h). Operations are reused and keep their buffers.
//
// If a replica may have accepted its proposal, an operation holds its key until the proposal is
// chosen, a quorum has refused it for good, or the term ends. The client may have received its
// reply long before.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <variant>

#include "backends/redis/quorum/quorum_command.h"
#include "backends/redis/quorum/write_plan.h"
#include "consensus/base/assert.h"
#include "consensus/base/version.h"
#include "proxy/quorum/proposal.h"
#include "proxy/quorum/replica_set.h"
#include "proxy/quorum/stages.h"
#include "proxy/quorum/vote.h"

namespace quorate::quorum {

struct Key;

/// Identifies an operation while it is in progress.
struct OperationRef {
  uint32_t index = 0;
  uint32_t generation = 0;  ///< 0 refers to no operation
};

enum class Origin : uint8_t {
  kClient,
  kForwarded,    ///< another worker or proxy has forwarded the command
  kSweep,        ///< a sweep checks the key; no client waits for a reply
  kStep,         ///< a transaction of this worker needs the step (transactions/steps.h)
  kExpiry,       ///< the key is read because it may have expired (gc/expirer.h)
  kCommitGroup,  ///< the operation stands in for its members (group_commit/group_commit.h)
};

/// Names an open write (gc/write_tracker.h). 0 names none.
using WriteId = uint32_t;

struct Operation {
  struct Caller {
    uint64_t id = 0;  ///< an OperationId, a ForwardedCommandId or a StepTag
    Origin origin = Origin::kClient;
    bool is_answered = false;
    bool travels_alone = false;  ///< a server has refused its commit group
    base::Instant deadline = base::kNever;
  };
  /// The history of a direct read, over all its rounds.
  struct Direct {
    uint8_t attempts = 0;
    bool must_restart = false;   ///< an earlier operation on the key may have seen a newer state
    bool was_restarted = false;  ///< the read has started again at the front of its queue
    bool passes_writes = false;  ///< the read has begun in a private queue (Coordinator::submit())
  };
  /// Findings about torn copies of the key (reconciler.h).
  struct Damage {
    ReplicaMask torn = 0;       ///< replicas that have answered TORN to a proposal
    bool is_suspected = false;  ///< the key is reconciled even if the metas agree
    bool is_loss = false;       ///< the proposal gives up the newest value
  };
  /// What the replicas that an owner's read has not waited for must show (byzantine/evidence.h).
  struct LateReads {
    uint32_t step = 0;
    ReplicaMask up_to_date = 0;
    base::Version oldest{};
  };
  /// The owner's attempt to execute the command under one term.
  struct Attempt {
    base::Term term;
    bool has_owner_read = false;          ///< a quorum has confirmed the key's state
    bool is_plan_made = false;            ///< `plan` fits the current base state
    bool has_withdrawn = false;           ///< a withdrawal has begun (proposer.h)
    bool is_withdrawing_command = false;  ///< so a minority may hold the command's own write
    Damage damage{};
    LateReads late_reads{};
    End verdict = End::kUnknown;    ///< of a query, once the proposed state is chosen
    base::Version without_write{};  ///< of a query: a version that its write has no part in
    base::Version reconciled{};     ///< the version whose state is proposed again
  };
  /// The progress of a sweep's check.
  struct Check {
    uint8_t rounds = 0;         ///< attempts to write the state again
    uint8_t failed_copies = 0;  ///< errors that servers have returned
    ReplicaMask in_sync = 0;    ///< the result: replicas that have the newest state
  };

  // Operations maintains these fields.
  uint32_t index = 0;
  uint32_t generation = 0;
  Key* key = nullptr;
  Operation* next = nullptr;     ///< in the key's queue
  Operation* members = nullptr;  ///< of a commit group, until it is answered; linked by `next`
  bool is_executing = false;     ///< see Operations::set_executing()
  size_t command_room = 0;       ///< the largest command since `command` was last freed
  size_t value_bytes = 0;        ///< see Operations::take_value()
  size_t spare_bytes = 0;        ///< the size of its buffers while the operation is free

  WriteId write = 0;  ///< WriteTracker maintains this field

  // enter() sets these fields.
  bool is_retry_armed = false;
  uint32_t step = 0;  ///< answers and timers of an earlier step are late
  OperationStage stage;

  // These records span several stages. begin() resets each record as a whole.
  Caller caller;
  Direct direct;
  Check check;
  Attempt attempt;
  Proposal proposal;
  WriteIdentity identity;

  // These buffers keep their memory. A stage fills a buffer before it reads the buffer.
  ReplicaSet set;
  std::array<Vote, kMaxSetSize> votes;
  std::array<redis::Mark, kMaxSetSize> marks;  ///< see Vote::has_mark
  redis::QuorumCommand command;
  redis::Plan plan;
  StateCopy state;
  EffectsCopy effects;
  redis::BaseState result;  ///< the meta of the proposed version
  std::string read_reply;
  std::string refusal;  ///< a server's error, without the leading '-'
  std::string reply;
  std::string record;  ///< the write's tags and recorded replies, or empty (in_doubt_writes.h)
  std::string reply_if_applied;  ///< of a write in doubt; empty if it is not known

  void begin(Origin origin, uint64_t id, const redis::QuorumCommand& new_command) {
    enter<Queued>();
    caller = {id, origin};
    direct = {};
    check = {};
    attempt = {};
    proposal = {};
    identity = {};
    record.clear();
    command = new_command;
    reply.clear();
  }

  /// Begins a new step. References to the previous stage become invalid.
  template <class Stage>
  Stage& enter() {
    ++step;
    is_retry_armed = false;
    return stage.emplace<Stage>();
  }
  template <class Stage>
  bool is() const {
    return std::holds_alternative<Stage>(stage);
  }
  template <class Stage>
  Stage& as() {
    ASSERT(is<Stage>());
    return std::get<Stage>(stage);
  }
  ReadRound& round() { return is<Reading>() ? as<Reading>().round : as<OwnerReading>().round; }
  Fetch& fetch() { return is<Proposing>() ? as<Proposing>().fetch : as<Repairing>().fetch; }

  OperationRef ref() const { return {index, generation}; }
  bool is_sweep() const { return caller.origin == Origin::kSweep; }

  /// Returns the transaction whose lock the replica has reported, or nullptr.
  const redis::TransactionId* holder_at(uint8_t replica) const {
    return votes[replica].has_mark && marks[replica].is_lock() ? &marks[replica].holder : nullptr;
  }

  ReplicaMask voted(Vote::Kind kind) const {
    return set.where([&](uint8_t i) { return votes[i].kind == kind; });
  }
  ReplicaMask outstanding() const {
    return set.where([&](uint8_t i) { return votes[i].is_outstanding; });
  }
  /// Returns the replicas that need the whole state or a new version before they can accept.
  ReplicaMask behind() const {
    return static_cast<ReplicaMask>(voted(Vote::Kind::kLagging) | voted(Vote::Kind::kOutran));
  }
  /// Returns the replicas that have the proposed state and may still be asked for it.
  ReplicaMask untried_sources() {
    return static_cast<ReplicaMask>(voted(Vote::Kind::kAccepted) & ~fetch().tried);
  }
};

/// Returns true for exactly one RESP value. Any other count would shift the client's later replies.
bool is_one_reply(std::string_view bytes);

/// Returns true if only one replica may run the command under the proposed version.
bool runs_on_one(const Operation& operation);

/// Returns true if no replica can have accepted the proposal.
bool is_certainly_unapplied(const Operation& operation);

/// Returns true if the caller's write is on its way, so that it cannot fail for certain now.
bool may_be_applied(const Operation& operation);

}  // namespace quorate::quorum
