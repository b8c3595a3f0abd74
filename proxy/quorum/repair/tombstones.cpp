#include "proxy/quorum/repair/tombstones.h"

#include "proxy/quorum/limits.h"
#include "proxy/quorum/mutation.h"
#include "proxy/quorum/operations.h"
#include "proxy/quorum/ownership/slot_ownership.h"
#include "proxy/quorum/repair/sweep_schedule.h"
#include "proxy/quorum/repair/sweep_state.h"
#include "proxy/quorum/replica_set.h"

namespace quorate::quorum {

Tombstones::Tombstones(const Context& context, Counters& counters, Operations& operations,
                       AcceptorRequests& requests, SlotOwnership& slots, SweepSchedule& schedule,
                       SweepState& sweep_state)
    : context_(context),
      counters_(counters),
      operations_(operations),
      requests_(requests),
      slots_(slots),
      schedule_(schedule),
      sweep_state_(sweep_state) {}

void Tombstones::begin_pass() {
  found_.clear();
  found_bytes_ = 0;
  next_slot_ = next_tombstone_ = 0;
  under_way_ = 0;
}

void Tombstones::add(const Key& key, const base::Version& version) {
  // A tombstone that was written during this pass is left to the next pass.
  if (version > sweep_state_[key.slot].watermark) return schedule_.want_pass_soon();
  sweep_state_.note_tombstone(key.slot);
  // A full list leaves the tombstone to the next pass. That pass comes soon: the growing pause of
  // note_partial() is meant for servers that fail.
  if (found_.size() >= limits::kTombstones || found_bytes_ > context_.options().cache_bytes)
    return schedule_.want_pass_soon();
  found_bytes_ += sizeof(Tombstone) + key.name.size();
  found_.push_back({key.slot, key.name});
}

bool Tombstones::raise_watermarks() {
  while (next_slot_ < sweep_state_.pass_slots().size() && under_way_ < limits::kSweepKeys) {
    const uint16_t slot = sweep_state_.pass_slots()[next_slot_++];
    if (!sweep_state_.in_pass(slot)) continue;
    const SlotSweep& record = sweep_state_[slot];
    const bool is_joint = context_.table().slot(slot).phase == cluster::SlotPhase::kJoint;
    if (!record.was_swept && !mutated(Mutation::kWatermarkThoughLacking)) continue;
    if (!is_joint && !record.has_tombstones) continue;
    sweep_state_.note_watermark_sent(slot);
    const ReplicaSet set(context_.table(), slot);
    for (uint8_t i = 0; i < set.count; ++i) {
      const bool lacks = (record.lacking & 1u << i) != 0;
      if (lacks && !mutated(Mutation::kWatermarkThoughLacking)) continue;
      const acceptor::Target target{context_.options().pool, slot, set.replicas[i].incarnation, {}};
      AcceptorRequest request{
          .slot = slot, .step = sweep_state_.pass(), .backend = set.replicas[i].serial};
      if (is_joint) {  // the fence of a slot without keys may not have this term yet
        request.about = About::kUnawaited;
        request.is_before_watermark = true;
        requests_.send(request, request.backend, target,
                       acceptor::Install{record.term, set.replicas[i].joined});
      }
      request.about = About::kWatermark;
      request.term = record.term;
      ++under_way_;
      requests_.send(request, request.backend, target,
                     acceptor::RaiseWatermark{record.term, record.watermark.counter});
    }
  }
  return next_slot_ == sweep_state_.pass_slots().size() && under_way_ == 0;
}

void Tombstones::on_watermark_answer(const AcceptorRequest& request,
                                     const acceptor::Answer* answer) {
  --under_way_;
  if (answer != nullptr && answer->kind == acceptor::AnswerKind::kStale) {
    slots_.note_seen(request.slot, answer->fence_term);
  }
  const bool is_raised = answer != nullptr && answer->kind == acceptor::AnswerKind::kOk;
  sweep_state_.note_watermark_answer(request.slot, request.backend, is_raised);
  schedule_.wake_now();
}

bool Tombstones::drop_tombstones() {
  while (next_tombstone_ < found_.size() && under_way_ < limits::kSweepKeys) {
    const Tombstone& tombstone = found_[next_tombstone_++];
    if (!sweep_state_.in_pass(tombstone.slot)) continue;
    const SlotSweep& record = sweep_state_[tombstone.slot];
    const ReplicaSet set(context_.table(), tombstone.slot);
    if (record.with_watermark != set.all()) sweep_state_.note_partial();
    // The next write must start from a blank key, not from the cached tombstone.
    operations_.forget_state(tombstone.key, tombstone.slot);
    for (uint8_t i = 0; i < set.count; ++i) {
      const bool has_watermark = (record.with_watermark & 1u << i) != 0;
      if (!has_watermark && !mutated(Mutation::kDropWithoutWatermark)) continue;
      const ReplicaSet::Replica& replica = set.replicas[i];
      ++under_way_;
      requests_.send({.about = About::kDropTombstone,
                      .slot = tombstone.slot,
                      .step = sweep_state_.pass(),
                      .backend = replica.serial},
                     replica.serial,
                     {context_.options().pool, tombstone.slot, replica.incarnation, tombstone.key},
                     acceptor::DropTombstone{record.term});
    }
  }
  return next_tombstone_ == found_.size() && under_way_ == 0;
}

void Tombstones::on_drop_answer(const acceptor::Answer* answer) {
  --under_way_;
  if (answer != nullptr && answer->kind == acceptor::AnswerKind::kOk) {
    ++counters_.tombstones_dropped;
  } else {
    sweep_state_.note_partial();
  }
  schedule_.wake_now();
}

}  // namespace quorate::quorum
