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
#include "proxy/quorum/servers.h"

namespace quorate::quorum {

void Tombstones::add(uint16_t slot, std::string_view key, const base::Version& version) {
  if (!context_.faults().trusts_watermarks()) return;
  if (bytes_ > std::min(limits::kTombstoneBytes, context_.options().cache_bytes)) {
    return schedule_.expect_garbage(context_.wall_ms());
  }
  enqueue(slot, version.term == slots_[slot].term ? version.counter : 0, key);
}

void Tombstones::on_time() {
  while (next_deadline() <= context_.now()) rest_.empty() ? begin_turn() : continue_turn();
}

base::Instant Tombstones::next_deadline() const {
  if (drops_.size() >= limits::kDropsAtOnce || drop_bytes_ >= limits::kDropBytes) {
    return base::kNever;
  }
  if (!rest_.empty()) return turn_.at;
  return turns_.empty() ? base::kNever : turns_.front().at;
}

void Tombstones::on_answer(const AcceptorRequest& request, const acceptor::Answer* answer) {
  Drop& drop = drops_.at(request.step);
  const uint16_t slot = request.slot;
  const ReplicaMask replica = bit_of(request.replica);
  drop.awaited = static_cast<ReplicaMask>(drop.awaited & ~replica);
  if (is_applied(answer)) {
    counters_.tombstones_dropped += answer->elements;
    drop.acknowledged |= replica;
  }
  slots_.note_if_stale(slot, answer);
  if (slots_.is_owned(slot) && slots_[slot].term == drop.watermark.term) {
    if (!is_applied(answer)) sweep_state_.note_missed(slot, replica);
    if (drop.incomplete != 0 &&
        (ReplicaSet(context_.table(), slot).is_write_quorum(drop.acknowledged) ||
         mutated(Mutation::kDropBeforeQuorum))) {
      send(request.step, drop, slot, std::exchange(drop.incomplete, 0), true);
    }
  }
  if (drop.awaited != 0) return;
  drop_bytes_ -= drop.names.size();
  drops_.erase(request.step);
}

base::Duration Tombstones::lag() const {
  base::Instant oldest = rest_.empty() ? context_.now() : turn_.at;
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

void Tombstones::enqueue(uint16_t slot, uint64_t counter, std::string_view key) {
  queues_.resize(cluster::kSlots);
  Queue& queue = queues_[slot];
  if (queue.entries.empty()) {
    queue.since = next_turn();
    turns_.push_back({queue.since, slot});
  }
  const Header header{counter, key.size()};
  queue.entries.append(reinterpret_cast<const char*>(&header), sizeof header).append(key);
  bytes_ += sizeof header + key.size();
}

std::optional<uint64_t> Tombstones::limit_of(uint16_t slot) const {
  if (!slots_.is_owned(slot)) return std::nullopt;
  const ReplicaSet set(context_.table(), slot);
  const uint64_t closed = writes_.closed_through(slot);
  for (const uint64_t counter : {closed, std::min(closed, sweep_state_[slot].swept_through)}) {
    if (set.is_write_quorum(sweep_state_.complete_through(slot, counter))) return counter;
  }
  return std::nullopt;
}

void Tombstones::begin_turn() {
  turn_ = turns_.front();
  turns_.pop_front();
  std::string& entries = queues_[turn_.slot].entries;
  if (slots_[turn_.slot].stage == Slot::Stage::kNotOurs || context_.is_leaving()) {
    bytes_ -= entries.size();
    return base::release(entries);  // the next owner's sweep finds the tombstones
  }
  Header first;
  std::memcpy(&first, entries.data(), sizeof first);
  if (const auto limit = limit_of(turn_.slot); !limit || first.counter > *limit) {
    turns_.push_back({next_turn(), turn_.slot});
    return;
  }
  entries_.swap(entries);
  rest_ = entries_;
}

void Tombstones::continue_turn() {
  const uint16_t slot = turn_.slot;
  const auto limit = limit_of(slot);
  const base::Term term = slots_[slot].term;
  BulkList keys;
  uint64_t highest = 0;
  while (!rest_.empty() && keys.count < limits::kBulkKeys &&
         keys.bytes.size() < limits::kBulkNameBytes) {
    Header header;
    std::memcpy(&header, rest_.data(), sizeof header);
    const std::string_view key = rest_.substr(sizeof header, header.size);
    rest_.remove_prefix(sizeof header + key.size());
    bytes_ -= sizeof header + key.size();
    if (operations_.is_superseded(key, {term, header.counter})) continue;
    // A running operation may have read the tombstone, and would then find no base for its write.
    if (!limit || header.counter > *limit || operations_.is_in_use(key)) {
      enqueue(slot, header.counter, key);
      continue;
    }
    operations_.forget_state(key);  // the next write must start from a blank key
    keys.add(key);
    highest = std::max(highest, header.counter);
  }
  if (rest_.empty()) entries_.clear();
  if (entries_.empty() && entries_.capacity() > limits::kSmallBufferBytes) base::release(entries_);
  if (keys.count == 0) return;
  const ReplicaMask complete = sweep_state_.complete_through(slot, highest);
  Drop& drop = drops_[++next_drop_] = {
      .watermark = {term, highest},
      .names = std::move(keys.bytes),
      .count = keys.count,
      .incomplete = static_cast<ReplicaMask>(ReplicaSet(context_.table(), slot).all() & ~complete)};
  drop_bytes_ += drop.names.size();
  sweep_state_.note_watermark_sent(slot, drop.watermark);
  send(next_drop_, drop, slot, complete, false);
}

void Tombstones::send(uint32_t id, Drop& drop, uint16_t slot, ReplicaMask replicas,
                      bool only_drops) {
  const ReplicaSet set(context_.table(), slot);
  // A silent server would hold its lists until their timeouts, and so stop all others.
  if (only_drops) {
    const ReplicaMask silent = servers_.silent_of(set) & replicas;
    sweep_state_.note_missed(slot, silent);  // a running sweep may have passed these keys
    replicas = static_cast<ReplicaMask>(replicas & ~silent);
  }
  drop.awaited |= replicas;
  for (const uint8_t i : set.each(replicas)) {
    const ReplicaSet::Replica& to = set.replicas[i];
    requests_.send(
        {.about = About::kCollect, .replica = i, .slot = slot, .step = id, .backend = to.serial},
        to.serial, {context_.options().pool, slot, to.incarnation, {}},
        acceptor::RaiseWatermark{
            drop.watermark.term, drop.watermark.counter, {drop.names, drop.count}, only_drops});
  }
}

}  // namespace quorate::quorum
