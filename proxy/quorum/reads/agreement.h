// The steps that direct reads and the owner's reads share: recording each replica's answer, finding
// a quorum that agrees, and getting the value from that quorum.
#pragma once

#include <algorithm>
#include <bit>
#include <cstdint>

#include "consensus/base/time.h"
#include "proxy/quorum/limits.h"
#include "proxy/quorum/operation.h"
#include "proxy/quorum/replica_set.h"
#include "proxy/quorum/timers.h"

namespace quorate::quorum {

void record_read(Operation& operation, uint8_t replica, const acceptor::Answer& answer);

/// Returns the replicas that hold the same state as `replica`. Unless `exactly` is set, a blank
/// replica agrees with a tombstone at or below its watermark that is not locked.
ReplicaMask agreeing_with(const Operation& operation, uint8_t replica, bool exactly);

/// Returns true if a quorum holds the same state. Sets `agreeing` to that quorum, and `replica` to
/// a replica in it.
bool find_agreement(const Operation& operation, bool exactly, uint8_t& replica,
                    ReplicaMask& agreeing);

/// Returns the version of an absent key: that of its tombstone, or a higher watermark in the
/// quorum.
base::Version version_of_absent(const Operation& operation, uint8_t replica, ReplicaMask agreeing);

/// Returns the version of the value that a quorum has reported as `version`.
inline base::Version value_version_of(const Operation& operation, uint8_t replica,
                                      const base::Version& version) {
  const Vote& vote = operation.votes[replica];
  return vote.has_mark && vote.version == version ? operation.marks[replica].value : version;
}

/// Returns true if the operation may go on although `holder` has locked its key.
bool may_pass_lock(const Operation& operation, const redis::TransactionId& holder);

/// Returns true if the value may still arrive, and false if the read must start again. Calls
/// `ask(replica)` for another agreeing replica if the first source is slow: it may have died. A
/// large value is slow from any source, so the first reply to arrive is used.
template <class Ask>
bool waits_for_value(Operation& operation, ReplicaMask agreeing, base::Instant now, Timers& timers,
                     Ask ask) {
  ReadRound& round = operation.round();
  const ReplicaMask outstanding = operation.outstanding();
  const bool is_coming = (round.value_from & outstanding) != 0;
  const int shift = 3 * (std::popcount(round.value_from) - 1);
  const base::Duration waited = now - round.asked_at;
  if (!is_coming || waited >= limits::kValueDelay * (1 << std::max(shift, 0))) {
    const unsigned others = agreeing & ~round.value_from & ~outstanding;
    if (others == 0) return is_coming;
    const auto replica = static_cast<uint8_t>(std::countr_zero(others));
    round.value_from |= bit_of(replica);
    round.has_value = false;  // an earlier value belongs to another version
    const Vote::Kind kind = operation.votes[replica].kind;
    ask(replica);
    operation.votes[replica].kind = kind;  // the version that the replica reported still counts
  }
  timers.judge_later(operation);
  return true;
}

}  // namespace quorate::quorum
