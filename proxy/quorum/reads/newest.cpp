#include "proxy/quorum/reads/newest.h"

#include <bit>
#include <tuple>

#include "consensus/base/assert.h"

namespace quorate::quorum {
namespace {

bool has_value(const Vote& vote) { return vote.type != redis::acceptor::Type::kNone; }

/// Ranks states by version. Within a version, the state that keeps the value longer ranks higher.
auto rank_of(const Vote& vote) {
  return std::tuple(vote.effective_version(), vote.is_blank, has_value(vote),
                    vote.expires_at_ms == 0, vote.expires_at_ms);
}

/// Returns true if `other` cannot be right once a majority holds `held`, which is not blank.
bool contradicts(const Vote& other, const Vote& held) {
  if (other.is_blank) return has_value(held) && other.gc_watermark >= held.version;
  return other.version == held.version && !hold_the_same(other, held);
}

/// Returns the replicas that have been read and whose vote passes `test(vote, held)`.
ReplicaMask readers_that(bool (*test)(const Vote&, const Vote&), const Vote& held,
                         const Operation& operation) {
  return operation.set.where([&](uint8_t i) {
    return operation.votes[i].kind == Vote::Kind::kRead && test(operation.votes[i], held);
  });
}

}  // namespace

Newest newest_of(const Operation& operation) {
  Newest newest;
  for (uint8_t i = 0; i < operation.set.count && !mutated(Mutation::kTrustOneReplica); ++i) {
    const Vote& vote = operation.votes[i];
    if (vote.kind != Vote::Kind::kRead || vote.is_blank) continue;
    const ReplicaMask against = readers_that(contradicts, vote, operation);
    if (operation.set.is_write_quorum(readers_that(hold_the_same, vote, operation))) {
      newest.refuted = against;
      newest.is_disputed = false;
      break;
    }
    newest.is_disputed |= std::popcount(against) == 1;
  }
  const Vote* best = nullptr;
  for (uint8_t i = 0; i < operation.set.count; ++i) {
    const Vote& vote = operation.votes[i];
    if (vote.kind != Vote::Kind::kRead || (newest.refuted & 1u << i) != 0) continue;
    if (best != nullptr && rank_of(vote) <= rank_of(*best)) continue;
    best = &vote;
    newest.replica = i;
  }
  ASSERT(best != nullptr);
  return newest;
}

}  // namespace quorate::quorum
