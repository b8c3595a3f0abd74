// Coordinator: linearizable keys over unmodified Redis servers, for one worker and one quorum pool.
// Commands, answers, forwards and time go in; Output comes out. Pure. docs/internals/quorum.md
// explains the protocol.
//
//   client  ─ submit ────►┌ reader: majority of identical versions  ┐─ asked ─► acceptors
//   proxy   ─ on_forward ►│ owner:  install, read, propose, choose  │◄ on_answer, on_request_lost
//           ◄─ ended ─────└ else:   forwarded to the owner ─────────┘◄ on_forward_reply
//
// The coordinator owns and connects the parts listed at the end of the class. It knows nothing of
// connections, of the clients' protocol or of Raft.
//
// Invariants: a version is only ever proposed with one state, and only under this worker's term. A
// key has one proposal at a time, and its operations take effect in the order of submission,
// unless submit() lets a read pass. An operation ends as kFailed only if it can never be chosen.
// Every queue has a bound (limits.h).
//
// Only the worker calls the coordinator, and never from within another call. After each event the
// worker carries out the output and calls carried_out().
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>

#include "backends/redis/quorum/quorum_command.h"
#include "consensus/base/time.h"
#include "consensus/base/version.h"
#include "consensus/cluster/replica_table.h"
#include "proxy/quorum/acceptor_requests.h"
#include "proxy/quorum/answer_dispatcher.h"
#include "proxy/quorum/byzantine/byzantine_validator.h"
#include "proxy/quorum/byzantine/evidence.h"
#include "proxy/quorum/byzantine/slot_rewriter.h"
#include "proxy/quorum/byzantine/unconfirmed_terms.h"
#include "proxy/quorum/context.h"
#include "proxy/quorum/executor.h"
#include "proxy/quorum/gc/expirer.h"
#include "proxy/quorum/gc/tombstones.h"
#include "proxy/quorum/gc/write_tracker.h"
#include "proxy/quorum/group_commit/group_commit.h"
#include "proxy/quorum/limits.h"
#include "proxy/quorum/operation.h"
#include "proxy/quorum/operations.h"
#include "proxy/quorum/output.h"
#include "proxy/quorum/ownership/drain_stage.h"
#include "proxy/quorum/ownership/in_doubt_writes.h"
#include "proxy/quorum/ownership/owner_router.h"
#include "proxy/quorum/ownership/peers.h"
#include "proxy/quorum/ownership/slot_handover.h"
#include "proxy/quorum/ownership/slot_ownership.h"
#include "proxy/quorum/proposal_sender.h"
#include "proxy/quorum/proposer.h"
#include "proxy/quorum/reads/direct_reader.h"
#include "proxy/quorum/reads/owner_reader.h"
#include "proxy/quorum/repair/bulk_checker.h"
#include "proxy/quorum/repair/check_queue.h"
#include "proxy/quorum/repair/copy_error_tracker.h"
#include "proxy/quorum/repair/key_checker.h"
#include "proxy/quorum/repair/large_value_copier.h"
#include "proxy/quorum/repair/reconciler.h"
#include "proxy/quorum/repair/repairer.h"
#include "proxy/quorum/repair/sweep_scanner.h"
#include "proxy/quorum/repair/sweep_schedule.h"
#include "proxy/quorum/repair/sweep_state.h"
#include "proxy/quorum/repair/sweeper.h"
#include "proxy/quorum/reply_validator.h"
#include "proxy/quorum/scheduler.h"
#include "proxy/quorum/servers.h"
#include "proxy/quorum/suspect_servers.h"
#include "proxy/quorum/timers.h"
#include "proxy/quorum/transactions/two_phase_commit.h"

namespace quorate::quorum {

class Coordinator final : private Operations::Listener,
                          private SlotOwnershipListener,
                          private OwnerRouterListener {
 public:
  explicit Coordinator(const Options& options);
  ~Coordinator();
  Coordinator(const Coordinator&) = delete;
  Coordinator& operator=(const Coordinator&) = delete;

  /// Applies a new table or a new session. With session 0 the coordinator only reads and forwards.
  void adopt(std::shared_ptr<const cluster::ReplicaTable> table, cluster::SessionId self, Now now);

  /// Returns false if the caller must wait before it submits another command.
  bool has_room() const { return operations_.count(Origin::kClient) < limits::kOperations; }
  /// Starts a client's command, which ends exactly once, in Output::ended. A command of several
  /// keys keeps no order with others. REQUIRES: has_room(), a table, and a command that is not
  /// empty.
  ///
  /// Returns true if the command is a read that passes the writes of its key. Its client must then
  /// submit nothing until it has ended. `may_pass`: the client has no other command under way.
  bool submit(OperationId id, const redis::QuorumCommand& command, Now now, bool may_pass = false);
  /// Starts a command that was forwarded to this worker as the slot's owner. The command ends
  /// exactly once, in Output::forwarded_commands_ended. `seen`, `identity` and `timeout` are those
  /// of the sender's Output::Forwarded.
  void on_forward(ForwardedCommandId id, const redis::QuorumCommand& command, base::Term seen,
                  const WriteIdentity& identity, base::Duration timeout, Now now);

  /// Handles the outcome of a forward. Ignores an unknown id.
  void on_forward_reply(ForwardId id, End end, std::string_view reply, const OwnerVersion& owner,
                        Now now);
  /// Handles a lost connection to a proxy. Writes that were forwarded to it are in doubt.
  void on_peer_lost(cluster::SessionId session, Now now);
  /// Marks a proxy as unreachable, because another worker could not forward to it.
  void on_peer_absent(cluster::SessionId session, Now now);

  /// Handles a server's answer. Ignores an unknown id.
  void on_answer(RequestId id, const acceptor::Answer& answer, Now now);
  /// Handles a request that will get no answer. `certainly_not_sent`: no byte of it was written.
  void on_request_lost(RequestId id, bool certainly_not_sent, Now now);

  /// Records a server's Redis release (redis::Identity). Produces no output.
  void note_release(cluster::BackendSerial backend, uint32_t release) {
    servers_.note_release(backend, release);
  }
  /// Records whether this process has contact with its group. Produces no output.
  void note_has_leader(bool has_leader) { context_.set_has_leader(has_leader); }
  /// Changes Options::sweep_rate. Produces no output.
  void set_sweep_rate(uint32_t rate) { context_.set_sweep_rate(rate); }

  /// Ends all commands as if their deadlines were over.
  void end_commands(Now now);
  void on_time(Now now);
  /// Returns the time at which on_time() is due, or kNever.
  base::Instant next_deadline() const;

  void set_drain_stage(DrainStage drain_stage, Now now);
  /// Returns true if this work has ended wherever this worker gives it up: in the released slots
  /// (Slot::is_released), and as far as the drain stage demands. The next owner may then begin.
  bool is_quiescent(OwnerWork work) const { return handover_.is_quiescent(work); }
  /// Returns true if this worker owns no slot and has no operation in progress.
  bool is_idle() const;

  const Output& output() const { return output_; }
  /// Clears the output. Its views become invalid.
  void carried_out();

  /// Returns the counter of the latest version that this worker has proposed.
  uint64_t latest_counter() const { return slots_.counter(); }
  const Counters& counters() const { return counters_; }
  /// Returns the number of slots that this worker owns with an installed term.
  uint32_t owned_slots() const { return slots_.count_owned(); }
  Alarms alarms() const;
  SweepProgress sweep_progress() const { return sweeper_.progress(); }

 private:
  void begin_event(Now now);
  void finish_event();

  void on_slot_owned(uint16_t slot) override;
  void on_slot_lost(uint16_t slot) override;
  void execute(Operation& operation) override;
  void on_operation_finished(Operation& operation) override;
  void on_group_answered(Operation& group, End end) override { groups_.on_answer(group, end); }
  OwnerVersion owner_version(const Operation& operation, End end) const override;

  Context context_;
  Output output_;
  Counters counters_;

  // Ownership and routing. These parts reach the parts below only through their listeners.
  Operations operations_{context_, output_, counters_, *this};
  Timers timers_{context_, operations_};
  AcceptorRequests requests_{context_, output_, writes_};
  Servers servers_{context_};
  Peers peers_{context_};
  SlotOwnership slots_{{context_, output_, counters_, requests_, *this}};
  SlotHandover handover_{{context_, output_, operations_, servers_, peers_, slots_, transactions_}};
  OwnerRouter router_{
      {context_, output_, counters_, operations_, timers_, peers_, slots_, handover_, *this}};
  GroupCommit groups_{{context_, counters_, operations_, router_}};
  FormerWrites former_writes_{context_};

  // Commands of several keys. Their steps are operations like all others.
  TwoPhaseCommit transactions_{context_, output_,  counters_, operations_,
                               timers_,  servers_, slots_,    router_};

  // The condition of the replicas.
  SweepSchedule schedule_{context_};
  SweepState sweep_state_{context_, servers_, slots_, schedule_};
  CopyErrorTracker copy_errors_{{context_, counters_, operations_, servers_, sweep_state_}};
  SuspectServers suspects_;
  ReplyValidator validator_{{context_, output_, slots_, sweep_state_, suspects_}};

  // Garbage collection, and the keys of a sweep.
  WriteTracker writes_{slots_, sweep_state_};
  Tombstones tombstones_{{context_, counters_, operations_, requests_, servers_, slots_, schedule_,
                          sweep_state_, writes_}};
  Expirer expirer_{{context_, operations_, timers_, slots_, schedule_, transactions_.lock_waits()}};
  CheckQueue checks_{context_, operations_, schedule_, sweep_state_};
  BulkChecker bulk_{{context_, counters_, requests_, servers_, schedule_, sweep_state_, checks_,
                     expirer_, tombstones_, copy_errors_}};
  SweepScanner scanner_{
      {context_, counters_, requests_, slots_, schedule_, sweep_state_, bulk_, checks_}};

  // These parts rest unless the pool is byzantine.
  UnconfirmedTerms terms_{context_, slots_, suspects_};
  Evidence evidence_{{context_, servers_, slots_, schedule_, sweep_state_, writes_, suspects_}};
  ByzantineValidator byzantine_validator_{context_, operations_, terms_, evidence_};
  SlotRewriter rewriter_{{context_, output_, requests_, slots_, schedule_, sweep_state_}};

  // The steps of an operation. They pass the operation to each other (executor.h).
  DirectReader direct_reader_{
      {context_, counters_, operations_, timers_, requests_, servers_, slots_, router_}};
  LargeValueCopier copier_{
      {context_, counters_, operations_, requests_, slots_, checks_, proposer_}};
  ProposalSender sender_{{context_, counters_, requests_, servers_, copier_}};
  Repairer repairer_{{operations_, slots_, checks_, copier_, sender_, proposer_, owner_reader_}};
  Proposer proposer_{
      {context_, counters_, operations_, timers_, slots_, sender_, repairer_, executor_, writes_}};
  Reconciler reconciler_{
      {context_, counters_, operations_, timers_, servers_, copy_errors_, suspects_, proposer_}};
  KeyChecker checker_{{context_, counters_, operations_, timers_, servers_, slots_, router_,
                       sweep_state_, checks_, tombstones_, copier_, proposer_, reconciler_,
                       transactions_.lock_waits(), copy_errors_, expirer_, requests_, rewriter_}};
  OwnerReader owner_reader_{{context_, counters_, operations_, timers_, requests_, servers_, slots_,
                             proposer_, reconciler_, checker_, executor_,
                             transactions_.lock_waits(), evidence_, former_writes_}};
  Executor executor_{{context_, output_, counters_, operations_, servers_, slots_, router_,
                      copy_errors_, repairer_, proposer_, owner_reader_, transactions_.lock_waits(),
                      expirer_, tombstones_, former_writes_}};

  // The parts that turn time and answers into steps.
  Sweeper sweeper_{{context_, output_, counters_, writes_, slots_, schedule_, sweep_state_,
                    copy_errors_, scanner_, bulk_, requests_, copier_, rewriter_, terms_}};
  Scheduler scheduler_{{counters_, operations_, timers_, slots_, handover_, router_, direct_reader_,
                        proposer_, checker_, owner_reader_, transactions_, terms_, groups_}};
  AnswerDispatcher dispatcher_{{context_, counters_, operations_, requests_, servers_, slots_,
                                copy_errors_, validator_, byzantine_validator_, direct_reader_,
                                copier_, sender_, proposer_, owner_reader_, sweep_state_, sweeper_,
                                writes_, tombstones_}};
};

}  // namespace quorate::quorum
