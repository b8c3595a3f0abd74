#include "proxy/quorum/repair/sweep_scanner.h"

#include <algorithm>
#include <utility>

#include "backends/wire/resp_cursor.h"
#include "consensus/base/assert.h"
#include "consensus/base/text.h"
#include "consensus/cluster/canary_keys.h"
#include "consensus/ring/hash.h"
#include "proxy/quorum/limits.h"
#include "proxy/quorum/mutation.h"
#include "proxy/quorum/ownership/slot_ownership.h"
#include "proxy/quorum/repair/bulk_checker.h"
#include "proxy/quorum/repair/check_queue.h"
#include "proxy/quorum/repair/sweep_schedule.h"
#include "proxy/quorum/repair/sweep_state.h"
#include "proxy/quorum/replica_set.h"

namespace quorate::quorum {
namespace {

/// Returns false if no client of a byzantine pool can have made this key. A faulty server may list
/// the name of another key's meta, which would look like a forged value on each correct server.
bool may_be_written(std::string_view key) {
  return key.size() <= limits::kLargestByzantineKey &&
         (!key.starts_with(acceptor::kReservedPrefix) || cluster::is_canary_key(key));
}

/// SCAN visits the buckets of a hash table in the order of their reversed bits. So the cursor, read
/// backwards as a binary fraction, is the share of the keys behind it, whatever the table's size.
double share_behind(std::string_view cursor) {
  double share = 0;
  double weight = 0.5;
  for (uint64_t bits = base::parse_integer<uint64_t>(cursor).value_or(0); bits != 0; bits >>= 1) {
    if ((bits & 1) != 0) share += weight;
    weight /= 2;
  }
  return share;
}

}  // namespace

SweepScanner::SweepScanner(const SweepScannerDependencies& dependencies)
    : SweepScannerDependencies(dependencies), random_(~context_.options().seed) {}

void SweepScanner::begin_pass() {
  seed_ = random_.next();
  began_ = context_.now();
  last_list_until_ = base::kNever;
  scans_.clear();
  for (const cluster::ReplicaBackend& backend : context_.table().backends()) {
    scans_.push_back({.backend = backend.serial, .incarnation = backend.incarnation});
  }
  for (const uint16_t slot : sweep_state_.pass_slots()) {
    const ReplicaSet set(context_.table(), slot);
    for (uint8_t i = 0; i < set.count; ++i) scans_[set.replicas[i].index].slots.push_back(slot);
  }
  std::erase_if(scans_, [](const Scan& scan) { return !scan.incarnation; });
  for (Scan& scan : scans_) {
    if (scan.slots.empty() || mutated(Mutation::kListBeforeFence)) scan.stage = Stage::kListing;
    if (mutated(Mutation::kSkipSweep)) scan.stage = Stage::kDone;
  }
}

bool SweepScanner::advance(bool is_copying) {
  const bool trusts_lists = context_.faults().trusts_lists();
  if (!trusts_lists) leave_out_straggler();
  const bool is_listed = !is_any_before(Stage::kListed);
  const bool are_compared = bulk_.advance(is_listed);
  const bool are_checked = checks_.advance(is_copying) && are_compared;
  // Batches must know which servers answer, and must find the term there.
  const bool may_list = !is_any_before(Stage::kListing) || !trusts_lists;
  bool is_waiting = false;
  bool shares_turn = false;  // otherwise one endless list could use up the whole rate
  for (Scan& scan : scans_) {
    if (scan.stage == Stage::kListed && is_listed && are_checked) {
      const bool is_done = scan.slots.empty() || mutated(Mutation::kListWithoutConfirmation);
      scan.stage = is_done ? Stage::kDone : Stage::kConfirming;
    }
    const bool is_busy = scan.is_asked || scan.purging != 0;
    is_waiting |= is_busy;
    if (is_busy || sweep_state_.has_failed(scan.backend)) continue;
    if (scan.not_before > context_.now()) {
      schedule_.wake_at(scan.not_before);
    } else if (scan.stage == Stage::kFencing || scan.stage == Stage::kConfirming ||
               (scan.stage == Stage::kListing && may_list && bulk_.has_room() &&
                (shares_turn || schedule_.may_work()))) {
      shares_turn |= !trusts_lists && scan.stage == Stage::kListing;
      ask(scan);
    }
  }
  return are_checked && !is_waiting && !is_any_before(Stage::kDone);
}

void SweepScanner::record_results() {
  std::vector<ReplicaMask> scanned(cluster::kSlots);
  for (const Scan& scan : scans_) {
    if (sweep_state_.has_failed(scan.backend)) {
      sweep_state_.note_partial();
      continue;
    }
    for (const uint16_t slot : scan.slots) {
      scanned[slot] |= ReplicaSet(context_.table(), slot).mask_of(scan.backend);
    }
  }
  for (const uint16_t slot : sweep_state_.pass_slots()) {
    if (sweep_state_.in_pass(slot)) sweep_state_.note_scanned(slot, scanned[slot]);
  }
  scans_.clear();
  found_ = {};
}

double SweepScanner::share_found(uint16_t slot) const {
  if (!sweep_state_.in_pass(slot)) return 0;
  if (scans_.empty()) return sweep_state_[slot].was_swept ? 1 : 0;
  // Each former replica has nearly all keys, and lists them in a random order of its own.
  double missing = 1;
  for (const cluster::ReplicaList::Place& place : context_.table().slot(slot).replica_set.all()) {
    if (place.backend == cluster::kNobody) continue;
    const auto scan = std::ranges::find(scans_, context_.table().backends()[place.backend].serial,
                                        &Scan::backend);
    if (scan == scans_.end()) continue;
    missing *= scan->stage >= Stage::kListed ? 0 : 1 - share_behind(scan->cursor);
  }
  return 1 - missing;
}

void SweepScanner::on_scan_answer(const AcceptorRequest& request, const acceptor::Answer* answer) {
  Scan& scan = scan_of(request.backend);
  scan.is_asked = false;
  schedule_.wake_now();
  const bool is_flood = answer != nullptr && scan.stage == Stage::kListing &&
                        !context_.faults().trusts_lists() &&
                        answer->elements > 2 * scan.asked_names + limits::kBulkKeys;
  if (!is_applied(answer) || is_flood) {
    scan.list_factor = 1;
    const uint8_t failures = sweep_state_.note_failure(scan.backend);
    scan.not_before = context_.now() + limits::kRetryDelay * (1 << failures);
    return;
  }
  sweep_state_.note_success(scan.backend);
  if (scan.stage == Stage::kListing) return on_names(scan, *answer);
  on_fences(scan, answer->reply);
}

void SweepScanner::on_purge_answer(const AcceptorRequest& request, const acceptor::Answer* answer) {
  const uint64_t purged = is_applied(answer) ? answer->elements : 0;
  counters_.purged += purged;
  if (purged != std::exchange(scan_of(request.backend).purging, 0)) sweep_state_.note_partial();
  schedule_.wake_now();
}

SweepScanner::Scan& SweepScanner::scan_of(cluster::BackendSerial backend) {
  const auto found = std::ranges::find(scans_, backend, &Scan::backend);
  ASSERT(found != scans_.end());
  return *found;
}

bool SweepScanner::is_any_before(Stage stage) const {
  return std::ranges::any_of(scans_, [&](const Scan& scan) {
    return scan.stage < stage && !sweep_state_.has_failed(scan.backend);
  });
}

void SweepScanner::leave_out_straggler() {
  const auto is_listing = [this](const Scan& scan) {
    return scan.stage < Stage::kListed && !sweep_state_.has_failed(scan.backend);
  };
  if (std::ranges::count_if(scans_, is_listing) != 1) return;
  // In a large pool, a correct server may have many times the keys of the others.
  const auto factor = std::max<int64_t>(std::ssize(scans_) / 2 - 1, 1);
  const base::Duration more = std::max((context_.now() - began_) * factor, limits::kLastListTime);
  last_list_until_ = std::min(last_list_until_, context_.now() + more);
  if (last_list_until_ > context_.now()) return schedule_.wake_at(last_list_until_);
  sweep_state_.leave_out(std::ranges::find_if(scans_, is_listing)->backend);
}

void SweepScanner::ask(Scan& scan) {
  scan.is_asked = true;
  scan.asked_at = context_.now();
  const AcceptorRequest request{.about = About::kScan, .backend = scan.backend};
  const acceptor::Target target{context_.options().pool, 0, scan.incarnation, {}};
  if (scan.stage == Stage::kListing) {
    const uint32_t count = schedule_.batch_size() * limits::kListedPerBatch * scan.list_factor;
    scan.asked_names = count;
    schedule_.charge(limits::kListCost * count);
    return requests_.send(request, scan.backend, target, acceptor::ListKeys{scan.cursor, count});
  }
  BulkList slots;
  for (const uint16_t slot : scan.slots) slots.add(std::to_string(slot));
  requests_.send(request, scan.backend, target,
                 acceptor::ReadFences{requests_.keep(std::move(slots))});
}

void SweepScanner::on_fences(Scan& scan, std::string_view fences) {
  uint32_t installs = 0;
  std::vector<uint16_t> without_term;
  wire::RespCursor cursor(fences);
  wire::RespElement fence;
  for (size_t i = 0; i < scan.slots.size() && cursor.read(fence); ++i) {
    const uint16_t slot = scan.slots[i];
    const auto term = base::parse_term(fence.text.substr(0, fence.text.find('|')));
    if (!sweep_state_.in_pass(slot) || term == sweep_state_[slot].term) continue;
    without_term.push_back(slot);
    if (scan.stage != Stage::kFencing || i < scan.installed || installs == limits::kBulkKeys) {
      continue;
    }
    slots_.check_fence(slot, scan.backend);
    scan.installed = i + 1;
    ++installs;
  }
  if (installs != 0) return;  // the fences are read again
  for (const uint16_t slot : without_term) {
    sweep_state_.note_lacking(slot, ReplicaSet(context_.table(), slot).mask_of(scan.backend));
  }
  scan.stage = scan.stage == Stage::kFencing ? Stage::kListing : Stage::kDone;
}

void SweepScanner::on_names(Scan& scan, const acceptor::Answer& answer) {
  const size_t max_bytes = std::min(limits::kFoundKeyBytes, context_.options().cache_bytes);
  BulkList purge;
  wire::RespCursor names(answer.reply);
  for (wire::RespElement name; names.read(name);) {
    if (!name.text.starts_with(acceptor::kMetaPrefix)) continue;
    const std::string_view key = name.text.substr(acceptor::kMetaPrefix.size());
    if (!context_.faults().trusts_lists() && !may_be_written(key)) continue;
    const uint16_t slot = context_.table().slot_of(key);
    if (!sweep_state_.in_pass(slot)) continue;
    if (!std::ranges::binary_search(scan.slots, slot)) {
      add_to_purge(scan, slot, key, purge);
      continue;
    }
    const uint64_t hash = ring::seeded_hash_of(seed_, key);
    if (found_.bytes() < max_bytes ? found_.insert(hash) : found_.find(hash) == nullptr) {
      context_.faults().trusts_values() ? bulk_.add(key) : checks_.add(std::string(key));
    }
  }
  scan.cursor.assign(answer.cursor);
  const auto by_time = static_cast<size_t>((context_.now() - scan.asked_at) / limits::kListTime);
  const size_t by_size = limits::kListBytes * scan.list_factor / (answer.reply.size() + 1);
  scan.list_factor = static_cast<uint32_t>(
      std::clamp<size_t>(std::min(by_time, by_size), 1, limits::kLargestListFactor));
  if (scan.cursor == "0") {
    scan.stage = Stage::kListed;
  } else if (sweep_state_.abandon_pass()) {
    scan.stage = Stage::kDone;
  }
  if (scan.purging == 0) return;
  scan.list_factor = 1;  // one script purges the keys of a list
  schedule_.charge(limits::kCompareCost * scan.purging);
  requests_.send({.about = About::kPurge, .backend = scan.backend}, scan.backend,
                 {context_.options().pool, 0, scan.incarnation, {}},
                 acceptor::Purge{requests_.keep(std::move(purge))});
}

void SweepScanner::add_to_purge(Scan& scan, uint16_t slot, std::string_view key, BulkList& keys) {
  const cluster::SlotView& view = context_.table().slot(slot);
  if (view.phase != cluster::SlotPhase::kStable) return;
  // A readmitted server keeps the keys of its former places, because a recovery may need them.
  const auto is_its_place = [&](const cluster::ReplicaList::Place& place) {
    return place.may_return() && context_.table().backends()[place.former].serial == scan.backend;
  };
  if (std::ranges::any_of(view.replica_set.all(), is_its_place)) return;
  const base::Term term = sweep_state_[slot].term;
  scan.purged.resize(cluster::kSlots);
  if (!scan.purged[slot]) {  // the term stops proxies with an old map from reading this server
    scan.purged[slot] = true;
    requests_.send({.about = About::kUnawaited}, scan.backend,
                   {context_.options().pool, slot, scan.incarnation, {}},
                   acceptor::Install{term, 0});
  }
  ++scan.purging;
  keys.add(std::to_string(slot), base::to_string(term), key);
}

}  // namespace quorate::quorum
