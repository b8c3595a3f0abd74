#include "proxy/quorum/byzantine/byzantine_listing.h"

#include <algorithm>
#include <numeric>
#include <utility>

#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/assert.h"
#include "consensus/base/text.h"
#include "consensus/ring/hash.h"
#include "proxy/quorum/limits.h"

namespace quorate::quorum {

namespace acceptor = redis::acceptor;

namespace {

constexpr uint32_t kNamesPerRequest = 1000;
/// What an answer costs beside its bytes, so that empty answers count too.
constexpr uint64_t kCostOfAnswer = uint64_t{4} * 1024;
/// A server may always send so much, and never more than kLargestListCost.
constexpr uint64_t kFreeListCost = uint64_t{128} * 1024;
constexpr uint64_t kLargestListCost = uint64_t{4} << 30;
/// The reads that confirm names leave room for the clients' commands.
constexpr uint32_t kConfirmationsAtOnce = 256;
/// The lists begin again if slots have moved meanwhile, up to so many times in all.
constexpr uint32_t kListAttempts = 4;
/// An answer's tag is the attempt and the server.
constexpr uint32_t kTagsPerAttempt = uint32_t{cluster::kNobody} + 1;

template <class Range, class Number>
uint64_t second_largest(const Range& all, Number number_of) {
  uint64_t first = 0;
  uint64_t second = 0;
  for (const auto& one : all) {
    const uint64_t number = number_of(one);
    second = std::max(second, std::min(first, number));
    first = std::max(first, number);
  }
  return second;
}

bool has_replica(const cluster::ReplicaList& list, cluster::BackendIndex server) {
  return std::ranges::contains(list.all(), server, &cluster::ReplicaList::Place::backend);
}

size_t bytes_of_name(std::string_view name) { return sizeof(std::string) + name.size(); }

}  // namespace

ByzantineListing::ByzantineListing(Wanted wanted,
                                   std::shared_ptr<const cluster::ReplicaTable> table)
    : AbstractListing(std::move(wanted), std::move(table)) {
  ASSERT(wanted_.kind != Kind::kRandomKey);
  if (first_bucket_ < kBuckets) {
    begin();
  } else {
    end("ERR invalid cursor");
  }
}

void ByzantineListing::begin() {
  ++attempts_;
  table_ = now_;
  buckets_ = {};
  held_bytes_ = 0;
  servers_.assign(table_->backends().size(), {});
  for (size_t i = 0; i < servers_.size(); ++i) {
    if (!table_->backends()[i].admitted()) servers_[i].state = Server::State::kFailed;
  }
  ask_servers();
}

void ByzantineListing::ask_servers() {
  // In a large pool, a correct server may have many times the keys of any other.
  const uint64_t usual = second_largest(servers_, [](const Server& one) { return one.cost; });
  const uint64_t allowed = std::min(kFreeListCost + usual * servers_.size(), kLargestListCost);
  for (uint32_t i = 0; i < servers_.size(); ++i) {
    Server& server = servers_[i];
    if (server.state != Server::State::kWaiting || server.cost > allowed) continue;
    server.state = Server::State::kAsked;
    const cluster::ReplicaBackend& backend = table_->backends()[i];
    asked_.push_back({attempts_ * kTagsPerAttempt + i,
                      backend.serial,
                      {{table_->pool(), 0, backend.incarnation, {}},
                       acceptor::ListKeys{server.cursor, kNamesPerRequest}}});
  }
  if (!std::ranges::contains(servers_, Server::State::kAsked, &Server::state))
    end("TRYAGAIN too few backends can be scanned now");
}

void ByzantineListing::on_answer(uint32_t tag, const acceptor::Answer* answer) {
  if (stage_ != Stage::kListing || tag / kTagsPerAttempt != attempts_) return;
  const auto index = static_cast<cluster::BackendIndex>(tag % kTagsPerAttempt);
  Server& server = servers_[index];
  const bool is_list = answer != nullptr && answer->kind == acceptor::AnswerKind::kOk &&
                       answer->cursor.size() <= 20 && base::parse_integer<uint64_t>(answer->cursor);
  if (is_list) {
    server.cost += kCostOfAnswer + answer->reply.size();
    server.cursor = answer->cursor;
    server.state = server.cursor == "0" ? Server::State::kListed : Server::State::kWaiting;
    take_names(index, answer->reply);
    if (glob_.is_spent()) return end(wire::GlobBudget::kError);
    if (wanted_.kind == Kind::kScan || wanted_.kind == Kind::kFlush) shorten_page();
  } else {
    server.state = Server::State::kFailed;
  }
  if (server.state != Server::State::kWaiting) {
    if (has_enough_lists()) return begin_confirming();
    // Without the move these lists would be enough, and the last server may never answer.
    const auto listed = std::ranges::count(servers_, Server::State::kListed, &Server::state);
    if (now_ != table_ && listed + 1 >= std::ssize(servers_) &&
        attempts_ - earlier_attempts_ < kListAttempts)
      return begin();
  }
  ask_servers();
}

void ByzantineListing::take_names(cluster::BackendIndex server, std::string_view names) {
  wire::RespCursor cursor(names);
  for (wire::RespElement meta; !glob_.is_spent() && cursor.read(meta);) {
    if (!meta.text.starts_with(acceptor::kMetaPrefix)) continue;
    const std::string_view key = meta.text.substr(acceptor::kMetaPrefix.size());
    if (key.size() > limits::kLargestByzantineKey || key.starts_with(acceptor::kReservedPrefix))
      continue;
    const size_t bucket = ring::hash_of(ring::HashKind::kXxh3, key) % kBuckets;
    if (bucket < first_bucket_ || bucket >= end_bucket_ ||
        !has_replica(table_->slot(table_->slot_of(key)).replica_set, server)) {
      continue;
    }
    glob_.grant_for(key);
    if (wanted_.pattern && !glob_.matches(*wanted_.pattern, key)) continue;
    ++servers_[server].names[bucket];
    if (const auto known = buckets_[bucket].find(key); known == buckets_[bucket].end()) {
      buckets_[bucket].emplace(key, server);
      held_bytes_ += bytes_of_name(key);
    } else if (known->second != server) {
      known->second = cluster::kNobody;
    }
  }
}

void ByzantineListing::shorten_page() {
  const auto names_of = [this](const Server& server) {
    return std::accumulate(server.names.begin(), server.names.begin() + end_bucket_, uint64_t{0});
  };
  while (end_bucket_ > first_bucket_ + 1 &&
         std::cmp_greater(second_largest(servers_, names_of), limits::kScanPart)) {
    for (const auto& entry : std::exchange(buckets_[--end_bucket_], {}))
      held_bytes_ -= bytes_of_name(entry.first);
  }
}

bool ByzantineListing::has_enough_lists() const {
  // For each server whose list counts, its index in the current table.
  std::vector<cluster::BackendIndex> listed(servers_.size(), cluster::kNobody);
  for (size_t i = 0; i < servers_.size(); ++i) {
    const cluster::ReplicaBackend& before = table_->backends()[i];
    const cluster::ReplicaBackend* now = now_->find_backend(before.serial);
    if (servers_[i].state == Server::State::kListed && now != nullptr &&
        now->incarnation == before.incarnation && now->run_id == before.run_id) {
      listed[i] = static_cast<cluster::BackendIndex>(now - now_->backends().data());
    }
  }
  for (uint16_t slot = 0; slot < cluster::kSlots; ++slot) {
    // A former replica may have been purged while it made its list.
    const auto counts = [&](const cluster::ReplicaList::Place& place) {
      return place.backend != cluster::kNobody && listed[place.backend] != cluster::kNobody &&
             has_replica(now_->slot(slot).replica_set, listed[place.backend]);
    };
    const cluster::ReplicaList& replicas = table_->slot(slot).replica_set;
    if (std::cmp_less(std::ranges::count_if(replicas.all(), counts), replicas.majority()))
      return false;
  }
  return true;
}

void ByzantineListing::begin_confirming() {
  stage_ = Stage::kConfirming;
  for (Names& names : buckets_) {
    while (!names.empty()) {
      auto name = names.extract(names.begin());
      const cluster::BackendIndex only = name.mapped();
      if (only == cluster::kNobody || servers_[only].state == Server::State::kListed) {
        candidates_.push_back({std::move(name.key())});
      } else {
        held_bytes_ -= bytes_of_name(name.key());
      }
    }
  }
  confirm_more();
}

void ByzantineListing::confirm_more() {
  for (; open_reads_ < kConfirmationsAtOnce && next_candidate_ < candidates_.size();
       ++open_reads_, ++next_candidate_) {
    unconfirmed_.push_back({next_candidate_, candidates_[next_candidate_].name});
  }
  if (open_reads_ != 0) return;
  if (wanted_.kind == Kind::kFlush && end_bucket_ < kBuckets) return begin_next_page();
  stage_ = Stage::kDone;
}

void ByzantineListing::begin_next_page() {
  stage_ = Stage::kListing;
  first_bucket_ = std::exchange(end_bucket_, kBuckets);
  earlier_attempts_ = attempts_;
  candidates_.clear();
  next_candidate_ = 0;
  begin();
}

void ByzantineListing::on_type(uint32_t tag, std::string_view reply) {
  if (is_done()) return;
  if (reply.starts_with('-')) return end(reply.substr(1, reply.size() - 3));
  const bool wants_strings = !wanted_.type || wanted_.type == acceptor::Type::kString;
  candidates_[tag].exists = wants_strings && reply == "+string\r\n";
  --open_reads_;
  confirm_more();
}

size_t ByzantineListing::remembered() const {
  size_t count = candidates_.size();
  for (const Names& names : buckets_) count += names.size();
  return count;
}

void ByzantineListing::give_up() {
  if (!error_.empty()) return;
  if (wanted_.kind == Kind::kFlush) return end(kNoMemoryForFlush);
  end(wanted_.kind == Kind::kScan ? "ERR too many keys to be listed: use MATCH"
                                  : "ERR too many keys to be listed: use SCAN");
}

void ByzantineListing::end(std::string_view error) {
  asked_.clear();
  unconfirmed_.clear();
  error_ = error;
  stage_ = Stage::kDone;
}

void ByzantineListing::append_reply(const cluster::ReplicaTable&, std::string& out) const {
  ASSERT(is_done());
  if (!error_.empty()) return wire::append_error(out, error_);
  if (wanted_.kind == Kind::kFlush) return wire::append_simple(out, "OK");
  const auto count = std::ranges::count(candidates_, true, &Candidate::exists);
  if (wanted_.kind == Kind::kSize) return wire::append_integer(out, count);
  if (wanted_.kind == Kind::kScan) {
    wire::append_array(out, wanted_.with_types ? 3 : 2);
    wire::append_bulk(out, std::to_string(end_bucket_ % kBuckets));
  }
  wire::append_array(out, static_cast<size_t>(count));
  for (const Candidate& candidate : candidates_) {
    if (candidate.exists) wire::append_bulk(out, candidate.name);
  }
  if (!wanted_.with_types) return;
  wire::append_array(out, static_cast<size_t>(count));
  for (auto left = count; left > 0; --left) wire::append_null(out, true);
}

}  // namespace quorate::quorum
