// Output: the work that a coordinator leaves to its worker: requests to acceptors, replies,
// forwards to the owners of slots, and requests to the group.
//
// The lists are reused and keep their memory. The views point into the coordinator's operations and
// keys, and stay valid until Coordinator::carried_out().
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "backends/redis/quorum/acceptor.h"
#include "backends/redis/quorum/quorum_command.h"
#include "consensus/base/time.h"
#include "consensus/base/version.h"
#include "consensus/cluster/canary_keys.h"
#include "consensus/cluster/replica_table.h"
#include "proxy/quorum/repair/copy_problems.h"

namespace quorate::quorum {

/// The caller chooses these ids. The coordinator only returns them with the outcome.
enum class OperationId : uint64_t {};         ///< a client's command
enum class ForwardedCommandId : uint64_t {};  ///< a command that another worker or proxy forwarded
/// The coordinator chooses these ids, and never uses an id twice.
enum class RequestId : uint64_t {};
enum class ForwardId : uint64_t {};

/// The outcome of a command.
enum class End : uint8_t {
  kSucceeded,  ///< the reply is Redis' own, and may be an error of the command
  kFailed,     ///< certainly not applied, now or later
  kUnknown,    ///< the command may have been applied, or may still be applied
  // Only forwards have these outcomes. Both mean certainly not applied.
  kNotOwner,      ///< the receiver does not own the slot; the reply is the fence's "T:S"
  kNotDelivered,  ///< the connection is missing (empty reply) or full (any other reply)
  // The outcomes of forwards that in_doubt_writes.h adds.
  kNotApplied,  ///< the write is not applied and never will be, so the sender may start it again
  kApplied,     ///< the answer to a query; the reply is the tag and the recorded reply, or kNoReply
  kInDoubt,     ///< the owner's term has ended; the reply is valid if the write is applied, or
                ///< kNoReply
};
inline constexpr std::string_view kNoReply = "?";

/// How a write can be recognized in its key's meta (ownership/in_doubt_writes.h).
struct WriteIdentity {
  uint64_t request_id = 0;  ///< 0 if the write has no tag
  base::Version after{};    ///< the write has a higher version of the same term, or none
  base::Version version{};  ///< zero if it is not known
  bool is_query = false;    ///< the write is in doubt: the owner does not run it, but settles it

  bool is_set() const { return request_id != 0 || is_query; }
};

/// What an owner tells with the outcome of a forward.
struct OwnerVersion {
  /// The slot's term and the worker's counter; with End::kInDoubt, the write's version. May be
  /// zero.
  base::Version version{};
  uint32_t worker = 0;
};

/// The state of a key on which a majority of its replicas agreed in a direct read.
struct FoundState {
  /// For an absent key: its tombstone, or the GC watermark if that was dropped.
  base::Version version;
  int64_t expires_at_ms = 0;
  bool is_present = false;
};

struct Output {
  struct Asked {
    RequestId id{};
    cluster::BackendSerial backend{};
    redis::acceptor::Request request;
    bool is_for_operation = false;  ///< false for checks, sweeps and other work in the background
  };
  struct Ended {
    OperationId id{};
    End end{};
    /// A complete RESP3 reply. kFailed and kUnknown carry an error such as TRYAGAIN or
    /// INDETERMINATE.
    std::string_view reply;
    std::optional<FoundState> found{};  ///< set only by a direct read
  };
  struct Forwarded {
    ForwardId id{};
    cluster::SessionId to{};  ///< this process's own session means another worker
    uint16_t slot = 0;
    /// The highest term that the sender has seen in the slot's fences. The owner must know it, too.
    base::Term seen;
    const redis::QuorumCommand* command = nullptr;
    WriteIdentity identity{};
    /// The time after which the owner refuses a command that it has not proposed; 0 for the usual.
    base::Duration timeout{};
  };
  struct ForwardedCommandEnded {
    ForwardedCommandId id{};
    End end{};
    std::string_view reply;
    OwnerVersion owner{};
  };
  /// A request to the group. The only response is a new table. Repeating it is harmless.
  struct SlotRequest {
    enum class Kind : uint8_t {
      kRecordOwner,         ///< `owner` has taken the slot or should take it: SetSlotOwner
      kRaiseConfiguration,  ///< bumps are used up: RaiseSlotConfiguration
      kEndMove,             ///< the slot's new replicas have all its keys: EndMove
      kRaiseWatermark,  ///< the slot is rewritten (byzantine/slot_rewriter.h): RaiseGcWatermarks
    };
    Kind kind{};
    uint16_t slot = 0;
    cluster::SessionId owner{};
    uint32_t configuration = 0;  ///< kEndMove: the joint configuration whose keys were copied
    base::Version watermark{};   ///< kRaiseWatermark: valid only in its own configuration
  };

  std::vector<Asked> asked;
  std::vector<Ended> ended;
  std::vector<Forwarded> forwarded;
  std::vector<ForwardedCommandEnded> forwarded_commands_ended;
  std::vector<SlotRequest> slot_requests;
  /// The messages of chosen writes, for redis::take_message(). Each message appears once.
  std::vector<std::string> published;

  bool empty() const {
    return asked.empty() && ended.empty() && forwarded.empty() &&
           forwarded_commands_ended.empty() && slot_requests.empty() && published.empty();
  }
  void clear() {
    asked.clear();
    ended.clear();
    forwarded.clear();
    forwarded_commands_ended.clear();
    slot_requests.clear();
    published.clear();
  }
};

/// Totals since the coordinator was created.
struct Counters {
  uint64_t direct_reads = 0;        ///< reads answered by a majority that agreed
  uint64_t inconclusive_reads = 0;  ///< reads passed to the slot's owner
  uint64_t hedged_reads = 0;        ///< extra requests because a replica was slow
  uint64_t writes = 0;              ///< clients' writes that were chosen
  uint64_t commit_groups = 0;       ///< formed here, for a proposal or for a forward
  uint64_t forwards = 0;
  uint64_t takeovers = 0;        ///< slots activated under a term of this session
  uint64_t emergencies = 0;      ///< takeovers begun without waiting for the group
  uint64_t term_bumps = 0;       ///< slots whose term was raised to give up a proposal
  uint64_t ownership_lost = 0;   ///< slots lost to a higher term
  uint64_t owner_reads = 0;      ///< states read from a majority
  uint64_t reconciliations = 0;  ///< states written again because the replicas disagreed
  uint64_t need_state = 0;       ///< NEEDSTATE or TORN answers to proposals
  uint64_t old_sequence = 0;     ///< OLD or OLDSEQ answers to proposals
  uint64_t transfers = 0;        ///< states sent to lagging replicas
  uint64_t copies = 0;           ///< transfers of large states, in parts
  uint64_t expiries = 0;         ///< tombstones proposed for expired keys
  uint64_t lazy_installs = 0;    ///< lagging fences raised after a takeover
  uint64_t unknown_outcomes = 0;
  uint64_t settled_writes = 0;  ///< writes in doubt whose outcome was found
  uint64_t failed_outcomes = 0;
  uint64_t transactions = 0;            ///< commands of several keys that this worker has committed
  uint64_t attempts_given_up = 0;       ///< attempts of such commands that had to begin again
  uint64_t withdrawals = 0;             ///< proposals that only a minority had room for
  uint64_t recovered_transactions = 0;  ///< records that an earlier term had left
  uint64_t lock_waits = 0;              ///< operations that have met a transaction's lock
  uint64_t sweeps = 0;                  ///< completed passes
  uint64_t keys_checked = 0;            ///< keys that sweeps have checked
  uint64_t keys_repaired = 0;  ///< checked keys copied or written again because a replica differed
  uint64_t failed_copies = 0;  ///< errors from servers while a sweep repaired a key
  uint64_t lost_keys = 0;      ///< keys whose newest value had no whole copy
  uint64_t tombstones_dropped = 0;  ///< tombstones dropped, counted per replica
  uint64_t purged = 0;              ///< keys dropped from servers that no longer hold their slot
};

/// An answer that no correct server can give.
struct ServerDamage {
  cluster::BackendSerial backend{};
  uint16_t slot = 0;
  std::string_view what;     ///< a string literal, for the operator
  std::string key{};         ///< printable; set if the damage is evidence (byzantine/evidence.h)
  base::Instant found_at{};  ///< set by SuspectServers

  /// Returns true if a drill may have injected the damage, so that the server may be correct.
  bool is_of_drill() const { return cluster::is_canary_key(key); }
};

/// One worker's alarms for the operator.
struct Alarms {
  /// Slots that this worker does not hold, although no other proxy is their recorded owner.
  uint32_t unowned_slots = 0;
  std::vector<ServerDamage> damage;  ///< for each server the last one, and then that of a drill
  /// A key that a committed transaction cannot write, and the reason; or empty.
  base::Problem locked_key{};
  /// The longest time for which an expired key or a tombstone has been waiting to be freed.
  base::Duration gc_lag{};
};

/// The progress of the sweeps over this worker's slots.
struct SweepProgress {
  uint32_t slots = 0;          ///< owned slots
  uint32_t slots_in_sync = 0;  ///< owned slots whose replicas all have every key's newest state
  uint32_t slots_joint = 0;    ///< owned slots that are moving to new replicas
  uint32_t slots_moved = 0;    ///< moving slots that are fully copied and wait for the group
  double slots_copied = 0;     ///< likewise, plus the estimated shares of the other moving slots
  bool is_under_way = false;
  CopyReport copies;
};

}  // namespace quorate::quorum
