#include "proxy/quorum/repair/sweep_scanner.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <utility>

#include "consensus/base/assert.h"
#include "consensus/ring/hash.h"
#include "proxy/quorum/key_table.h"
#include "proxy/quorum/mutation.h"
#include "proxy/quorum/operations.h"
#include "proxy/quorum/ownership/slot_ownership.h"
#include "proxy/quorum/repair/sweep_schedule.h"
#include "proxy/quorum/repair/sweep_state.h"
#include "proxy/quorum/replica_set.h"

namespace quorate::quorum {

namespace {

/// Returns a hash of the key and the version.
uint64_t mark_of(std::string_view key, const base::Version& version) {
  uint64_t mark = ring::hash_of(ring::HashKind::kXxh3, key);
  for (const uint64_t part :
       {version.term.number, uint64_t{version.term.session}, version.counter}) {
    mark = (mark ^ part) * 0x9e3779b97f4a7c15u;
    mark ^= mark >> 29;
  }
  return mark;
}

}  // namespace

SweepScanner::SweepScanner(const Context& context, Counters& counters, Operations& operations,
                           AcceptorRequests& requests, const SlotOwnership& slots,
                           SweepSchedule& schedule, SweepState& sweep_state)
    : context_(context),
      counters_(counters),
      operations_(operations),
      requests_(requests),
      slots_(slots),
      schedule_(schedule),
      sweep_state_(sweep_state) {}

void SweepScanner::begin_pass() {
  scans_.clear();
  for (const cluster::ReplicaBackend& backend : context_.table().backends()) {
    if (!backend.admitted()) continue;
    scans_.push_back({.backend = backend.serial,
                      .incarnation = backend.incarnation,
                      .is_done = mutated(Mutation::kSkipSweep)});
  }
  found_.clear();
  postponed_.clear();
  checked_.clear();
  under_way_ = 0;
  budget_at_ = context_.now();
  budget_ = 0;
}

bool SweepScanner::advance(bool is_copying) {
  start_checks(is_copying);
  bool is_done = found_.empty() && postponed_.empty() && under_way_ == 0;
  for (Scan& scan : scans_) {
    if (scan.is_done || scan.has_failed()) continue;
    is_done = false;
    const bool has_room = found_.size() < limits::kScanCount * scans_.size();
    if (scan.is_asked || !has_room) continue;
    if (scan.not_before > context_.now()) {
      schedule_.wake_at(scan.not_before);
      continue;
    }
    ask_scan(scan);
  }
  return is_done;
}

void SweepScanner::record_results() {
  if (std::ranges::any_of(scans_, &Scan::has_failed)) sweep_state_.note_partial();
  for (const uint16_t slot : sweep_state_.pass_slots()) {
    if (!sweep_state_.in_pass(slot)) continue;
    const ReplicaSet set(context_.table(), slot);
    ReplicaMask scanned = 0;
    for (const Scan& scan : scans_) {
      if (scan.is_done) scanned |= set.mask_of(scan.backend);
    }
    sweep_state_.note_scanned(slot, set, scanned);
  }
}

bool SweepScanner::on_scan_answer(const AcceptorRequest& request, const acceptor::Answer* answer) {
  const auto found = std::ranges::find(scans_, request.backend, &Scan::backend);
  ASSERT(found != scans_.end() && found->is_asked);
  Scan& scan = *found;
  scan.is_asked = false;
  if (answer == nullptr || answer->kind != acceptor::AnswerKind::kOk) {
    ++scan.failures;
    scan.not_before = context_.now() + limits::kRetryDelay * (1 << scan.failures);
    schedule_.wake_now();
    return false;
  }
  scan.failures = 0;
  std::string_view key;
  acceptor::Meta meta;
  acceptor::ScannedKeys keys(*answer);
  while (keys.next(key, meta)) on_scanned(scan, key, meta);
  scan.cursor.assign(answer->cursor);
  scan.is_done = answer->cursor == "0";
  return true;
}

void SweepScanner::on_purge_answer(const acceptor::Answer* answer) {
  --under_way_;
  if (answer != nullptr && answer->kind == acceptor::AnswerKind::kOk) {
    ++counters_.purged;
  } else {
    sweep_state_.note_partial();
  }
  schedule_.wake_now();
}

void SweepScanner::note_checked(std::string_view key, const base::Version& version) {
  constexpr size_t kBytesOfMark = 40;
  const size_t max =
      std::min<size_t>(limits::kCheckedKeys, context_.options().cache_bytes / kBytesOfMark);
  if (checked_.size() < max) checked_.insert(mark_of(key, version));
}

void SweepScanner::postpone(Operation& operation) {
  postponed_.emplace_back(operation.key->name);
  operation.check.in_sync = operation.set.all();  // no replica counts as lacking yet
  operations_.finish(operation);
}

void SweepScanner::on_copy_ended() {
  if (!postponed_.empty()) schedule_.wake_now();
}

void SweepScanner::on_operation_finished(const Operation& operation) {
  --under_way_;
  const uint16_t slot = operation.key->slot;
  const ReplicaSet set(context_.table(), slot);
  sweep_state_.note_lacking(slot, static_cast<ReplicaMask>(set.all() & ~operation.check.in_sync));
  schedule_.wake_now();
}

void SweepScanner::ask_scan(Scan& scan) {
  scan.is_asked = true;
  requests_.send({.about = About::kScan, .step = sweep_state_.pass(), .backend = scan.backend},
                 scan.backend, {context_.options().pool, 0, scan.incarnation, {}},
                 acceptor::Scan{scan.cursor, limits::kScanCount});
}

void SweepScanner::on_scanned(const Scan& scan, std::string_view key, const acceptor::Meta& meta) {
  const uint16_t slot = context_.table().slot_of(key);
  if (!sweep_state_.in_pass(slot)) return;
  if (ReplicaSet(context_.table(), slot).mask_of(scan.backend) == 0) return purge(scan, slot, key);
  if (checked_.contains(mark_of(key, meta.version))) return;
  found_.emplace_back(key);
}

void SweepScanner::purge(const Scan& scan, uint16_t slot, std::string_view key) {
  if (context_.table().slot(slot).phase != cluster::SlotPhase::kStable) return;
  // The server is not a replica of the slot, so its fence must first receive this term.
  purged_.emplace_back(key);
  const base::Term term = slots_[slot].term;
  const acceptor::Target target{context_.options().pool, slot, scan.incarnation, purged_.back()};
  requests_.send({.about = About::kUnawaited, .step = sweep_state_.pass()}, scan.backend,
                 {target.pool, slot, target.incarnation, {}}, acceptor::Install{term, 0});
  ++under_way_;
  requests_.send({.about = About::kPurge, .step = sweep_state_.pass()}, scan.backend, target,
                 acceptor::Purge{term});
}

void SweepScanner::start_checks(bool is_copying) {
  if (!is_copying && !postponed_.empty()) {  // one key at a time, because it may start a copy
    found_.push_front(std::move(postponed_.front()));
    postponed_.pop_front();
  }
  const std::chrono::duration<double> passed = context_.now() - budget_at_;
  budget_at_ = context_.now();
  budget_ = std::min<double>(budget_ + passed.count() * context_.options().sweep_rate,
                             limits::kSweepKeys + context_.options().sweep_rate / 100.0);
  while (!found_.empty() && under_way_ < limits::kSweepKeys && budget_ >= 1) {
    const std::string key = std::move(found_.front());
    found_.pop_front();
    budget_ -= 1;
    const auto& exists =
        wire::redis_command_table()[static_cast<size_t>(wire::RedisCommand::kExists)];
    const std::array<std::string_view, 2> words{exists.name, key};
    if (exists_.assign(exists, words, {})) continue;  // the key's name is reserved
    Operation& operation = operations_.add(Origin::kSweep, 0, exists_);
    operation.caller.is_answered = true;  // no client waits for a reply
    ++under_way_;
    ++counters_.keys_checked;
  }
  if (!found_.empty() && under_way_ < limits::kSweepKeys) {
    schedule_.wake_at(context_.now() + limits::kRetryDelay / 4);
  }
}

}  // namespace quorate::quorum
