#include "proxy/quorum/reads/agreement.h"

#include "consensus/base/version.h"
#include "proxy/quorum/mutation.h"
#include "proxy/quorum/reads/newest.h"

namespace quorate::quorum {

void record_read(Operation& operation, uint8_t replica, const acceptor::Answer& answer) {
  ReadRound& round = operation.round();
  Vote& vote = operation.votes[replica];
  vote.kind = Vote::Kind::kRead;
  vote.is_blank = answer.blank;
  vote.type = answer.blank ? acceptor::Type::kNone : answer.meta.type;
  vote.expires_at_ms = answer.blank ? 0 : answer.meta.expires_at_ms;
  vote.version = answer.blank ? base::Version{} : answer.meta.version;
  vote.gc_watermark = answer.gc_watermark;
  const auto mark = redis::mark_of(answer.meta.reply);
  vote.has_mark = mark.has_value();
  if (mark) operation.marks[replica] = *mark;
  const bool has_newer = round.keeps_newest && round.has_value &&
                         operation.votes[round.value_replica].version >= vote.version;
  if ((round.value_from & 1u << replica) != 0 && !has_newer) {
    round.value_replica = replica;
    operation.read_reply.assign(answer.reply);
    round.has_value = true;
  }
}

ReplicaMask agreeing_with(const Operation& operation, uint8_t replica, bool exactly) {
  const Vote& mine = operation.votes[replica];
  unsigned mask = 0;
  for (uint8_t i = 0; i < operation.set.count; ++i) {
    const Vote& other = operation.votes[i];
    if (other.kind != Vote::Kind::kRead) continue;
    bool same = hold_the_same(other, mine);
    if (!exactly && !mine.is_blank && mine.type == acceptor::Type::kNone && other.is_blank) {
      same = mine.version <= other.gc_watermark && operation.holder_at(replica) == nullptr;
    }
    if (mutated(Mutation::kBlankIsOld) && !mine.is_blank && other.is_blank) same = true;
    if (mutated(Mutation::kTypeNotCompared) && other.version == mine.version) same = true;
    if (same) mask |= 1u << i;
  }
  return static_cast<ReplicaMask>(mask);
}

base::Version version_of_absent(const Operation& operation, uint8_t replica, ReplicaMask agreeing) {
  base::Version version = operation.votes[replica].version;
  for (const uint8_t i : operation.set.each(agreeing)) {
    const Vote& vote = operation.votes[i];
    if (vote.is_blank) version = std::max(version, vote.gc_watermark);
  }
  return version;
}

bool may_pass_lock(const Operation& operation, const redis::TransactionId& holder) {
  const redis::Step& step = operation.command.step();
  const Mutation fault = step.kind == redis::Step::Kind::kRead ? Mutation::kReadStepIgnoresLock
                                                               : Mutation::kReadIgnoresLock;
  return step.passes_lock(holder) || (operation.command.is_read() && mutated(fault));
}

bool find_agreement(const Operation& operation, bool exactly, uint8_t& replica,
                    ReplicaMask& agreeing) {
  for (uint8_t i = 0; i < operation.set.count; ++i) {
    if (operation.votes[i].kind != Vote::Kind::kRead) continue;
    const ReplicaMask mask = agreeing_with(operation, i, exactly);
    const Mutation fault =
        operation.is<Reading>() ? Mutation::kDirectReadOfTwo : Mutation::kOwnerReadsTwo;
    const bool are_two_enough = mutated(fault) && std::popcount(mask) >= 2;
    if (!operation.set.is_write_quorum(mask) && !are_two_enough) continue;
    replica = i;
    agreeing = mask;
    return true;
  }
  return false;
}

}  // namespace quorate::quorum
