// The effects that the core asks its caller to carry out, and the outcomes of requests.
#pragma once

#include <optional>
#include <variant>
#include <vector>

#include "consensus/base/time.h"
#include "consensus/raft/messages.h"

namespace quorate::raft {

// Every accepted proposal ends exactly once, with one of these outcomes.
struct Committed {  ///< the entry is in `apply` of this or an earlier output
  Index index = 0;
};
struct Lost {};     ///< will never commit: another entry was committed at its index
struct Unknown {};  ///< may have been committed, or may commit later
using ProposalOutcome = std::variant<Committed, Lost, Unknown>;

struct ProposalEnd {
  ProposalId id{};
  ProposalOutcome outcome;
};

/// The outcome of a read. If `index` is set, the caller may read the state now: the state includes
/// every write acknowledged before the read began. Otherwise the caller must retry.
struct ReadEnd {
  ReadId id{};
  std::optional<Index> index;
};

/// The caller carries out the fields from top to bottom, and need not wait for `persist` to finish:
/// the core holds back every message that promises durability until on_persisted.
struct Output {
  std::optional<Persist> persist;
  std::vector<Envelope> send;
  SnapshotRef restore;          ///< replaces the replicated state, before `apply`
  std::vector<EntryRef> apply;  ///< consecutive committed entries of all kinds
  std::vector<ProposalEnd> ended;
  std::vector<ReadEnd> reads;
  bool more = false;  ///< there is more to apply: take the next output soon
};

/// The reason for refusing a request. A refused request has no effect.
enum class RefusalReason : uint8_t {
  kNotLeader,         ///< retry at `leader`, if known
  kTransferring,      ///< leadership is being transferred; retry soon
  kOverloaded,        ///< too many uncommitted bytes
  kTooLarge,          ///< larger than Options::max_command_bytes
  kNotReady,          ///< the leader has not committed an entry of its term yet; retry soon
  kChangeInProgress,  ///< the last change of the configuration is not complete
  kInvalidChange,     ///< see `change_error`
  kNotCaughtUp,       ///< a learner to be promoted lags too far
  kNotVoter,          ///< leadership goes to voters only
};

struct Refusal {
  RefusalReason reason{};
  std::optional<MemberId> leader;
  std::optional<ChangeError> change_error;
};

/// A member's role, as shown to operators.
enum class RoleName : uint8_t { kFollower, kPreCandidate, kCandidate, kLeader };
const char* to_string(RoleName role);

struct PeerStatus {
  MemberId id{};
  Index match = 0;
  base::Instant last_contact{};
  bool installing = false;  ///< the peer is receiving a snapshot
};

struct Status {
  MemberId self{};
  RoleName role{};
  Term term = 0;
  std::optional<MemberId> leader;
  Index commit = 0;
  Index applied = 0;  ///< the last index handed out in Output::apply
  Index last = 0;
  Index snapshot = 0;
  Index persisted = 0;            ///< the last index that is on this member's disk
  uint64_t pending_write = 0;     ///< the sequence of the oldest unconfirmed Persist, or 0
  std::vector<PeerStatus> peers;  ///< empty unless this member leads
};

}  // namespace quorate::raft
