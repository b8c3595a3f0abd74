#include "proxy/quorum/repair/tombstones.h"

#include "proxy/quorum/limits.h"
#include "proxy/quorum/mutation.h"
#include "proxy/quorum/operations.h"
#include "proxy/quorum/ownership/slots.h"
#include "proxy/quorum/repair/sweep_ledger.h"
#include "proxy/quorum/repair/sweep_schedule.h"
#include "proxy/quorum/replica_set.h"

namespace quorate::quorum {

Tombstones::Tombstones(const Context& context, Counters& counters, Operations& operations,
                       Requests& requests, Slots& slots, SweepSchedule& schedule,
                       SweepLedger& ledger)
    : context_(context),
      counters_(counters),
      operations_(operations),
      requests_(requests),
      slots_(slots),
      schedule_(schedule),
      ledger_(ledger) {}

void Tombstones::begin_pass() {
  found_.clear();
  found_bytes_ = 0;
  next_slot_ = next_tombstone_ = 0;
  under_way_ = 0;
}

void Tombstones::add(const Key& key, const base::Version& version) {
  // A tombstone that was written during this pass is left to the next pass.
  if (version > ledger_[key.slot].floor) return schedule_.want_pass_soon();
  ledger_.note_tombstone(key.slot);
  // A full list leaves the tombstone to the next pass. That pass comes soon: the growing pause of
  // note_partial() is meant for servers that fail.
  if (found_.size() >= limits::kTombstones || found_bytes_ > context_.options().cache_bytes)
    return schedule_.want_pass_soon();
  found_bytes_ += sizeof(Tombstone) + key.name.size();
  found_.push_back({key.slot, key.name});
}

bool Tombstones::raise_floors() {
  while (next_slot_ < ledger_.pass_slots().size() && under_way_ < limits::kSweepKeys) {
    const uint16_t slot = ledger_.pass_slots()[next_slot_++];
    if (!ledger_.in_pass(slot)) continue;
    const SlotSweep& record = ledger_[slot];
    const bool is_joint = context_.table().slot(slot).phase == cluster::SlotPhase::kJoint;
    if (!record.was_swept && !mutated(Mutation::kFloorThoughLacking)) continue;
    if (!is_joint && !record.has_tombstones) continue;
    ledger_.note_floor_sent(slot);
    const ReplicaSet set(context_.table(), slot);
    for (uint8_t i = 0; i < set.count; ++i) {
      const bool lacks = (record.lacking & 1u << i) != 0;
      if (lacks && !mutated(Mutation::kFloorThoughLacking)) continue;
      const acceptor::Target target{context_.options().pool, slot, set.places[i].incarnation, {}};
      AcceptorRequest request{
          .slot = slot, .step = ledger_.pass(), .backend = set.places[i].serial};
      if (is_joint) {  // the fence of a slot without keys may not have this term yet
        request.about = About::kUnawaited;
        request.is_before_floor = true;
        requests_.send(request, request.backend, target,
                       acceptor::Install{record.term, set.places[i].joined});
      }
      request.about = About::kFloor;
      request.term = record.term;
      ++under_way_;
      requests_.send(request, request.backend, target,
                     acceptor::RaiseFloor{record.term, record.floor.counter});
    }
  }
  return next_slot_ == ledger_.pass_slots().size() && under_way_ == 0;
}

void Tombstones::on_floor_answer(const AcceptorRequest& request, const acceptor::Answer* answer) {
  --under_way_;
  if (answer != nullptr && answer->kind == acceptor::AnswerKind::kStale) {
    slots_.note_seen(request.slot, answer->floor);
  }
  const bool is_raised = answer != nullptr && answer->kind == acceptor::AnswerKind::kOk;
  ledger_.note_floor_answer(request.slot, request.backend, is_raised);
  schedule_.wake_now();
}

bool Tombstones::forget() {
  while (next_tombstone_ < found_.size() && under_way_ < limits::kSweepKeys) {
    const Tombstone& tombstone = found_[next_tombstone_++];
    if (!ledger_.in_pass(tombstone.slot)) continue;
    const SlotSweep& record = ledger_[tombstone.slot];
    const ReplicaSet set(context_.table(), tombstone.slot);
    if (record.floored != set.all()) ledger_.note_partial();
    // The next write must start from a blank key, not from the cached tombstone.
    operations_.forget_state(tombstone.key, tombstone.slot);
    for (uint8_t i = 0; i < set.count; ++i) {
      const bool has_floor = (record.floored & 1u << i) != 0;
      if (!has_floor && !mutated(Mutation::kForgetWithoutFloor)) continue;
      const ReplicaSet::Place& place = set.places[i];
      ++under_way_;
      requests_.send({.about = About::kForget,
                      .slot = tombstone.slot,
                      .step = ledger_.pass(),
                      .backend = place.serial},
                     place.serial,
                     {context_.options().pool, tombstone.slot, place.incarnation, tombstone.key},
                     acceptor::Forget{record.term});
    }
  }
  return next_tombstone_ == found_.size() && under_way_ == 0;
}

void Tombstones::on_forget_answer(const acceptor::Answer* answer) {
  --under_way_;
  if (answer != nullptr && answer->kind == acceptor::AnswerKind::kOk) {
    ++counters_.forgotten;
  } else {
    ledger_.note_partial();
  }
  schedule_.wake_now();
}

}  // namespace quorate::quorum
