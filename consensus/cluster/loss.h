// Loss: the record of one unplanned change of a shard's primary, and of what that change cost.
//
// SetShard creates the record in the same step that names the new primary, so no such change is
// silent. The group's leader adds its findings afterwards, with NoteLoss:
//
//   kNew ──► kUnread ──► kCounted     the former primary has handed out what it had not shipped
//     └─────────┴──────► kEstimated   it cannot do so
//   kHarmless                         from the start: the pool's mode loses nothing here
//
// From cluster version 4 on, a record is an incident until an operator acknowledges it
// (AcknowledgeLosses), unless the pool's mode expects the loss, or nothing was lost.
//
// Invariants: the numbers of a pool's records ascend; a stage never goes back.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "consensus/cluster/shard.h"

namespace quorate::cluster {

/// A pool keeps this many records, or two for each shard if that is more.
inline constexpr size_t kLossesKept = 16;

enum class LossCause : uint8_t {
  kTakeover,        ///< a replica that was in sync was promoted
  kRestart,         ///< the primary restarted, and no replica could be promoted
  kGivenUp,         ///< a server that was not in sync was promoted
  kDemotion,        ///< somebody else made the primary a replica, and no replica could be promoted
  kRejoin,          ///< a server took writes while it was out of the shard, and joins again
  kMigration,       ///< a target restarted after the cutover, and its files were older than that
  kMemberRecovery,  ///< `member recover` has gone on with a map that may be old
  kLostQuorum,      ///< `pool recover` went on with the copies that a quorum pool had left
};

enum class LossStage : uint8_t { kNew, kUnread, kEstimated, kCounted, kHarmless };

/// The limits of a loss, as far as they are known. Times are seconds since the Unix epoch.
struct LossBounds {
  std::optional<uint64_t> keys_before{};  ///< of the shard, or of a pool without shards
  std::optional<uint64_t> keys_after{};
  uint64_t counted_at = 0;  ///< the time of `keys_before`
  uint64_t since = 0;       ///< no earlier write is missing; 0 if any write may be
  uint64_t until = 0;       ///< no later write is missing; 0 if that is not known

  bool operator==(const LossBounds&) const = default;
};

struct LossFindings {
  LossStage stage = LossStage::kNew;
  uint64_t unix_seconds = 0;  ///< when the leader noted the change; 0 until then
  bool has_size = false;      ///< false if the three numbers below are only lower bounds
  uint64_t writes = 0;
  uint64_t bytes = 0;
  uint64_t keys = 0;  ///< whole keys that are gone; not known after a takeover
  /// The former primary's replication stream, and the offset of the first byte that the new primary
  /// lacks. Empty and 0 if the new primary did not copy that stream.
  std::string stream{};
  uint64_t offset = 0;
  std::string remark{};  ///< why the numbers are not exact, or why the file is incomplete
  std::string member{};  ///< the member that has the file
  std::string file{};    ///< the file's name in that member's folder of lost writes, or empty
  LossBounds bounds{};

  bool is_final() const { return stage != LossStage::kNew && stage != LossStage::kUnread; }
  bool is_nothing_lost() const {
    return stage == LossStage::kHarmless || (stage == LossStage::kCounted && writes == 0);
  }
  bool operator==(const LossFindings&) const = default;
};

/// What may show that a shard has lost nothing by going on from a file. See restart_proof.h.
struct RestartProof {
  uint64_t index = 0;    ///< of the map that had the record first
  WritePosition kept{};  ///< of the new primary's data
  /// True if the primary has synced each write, until a proxy misses a write for certain.
  bool is_synced = false;
  /// True while each proxy that may have written can be asked, and none may miss a write.
  bool knows_writers = false;

  bool operator==(const RestartProof&) const = default;
};

struct Loss {
  uint64_t number = 0;  ///< counts the pool's unplanned changes, from 1
  std::string shard;
  uint32_t view = 0;  ///< the shard's view after the change
  LossCause cause{};
  ShardServer former;
  BackendSerial successor{};
  /// The record may outlive both backends.
  std::string former_address;
  std::string successor_address;
  LossFindings findings{};
  bool is_expected = false;  ///< the mode that the pool had then does not promise these writes
  RestartProof proof{};

  bool operator==(const Loss&) const = default;
};

/// The newest records of a pool, and the sums of all that it ever had.
struct Losses {
  std::vector<Loss> records;
  uint64_t count = 0;
  uint64_t counted_writes = 0;
  uint64_t counted_bytes = 0;
  uint64_t estimated_writes = 0;  ///< falls when a count replaces an estimate
  /// The records up to this number are acknowledged, or older than cluster version 4.
  uint64_t acknowledged = 0;
  /// The number of the newest record that was an incident when it was dropped from `records`.
  uint64_t dropped = 0;

  /// REQUIRES: cluster version 4.
  bool is_unacknowledged(const Loss& loss) const {
    return loss.number > acknowledged && !loss.is_expected && !loss.findings.is_nothing_lost();
  }
  bool operator==(const Losses&) const = default;
};

/// Why a server is not used. Except for `ignored`, the record only informs the operator and the
/// operator's commands.
struct JoinRefusal {
  std::string text;              ///< empty if nothing is in the way
  uint32_t failed_joins = 0;     ///< in a row
  uint64_t next_attempt = 0;     ///< in seconds since the Unix epoch; 0 if no time is set
  DataMark foreign{};            ///< the mark of a foreign server
  std::string warning{};         ///< what will fail later, although the server can be used
  bool is_mark_changed = false;  ///< somebody keeps changing the server's mark or fence
  /// The origin of a mark that has appeared in the pool's own data, and may be forged or true.
  /// Nobody deletes it, and workers use the server all the same (MarkCheck::ignored).
  Origin ignored{};

  bool operator==(const JoinRefusal&) const = default;
};

}  // namespace quorate::cluster
