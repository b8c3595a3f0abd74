#include "proxy/quorum/repair/bulk_checker.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "backends/wire/resp_cursor.h"
#include "consensus/cluster/record_keys.h"
#include "proxy/quorum/gc/expirer.h"
#include "proxy/quorum/gc/tombstones.h"
#include "proxy/quorum/limits.h"
#include "proxy/quorum/mutation.h"
#include "proxy/quorum/reads/newest.h"
#include "proxy/quorum/repair/check_queue.h"
#include "proxy/quorum/repair/copy_error_tracker.h"
#include "proxy/quorum/repair/sweep_schedule.h"
#include "proxy/quorum/repair/sweep_state.h"
#include "proxy/quorum/servers.h"

namespace quorate::quorum {

namespace {

/// Returns a vote of Kind::kRead, or else kRefused if the meta is damaged or holds a lock.
Vote vote_of(const wire::RespElement& element) {
  if (element.is_nil()) return {.kind = Vote::Kind::kRead, .is_blank = true};
  const auto meta = acceptor::parse_meta(element.text);
  if (!meta || meta->reply.starts_with('L')) return {.kind = Vote::Kind::kRefused};
  return {.kind = Vote::Kind::kRead,
          .type = meta->type,
          .expires_at_ms = meta->expires_at_ms,
          .version = meta->version};
}

}  // namespace

bool BulkChecker::has_room() const {
  return waiting_.size() + checks_.size() < size_t{limits::kSweepBatches} * schedule_.batch_size();
}

bool BulkChecker::advance(bool is_last) {
  std::erase_if(batches_, [](const auto& batch) { return batch.expired(); });
  while (waiting_.size() >= (is_last ? 1 : schedule_.batch_size()) &&
         batches_.size() < limits::kSweepBatches && schedule_.may_work()) {
    begin_batch();
  }
  return waiting_.empty() && under_way_.empty();
}

void BulkChecker::on_answer(const AcceptorRequest& asked, const acceptor::Answer* answer) {
  const Request request = std::move(under_way_.extract(asked.step).mapped());
  schedule_.wake_now();
  if (answer != nullptr) {
    sweep_state_.note_success(asked.backend);
  } else {
    sweep_state_.note_failure(asked.backend);
  }
  if (answer == nullptr && request.step == Request::Step::kCopy) {
    // A server that ends the connection for a copy may do so in every pass.
    const Entry& first = *request.items.front().entry;
    copy_errors_.note_lost_copy(asked.backend, first.slot, first.key);
  }
  // After a failure the list is empty, and each key is then left to a check of its own.
  const std::string_view list = is_applied(answer) ? answer->reply : std::string_view();
  switch (request.step) {
    case Request::Step::kCompare: return on_metas(request, list);
    case Request::Step::kDump: return on_dumps(request, list);
    case Request::Step::kCopy: return on_copies(request, list);
  }
}

void BulkChecker::begin_batch() {
  const auto batch = std::make_shared<Batch>();
  const size_t size = std::min<size_t>(waiting_.size(), schedule_.batch_size());
  batch->entries.reserve(size);  // requests point to the entries
  Requests requests;
  for (size_t i = 0, bytes = 0; i < size && bytes <= limits::kBulkNameBytes; ++i) {
    Entry& entry = batch->entries.emplace_back();
    entry.key = std::move(waiting_.front());
    waiting_.pop_front();
    bytes += entry.key.size();
    entry.slot = context_.table().slot_of(entry.key);
    if (!sweep_state_.in_pass(entry.slot)) continue;
    entry.set.assign(context_.table(), entry.slot);
    const ReplicaMask answering = answering_of(entry.set);
    // Without a quorum the slot is not swept. A check could wait for long behind a client's write.
    entry.is_left = !entry.set.is_read_quorum(answering);
    for (uint8_t replica = 0; replica < entry.set.count && !entry.is_left; ++replica) {
      if ((answering & bit_of(replica)) != 0) add_item(requests, entry, replica).add(entry.key);
    }
  }
  counters_.keys_checked += batch->entries.size();
  schedule_.charge(limits::kCompareCost * static_cast<double>(batch->entries.size()));
  batch->comparing = requests.size();
  if (!requests.empty()) batches_.push_back(batch);
  send(std::move(requests), Request::Step::kCompare, batch);
}

ReplicaMask BulkChecker::answering_of(const ReplicaSet& set) const {
  return set.where([&](uint8_t i) { return !sweep_state_.has_failed(set.replicas[i].serial); });
}

BulkList& BulkChecker::add_item(Requests& requests, Entry& entry, uint8_t replica) {
  Request& request = requests[entry.set.replicas[replica].serial];
  request.items.push_back({&entry, replica});
  return request.list;
}

void BulkChecker::send(Requests requests, Request::Step step, const std::shared_ptr<Batch>& batch) {
  for (auto& [backend, request] : requests) {
    const auto [entry, replica] = request.items.front();
    const acceptor::Target target{
        context_.options().pool, 0, entry->set.replicas[replica].incarnation, {}};
    const AcceptorRequest asked{.about = About::kBulk, .step = ++next_request_, .backend = backend};
    const acceptor::Bulks keys = requests_.keep(std::move(request.list));
    switch (step) {
      case Request::Step::kCompare:
        requests_.send(asked, backend, target, acceptor::ReadMetas{keys});
        break;
      case Request::Step::kDump:
        requests_.send(asked, backend, target,
                       acceptor::DumpKeys{keys, context_.options().part_size});
        break;
      case Request::Step::kCopy: requests_.send(asked, backend, target, acceptor::CopyKeys{keys});
    }
    request.step = step;
    request.batch = batch;
    under_way_.emplace(asked.step, std::move(request));
  }
}

void BulkChecker::on_metas(const Request& request, std::string_view metas) {
  wire::RespCursor cursor(metas);
  for (const auto [entry, replica] : request.items) {
    wire::RespElement meta;
    entry->votes[replica] = cursor.read(meta) ? vote_of(meta) : Vote{.kind = Vote::Kind::kRefused};
  }
  if (--request.batch->comparing == 0) judge(request.batch);
}

void BulkChecker::judge(const std::shared_ptr<Batch>& batch) {
  Requests dumps;
  const uint32_t turn = servers_.next_turn();
  for (Entry& entry : batch->entries) {
    if (!sweep_state_.in_pass(entry.slot) || entry.is_left) continue;
    if (cluster::is_record_key(entry.key) || !find_chosen(entry, turn)) {
      leave_to_check(entry);
    } else if (entry.lagging == 0) {
      conclude(entry);
    } else {
      schedule_.charge(limits::kRepairCost);
      add_item(dumps, entry, entry.source).add(entry.key);
    }
  }
  send(std::move(dumps), Request::Step::kDump, batch);
}

bool BulkChecker::find_chosen(Entry& entry, uint32_t turn) const {
  const ReplicaSet& set = entry.set;
  ReplicaMask read = 0;
  for (uint8_t i = 0; i < set.count; ++i) {
    const auto replica = static_cast<uint8_t>((turn + i) % set.count);
    const Vote& vote = entry.votes[replica];
    if (vote.kind == Vote::Kind::kRefused) return false;
    if (vote.kind != Vote::Kind::kRead) continue;
    if (read == 0 || vote.version > entry.votes[entry.source].version) entry.source = replica;
    read |= bit_of(replica);
  }
  const Vote& newest = entry.votes[entry.source];
  // This owner is outbid. Its copy would put a version above the fence of a server that lags.
  if (newest.version.term > sweep_state_[entry.slot].term && !mutated(Mutation::kCopyOfLaterTerm)) {
    return false;
  }
  ReplicaMask holders = 0;
  for (const uint8_t i : set.each(read)) {
    const Vote& vote = entry.votes[i];
    if (hold_the_same(vote, newest)) {
      holders |= bit_of(i);
    } else if (vote.version == newest.version) {
      return false;  // a meta is damaged
    }
  }
  const bool is_chosen =
      std::popcount(static_cast<ReplicaMask>(holders & set.current)) >= set.needed;
  if (!is_chosen && !mutated(Mutation::kCopyUnchosen)) return false;
  entry.lagging = static_cast<ReplicaMask>(read & ~holders);
  if (entry.lagging == 0 || newest.type == acceptor::Type::kString) return true;
  // An older release may not be able to read the dump.
  const auto release_of = [&](uint8_t i) { return servers_.release_of(set.replicas[i]); };
  const uint32_t oldest = release_of(servers_.oldest_of(set, entry.lagging));
  if (release_of(entry.source) > oldest) entry.source = servers_.oldest_of(set, holders);
  return release_of(entry.source) <= oldest;
}

void BulkChecker::on_dumps(const Request& request, std::string_view dumps) {
  Requests copies;
  Requests rest;
  wire::RespCursor cursor(dumps);
  for (const auto [entry, source] : request.items) {
    if (!sweep_state_.in_pass(entry->slot)) {
      cursor.skip();
      cursor.skip();
      continue;
    }
    wire::RespElement meta;
    wire::RespElement state;
    if (cursor.at_end() && !dumps.empty()) {  // the reply has reached its limit
      add_item(rest, *entry, source).add(entry->key);
    } else if (!cursor.read(meta) || !cursor.read(state) ||
               !hold_the_same(vote_of(meta), entry->votes[source])) {
      leave_to_check(*entry);
    } else {
      const std::string slot = std::to_string(entry->slot);
      const std::string term = base::to_string(sweep_state_[entry->slot].term);
      for (const uint8_t i : entry->set.each(entry->lagging)) {
        ++counters_.transfers;
        add_item(copies, *entry, i).add(slot, term, entry->key, meta.text, state.text);
      }
    }
  }
  send(std::move(copies), Request::Step::kCopy, request.batch);
  send(std::move(rest), Request::Step::kDump, request.batch);
}

void BulkChecker::on_copies(const Request& request, std::string_view results) {
  wire::RespCursor cursor(results);
  for (const auto [entry, replica] : request.items) {
    wire::RespElement result;
    if (!cursor.read(result) || result.text != "1") {
      leave_to_check(*entry);
      continue;
    }
    entry->lagging = static_cast<ReplicaMask>(entry->lagging & ~bit_of(replica));
    if (entry->lagging != 0 || !sweep_state_.in_pass(entry->slot)) continue;
    ++counters_.keys_repaired;
    conclude(*entry);
  }
}

void BulkChecker::conclude(Entry& entry) {
  const Vote& vote = entry.votes[entry.source];
  if (vote.is_blank) return;
  if (vote.type == acceptor::Type::kNone)
    return tombstones_.add(entry.slot, entry.key, vote.version);
  if (expirer_.is_crowded() && context_.has_expired(vote.expires_at_ms))
    return leave_to_check(entry);
  expirer_.note_expiry(entry.key, vote.expires_at_ms);
}

void BulkChecker::leave_to_check(Entry& entry) {
  if (!std::exchange(entry.is_left, true)) checks_.add(entry.key);
}

}  // namespace quorate::quorum
