// Proposal: the latest version that an operation has proposed, and how far it has spread. It
// outlives the stage Proposing: repairs, renewed proposals and late answers still need it.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "consensus/base/time.h"
#include "consensus/base/version.h"
#include "proxy/quorum/replica_set.h"
#include "proxy/quorum/vote.h"

namespace quorate::quorum {

enum class Purpose : uint8_t {
  kClient,     ///< the client's write
  kReconcile,  ///< the newest state again, because the replicas disagree
  kExpire,     ///< a tombstone for an expired key
};

struct Proposal {
  /// The content of the request to a replica that does not lag.
  enum class Kind : uint8_t {
    kCommand,  ///< the planned command, which runs on `base`
    kState,    ///< a whole state
    kRewrite,  ///< only a new version for the state of `base`
  };
  /// Plan::kState: the progress of the runner's effects, which are in Operation::effects.
  enum class Effects : uint8_t { kNone, kKnown, kSent };
  Kind kind = Kind::kCommand;
  Effects effects = Effects::kNone;
  Purpose purpose = Purpose::kClient;
  bool is_state_known = false;    ///< Operation::state holds the proposed state
  bool has_reply = false;         ///< Operation::reply holds the command's result
  bool is_repeated = false;       ///< replicas may accept the state under an earlier version, too
  uint8_t attempts = 0;           ///< the number of retries; a repair sets UINT8_MAX
  ReplicaMask run_on = 0;         ///< Plan::kState: replicas that were asked to run the command
  ReplicaMask tried_runners = 0;  ///< the first runner of this and of each earlier proposal
  ReplicaMask copied_to = 0;      ///< replicas that receive the state in parts
  ReplicaMask staged = 0;         ///< replicas that have all parts
  ReplicaMask refused_by = 0;     ///< replicas that refuse all writes; see Operation::refusal
  uint64_t copy = 0;              ///< the number of the copy that `staged` refers to
  uint64_t pieces = 0;            ///< the pieces of a dump that this copy has staged, or 0
  base::Instant began_at{};
  base::Version version;
  base::Version base;
  acceptor::Type base_type = acceptor::Type::kNone;  ///< see acceptor::Delta
};

/// What the runner of a command wrote, on its way to the other replicas.
struct EffectsCopy {
  std::string bulks;
  uint32_t count = 0;
};

/// The whole state of a key, on its way to replicas.
struct StateCopy {
  acceptor::Form form = acceptor::Form::kDeleted;
  acceptor::Type type = acceptor::Type::kNone;
  int64_t expires_at_ms = 0;
  std::string recorded;
  std::string payload;
  uint64_t elements = 0;  ///< kParts: the elements, which stay on the server; 0 for pieces
  uint64_t memory = 0;    ///< kParts: the approximate size in bytes
  std::string_view
      incompatibility;  ///< kDump: why the oldest replica cannot read it; a literal, or empty
};

}  // namespace quorate::quorum
