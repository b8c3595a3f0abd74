#include "proxy/quorum/fence_cache.h"

#include <algorithm>
#include <variant>

#include "proxy/quorum/mutation.h"

namespace quorate::quorum {

namespace {

/// The slots of a group share their highest counter. Larger groups only cause more checks.
constexpr size_t kSlotGroups = 1024;
/// In a smaller batch, the fields of the slots cost too little to risk a second round trip.
constexpr size_t kFewestReadsWithKnownTerms = 4;
/// After a blank key, so many reads ask for their GC watermark at once.
constexpr uint32_t kReadsAfterBlank = 512;

}  // namespace

void FenceCache::prepare(acceptor::WriteList& list) {
  const bool are_new = std::ranges::all_of(list.writes, [this](const auto& write) {
    return write.version.counter > std::max(highest_in(write.slot), highest_anywhere_) ||
           mutated(Mutation::kOldWriteUnchecked);
  });
  if (are_new && incarnation_ && incarnation_ == list.incarnation) list.generation = generation_;
  for (acceptor::BatchedWrite& write : list.writes) {
    uint64_t& highest = highest_in(write.slot);
    highest = std::max(highest, write.version.counter);
    write.is_term_known = list.generation && term_of(write.slot) == write.version.term;
  }
}

void FenceCache::prepare(acceptor::Reads& reads) {
  const acceptor::ReadList list = reads.list();
  const bool expects_blank = reads_after_blank_ > 0;
  reads_after_blank_ -= std::min(reads_after_blank_, static_cast<uint32_t>(reads.size()));
  if (expects_blank || reads.size() < kFewestReadsWithKnownTerms) return;
  if (!incarnation_ || incarnation_ != list.incarnation) return;
  reads.set_generation(generation_);
  for (acceptor::BatchedRead& read : list.reads) {
    if (!read.is_repeated) read.known_term = term_of(read.slot);
  }
}

void FenceCache::note_lone_write(const acceptor::Request& request, uint64_t counter) {
  if (mutated(Mutation::kLoneWritesNotCounted)) return;
  if (const auto* raise = std::get_if<acceptor::RaiseWatermark>(&request.what)) {
    uint64_t& highest = highest_in(request.target.slot);
    highest = std::max(highest, raise->counter);
    return;
  }
  const bool has_one_slot = std::holds_alternative<acceptor::Delta>(request.what) ||
                            std::holds_alternative<acceptor::Full>(request.what) ||
                            std::holds_alternative<acceptor::Install>(request.what);
  (has_one_slot ? highest_in(request.target.slot) : highest_anywhere_) = counter;
}

bool FenceCache::may_write(uint64_t connection) const {
  return (!is_raising_ && (unanswered_ == 0 || connection == connection_)) ||
         mutated(Mutation::kWriteBeforeNewGeneration);
}

void FenceCache::note_sent(const acceptor::WriteList& list, uint64_t connection) {
  if (!list.generation) return;
  ++unanswered_;
  connection_ = connection;
  unanswered_incarnation_ = list.incarnation;
}

cluster::Nonce FenceCache::begin_raise() {
  is_raising_ = true;
  return unanswered_incarnation_;
}

bool FenceCache::end_raise(const acceptor::Answer& answer) {
  is_raising_ = false;
  // A server without the incarnation refuses the batches, too.
  if (answer.kind != acceptor::AnswerKind::kOk && answer.kind != acceptor::AnswerKind::kNoFence) {
    return false;
  }
  unanswered_ = connection_ = 0;
  return true;
}

void FenceCache::note_reply(const acceptor::WriteList& list, const acceptor::WriteAnswers& answers,
                            uint64_t connection) {
  if (list.generation && connection == connection_ && answers.has_ended()) --unanswered_;
  note_generation(list.incarnation, answers.is_current() ? list.generation : answers.generation());
}

void FenceCache::note_answer(const cluster::ReplicaTable& table,
                             const acceptor::BatchedWrite& write, const acceptor::Answer& answer) {
  if (answer.kind == acceptor::AnswerKind::kBroken) return;
  const bool is_stale = answer.kind == acceptor::AnswerKind::kStale;
  note_term(table, write.slot, is_stale ? answer.fence_term : write.version.term);
}

void FenceCache::note_reply(const acceptor::ReadList& list, const acceptor::ReadAnswers& answers) {
  note_generation(list.incarnation, answers.generation());
}

void FenceCache::note_answer(const cluster::ReplicaTable& table, const acceptor::BatchedRead& read,
                             const std::optional<acceptor::Answer>& answer) {
  if (!answer) return;
  if (answer->blank) reads_after_blank_ = kReadsAfterBlank;
  if (read.reads_slot()) note_term(table, read.slot, answer->fence_term);
}

void FenceCache::note_generation(const cluster::Nonce& incarnation,
                                 std::optional<acceptor::Generation> seen) {
  is_reply_dated_ = seen.has_value();
  if (!seen || (incarnation == incarnation_ && *seen == generation_)) return;
  const bool keeps_terms = incarnation_ && mutated(Mutation::kKeepTermsOfOldGeneration);
  incarnation_ = incarnation;
  generation_ = *seen;
  if (keeps_terms) return;
  terms_.assign(1, {});
  term_indexes_.assign(cluster::kSlots, 0);
}

void FenceCache::note_term(const cluster::ReplicaTable& table, uint16_t slot, base::Term term) {
  if (!is_reply_dated_ || term_of(slot) == term) return;
  term_indexes_[slot] = 0;
  // Release 0.2.0 raises no generation, but cannot outbid a configuration that it does not know.
  const bool is_guarded =
      table.has_generations() && term.configuration() == table.slot(slot).configuration;
  if (!is_guarded && !mutated(Mutation::kCacheTermOfOldRelease)) return;
  const auto index = static_cast<size_t>(std::ranges::find(terms_, term) - terms_.begin());
  if (index > UINT8_MAX) return;
  if (index == terms_.size()) terms_.push_back(term);
  term_indexes_[slot] = static_cast<uint8_t>(index);
}

uint64_t& FenceCache::highest_in(uint16_t slot) {
  if (highest_.empty()) highest_.resize(kSlotGroups);
  return highest_[slot / (cluster::kSlots / kSlotGroups)];
}

}  // namespace quorate::quorum
