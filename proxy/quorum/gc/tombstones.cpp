#include "proxy/quorum/gc/tombstones.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "consensus/base/release.h"
#include "proxy/quorum/gc/write_tracker.h"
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
                       SweepState& sweep_state, const WriteTracker& writes)
    : context_(context),
      counters_(counters),
      operations_(operations),
      requests_(requests),
      slots_(slots),
      schedule_(schedule),
      sweep_state_(sweep_state),
      writes_(writes) {}

void Tombstones::add(uint16_t slot, std::string_view key, const base::Version& version) {
  if (bytes_ > std::min(limits::kTombstoneBytes, context_.options().cache_bytes)) {
    return schedule_.expect_garbage(context_.wall_ms());
  }
  queues_.resize(cluster::kSlots);
  Queue& queue = queues_[slot];
  if (queue.entries.empty()) {
    queue.since = next_turn();
    turns_.push_back({queue.since, slot});
  }
  const Header header{version.term == slots_[slot].term ? version.counter : 0, key.size()};
  queue.entries.append(reinterpret_cast<const char*>(&header), sizeof header).append(key);
  bytes_ += sizeof header + key.size();
}

void Tombstones::on_time() {
  while (next_deadline() <= context_.now()) {
    const uint16_t slot = turns_.front().slot;
    turns_.pop_front();
    Queue& queue = queues_[slot];
    bytes_ -= queue.entries.size();
    if (slots_[slot].stage == Slot::Stage::kNotOurs || context_.is_leaving()) {
      queue.entries.clear();  // the next owner's sweep finds the tombstones
    } else if (slots_.is_owned(slot) && sweep_state_.may_collect(slot)) {
      collect(slot);
    }
    bytes_ += queue.entries.size();
    if (!queue.entries.empty()) {
      turns_.push_back({next_turn(), slot});
    } else if (queue.entries.capacity() > limits::kSmallBufferBytes) {
      base::release(queue.entries);
    }
  }
}

base::Instant Tombstones::next_deadline() const {
  return turns_.empty() || under_way_ >= limits::kCollectRequests ? base::kNever
                                                                  : turns_.front().at;
}

void Tombstones::on_answer(const AcceptorRequest& request, const acceptor::Answer* answer) {
  --under_way_;
  if (is_applied(answer)) {
    counters_.tombstones_dropped += answer->elements;
    return;
  }
  if (answer != nullptr && answer->kind == acceptor::AnswerKind::kStale) {
    slots_.note_seen(request.slot, answer->fence_term);
  }
  if (slots_[request.slot].term != request.term) return;
  sweep_state_.note_missed(request.slot, bit_of(request.replica));
}

base::Duration Tombstones::lag() const {
  base::Instant oldest = context_.now();
  for (uint32_t i = 0; i < turns_.size(); ++i) {
    oldest = std::min(oldest, queues_[turns_[i].slot].since);
  }
  return context_.now() - oldest;
}

base::Instant Tombstones::next_turn() const {
  const base::Duration delay = context_.options().sweep_pause / limits::kCollectionsPerSweepPause;
  const base::Instant at = context_.now() + delay;
  return at - at.time_since_epoch() % (delay / 100);  // so that many slots share one wake-up
}

void Tombstones::collect(uint16_t slot) {
  Queue& queue = queues_[slot];
  const uint64_t closed = writes_.closed_through(slot);
  BulkList keys;
  uint64_t lowest = UINT64_MAX;
  uint64_t highest = 0;
  const auto send = [&] {
    drop(slot, std::exchange(keys, {}), std::exchange(lowest, UINT64_MAX),
         std::exchange(highest, 0));
  };
  Header first;
  std::memcpy(&first, queue.entries.data(), sizeof first);
  const bool is_held_up = first.counter > closed;  // by a write that does not end
  char* kept = queue.entries.data();
  const char* const end = kept + queue.entries.size();
  for (const char* next = kept; next != end;) {
    Header header;
    std::memcpy(&header, next, sizeof header);
    const std::string_view key(next + sizeof header, header.size);
    const char* const entry = std::exchange(next, key.data() + key.size());
    // A running operation may have read the tombstone, and would then find no base for its write.
    if (header.counter > closed || operations_.is_in_use(key)) {
      std::memmove(kept, entry, static_cast<size_t>(next - entry));
      kept += next - entry;
      continue;
    }
    if (!operations_.forget_tombstone(key, slots_[slot].term, header.counter)) continue;
    keys.add(key);
    lowest = std::min(lowest, header.counter);
    highest = std::max(highest, header.counter);
    if (keys.count == limits::kBulkKeys || keys.bytes.size() > limits::kBulkNameBytes) send();
  }
  if (keys.count != 0) send();
  if (!is_held_up) queue.since = next_turn();
  queue.entries.resize(static_cast<size_t>(kept - queue.entries.data()));
}

void Tombstones::drop(uint16_t slot, BulkList keys, uint64_t lowest, uint64_t highest) {
  const ReplicaSet set(context_.table(), slot);
  const base::Term term = slots_[slot].term;
  const acceptor::Bulks tombstones = requests_.keep(std::move(keys));
  for (uint8_t i = 0; i < set.count; ++i) {
    const auto complete = sweep_state_.complete_through(slot, i);
    if (!complete || *complete < lowest) continue;
    const uint64_t counter = std::min(highest, *complete);
    const ReplicaSet::Replica& replica = set.replicas[i];
    sweep_state_.note_watermark_sent(slot, {term, counter});
    ++under_way_;
    requests_.send({.about = About::kCollect,
                    .replica = i,
                    .slot = slot,
                    .term = term,
                    .backend = replica.serial},
                   replica.serial, {context_.options().pool, slot, replica.incarnation, {}},
                   acceptor::RaiseWatermark{term, counter, tombstones});
  }
}

}  // namespace quorate::quorum
