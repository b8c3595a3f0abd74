#include "proxy/quorum/byzantine/slot_rewriter.h"

#include "proxy/quorum/ownership/slot_ownership.h"
#include "proxy/quorum/repair/sweep_schedule.h"
#include "proxy/quorum/repair/sweep_state.h"

namespace quorate::quorum {

SlotRewriter::SlotRewriter(const SlotRewriterDependencies& dependencies)
    : SlotRewriterDependencies(dependencies),
      records_(context_.faults().trusts_watermarks() ? 0 : cluster::kSlots) {}

void SlotRewriter::begin_pass() {
  if (records_.empty()) return;
  for (const uint16_t slot : sweep_state_.pass_slots()) {
    Record& record = records_[slot];
    const bool is_worth_it =
        record.tombstones != 0 && record.values / limits::kValuesPerTombstone <= record.tombstones;
    record.is_in_rewrite = is_worth_it && record.not_before <= context_.now() &&
                           !awaits_group(slot) &&
                           context_.table().slot(slot).phase == cluster::SlotPhase::kStable;
    record.values = record.tombstones = 0;
  }
}

bool SlotRewriter::must_rewrite(uint16_t slot, const Vote& state) const {
  return !records_.empty() && records_[slot].is_in_rewrite && state.type != acceptor::Type::kNone &&
         state.version <= sweep_state_[slot].watermark && !mutated(Mutation::kSkipRewrite);
}

void SlotRewriter::on_checked(const Operation& operation, uint8_t newest) {
  if (records_.empty()) return;
  const Key& key = *operation.key;
  const Vote& state = operation.votes[newest];
  if (state.type != acceptor::Type::kNone ||
      state.version > context_.table().gc_watermark(key.slot)) {
    Record& record = records_[key.slot];
    ++(state.type != acceptor::Type::kNone ? record.values : record.tombstones);
    return;
  }
  BulkList name;
  name.add(key.name);
  // With counter 0, a late request drops no tombstone of this term.
  const acceptor::RaiseWatermark drop{operation.attempt.term, 0, requests_.keep(std::move(name)),
                                      true};
  for (uint8_t i = 0; i < operation.set.count; ++i) {
    const Vote& vote = operation.votes[i];
    if (vote.kind != Vote::Kind::kRead || vote.is_blank) continue;
    const ReplicaSet::Replica& to = operation.set.replicas[i];
    requests_.send({.about = About::kDrop, .slot = key.slot, .backend = to.serial}, to.serial,
                   {context_.options().pool, key.slot, to.incarnation, {}}, drop);
  }
}

void SlotRewriter::on_swept(uint16_t slot) {
  if (records_.empty() || !records_[slot].is_in_rewrite) return;
  records_[slot] = {
      .not_before = context_.now() + context_.options().sweep_pause * limits::kRewritePause,
      .watermark = sweep_state_[slot].watermark};
}

void SlotRewriter::request_watermarks() {
  uint32_t requested = 0;
  for (uint16_t slot = 0; slot < records_.size() && requested < limits::kRewritesAtOnce; ++slot) {
    if (!awaits_group(slot)) continue;
    ++requested;
    output_.slot_requests.push_back({.kind = Output::SlotRequest::Kind::kRaiseWatermark,
                                     .slot = slot,
                                     .watermark = records_[slot].watermark});
  }
  if (requested != 0) schedule_.wake_at(context_.now() + limits::kSweepTimeout);
}

bool SlotRewriter::awaits_group(uint16_t slot) const {
  const base::Term term = records_[slot].watermark.term;
  return slots_.is_owned(slot) && term.configuration() == context_.table().slot(slot).configuration;
}

}  // namespace quorate::quorum
