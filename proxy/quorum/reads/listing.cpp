#include "proxy/quorum/reads/listing.h"

#include <algorithm>

#include "backends/redis/quorum/lock_mark.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/assert.h"
#include "consensus/base/text.h"
#include "consensus/cluster/canary_keys.h"
#include "consensus/cluster/record_keys.h"
#include "consensus/ring/hash.h"
#include "proxy/quorum/limits.h"

namespace quorate::quorum {

namespace acceptor = redis::acceptor;
using base::equal_ignoring_case;

namespace {

constexpr uint64_t kPlaces = uint64_t{1} << 29;
constexpr uint64_t kLayouts = uint64_t{1} << 10;
constexpr uint64_t kServers = uint64_t{1} << 7;
constexpr std::string_view kMoved = "TRYAGAIN keys have moved between backends: begin again";

constexpr uint32_t kPartOfAll = 1000;  // keys per request when all keys are listed
constexpr uint32_t kMaxMoves = 8;      // a listing fails if slots move more often

void append_type_or_nil(acceptor::Type type, std::string& out) {
  if (type == acceptor::Type::kNone) return wire::append_null(out, true);
  wire::append_bulk(out, acceptor::name_of(type));
}

std::optional<acceptor::Type> type_named(std::string_view name) {
  for (const auto& [text, type] : acceptor::kTypeNames) {
    if (equal_ignoring_case(name, text)) return type;
  }
  return std::nullopt;
}

/// Returns a hash of each slot's replicas and their incarnations.
uint64_t layout_of(const cluster::ReplicaTable& table) {
  std::vector<uint64_t> all;
  for (const cluster::ReplicaBackend& backend : table.backends()) {
    all.push_back(static_cast<uint64_t>(backend.serial));
    all.push_back(backend.incarnation.low);
    // A server's cursor is valid for one process only.
    if (table.keeps_incarnations())
      all.push_back(ring::hash_of(ring::HashKind::kXxh3, backend.run_id));
  }
  for (uint16_t slot = 0; slot < cluster::kSlots; ++slot) {
    uint64_t replica_set = 0;
    for (const auto& place : table.slot(slot).replica_set.all()) {
      replica_set = replica_set * kServers + place.backend + 1;
    }
    all.push_back(replica_set);
  }
  const auto bytes = std::as_bytes(std::span(all));
  return ring::hash_of(ring::HashKind::kXxh3,
                       {reinterpret_cast<const char*>(bytes.data()), bytes.size()});
}

}  // namespace

std::optional<std::string> Listing::parse(std::span<const std::string_view> arguments,
                                          Wanted& wanted) {
  if (equal_ignoring_case(arguments[0], "KEYS")) {
    wanted.kind = Kind::kKeys;
    wanted.pattern = arguments[1];
  } else if (equal_ignoring_case(arguments[0], "DBSIZE")) {
    wanted.kind = Kind::kSize;
  } else if (equal_ignoring_case(arguments[0], "RANDOMKEY")) {
    wanted.kind = Kind::kRandomKey;
  } else if (!equal_ignoring_case(arguments[0], "SCAN")) {
    wanted.kind = Kind::kFlush;
    wanted.count = kPartOfAll;
    const bool has_mode = equal_ignoring_case(arguments.back(), "SYNC") ||
                          equal_ignoring_case(arguments.back(), "ASYNC");
    if (arguments.size() != (has_mode ? 2 : 1)) return "ERR syntax error";
  } else {
    const auto cursor = base::parse_integer<uint64_t>(arguments[1]);
    if (!cursor) return "ERR invalid cursor";
    wanted.cursor = *cursor;
    for (size_t i = 2; i < arguments.size(); ++i) {
      const std::string_view option = arguments[i];
      if (equal_ignoring_case(option, "WITHTYPES")) {
        wanted.with_types = true;
        continue;
      }
      if (++i == arguments.size()) return "ERR syntax error";
      const std::string_view value = arguments[i];
      if (equal_ignoring_case(option, "MATCH")) {
        wanted.pattern = value;
      } else if (equal_ignoring_case(option, "COUNT")) {
        const auto count = base::parse_integer<int64_t>(value);
        if (!count) return "ERR value is not an integer or out of range";
        if (*count < 1) return "ERR syntax error";
        wanted.count = static_cast<uint32_t>(std::min<int64_t>(*count, limits::kScanPart));
      } else if (equal_ignoring_case(option, "TYPE")) {
        // An unknown type matches no key, as in redis-server.
        wanted.type = type_named(value).value_or(acceptor::Type::kNone);
      } else {
        return "ERR syntax error";
      }
    }
  }
  if (wanted.pattern == "*") wanted.pattern.reset();
  return std::nullopt;
}

Listing::Listing(Wanted wanted, std::shared_ptr<const cluster::ReplicaTable> table,
                 const Answers& answers, int64_t now_ms, uint64_t seed)
    : AbstractListing(std::move(wanted), std::move(table)),
      table_(now_),
      layout_(layout_of(*table_)),
      now_ms_(now_ms),
      random_(seed) {
  begin(answers);
}

bool Listing::is_scanned(cluster::BackendIndex server) const {
  bool is_asked = false;
  for (uint16_t slot = 0; slot < cluster::kSlots && !is_asked; ++slot) {
    last_scanned_of(slot, server, is_asked);
  }
  return is_asked;
}

bool Listing::is_scanned_last(cluster::BackendIndex server) const {
  bool is_asked = false;
  for (uint16_t slot = 0; slot < cluster::kSlots; ++slot) {
    if (last_scanned_of(slot, server, is_asked) == server) return true;
  }
  return false;
}

cluster::BackendIndex Listing::server_from(size_t index) const {
  for (; index < table_->backends().size(); ++index) {
    const auto server = static_cast<cluster::BackendIndex>(index);
    if (is_scanned(server)) return server;
  }
  return kNone;
}

uint64_t Listing::cursor() const {
  if (server_ == kNone) return 0;
  const uint64_t over = passed_over_ == kNone ? 0 : uint64_t{passed_over_} + 1;
  const uint64_t place = base::parse_integer<uint64_t>(place_).value_or(0);
  const uint64_t who = (uint64_t{server_} + 1) * kServers + over;
  return (who * kLayouts + layout_ % kLayouts) * kPlaces + place;
}

void Listing::begin(const Answers& answers) {
  const auto backends = table_->backends();
  if (backends.size() + 1 >= kServers) return end("ERR too many servers to be scanned");
  const uint64_t over = wanted_.cursor / kPlaces / kLayouts % kServers;
  const uint64_t server = wanted_.cursor / kPlaces / kLayouts / kServers;
  const bool is_stale =
      server != 0 && server < kServers && wanted_.cursor / kPlaces % kLayouts != layout_ % kLayouts;
  if (is_stale && wanted_.with_types) return end(kMoved);
  if (wanted_.cursor == 0 || is_stale) {
    for (size_t i = 0; i < backends.size() && passed_over_ == kNone; ++i) {
      const bool is_silent = backends[i].admitted() && !answers(backends[i].serial);
      if (is_silent) passed_over_ = static_cast<cluster::BackendIndex>(i);
    }
    if (!require_replicas()) return;
    server_ = server_from(0);
    if (wanted_.kind == Kind::kRandomKey && !backends.empty()) {
      const auto any = server_from(random_.below(backends.size()));
      if (any != kNone) server_ = any;
      place_ = std::to_string(random_.below(kPlaces));
    }
  } else {
    if (server == 0 || server > backends.size() || over > backends.size()) {
      return end("ERR invalid cursor");
    }
    if (over != 0) passed_over_ = static_cast<cluster::BackendIndex>(over - 1);
    server_ = server_from(server - 1);
    if (server_ == server - 1) place_ = std::to_string(wanted_.cursor % kPlaces);
  }
  is_done_ = server_ == kNone;
  if (!is_done_) ask_part();
}

bool Listing::require_replicas() {
  bool is_asked = false;
  for (uint16_t slot = 0; slot < cluster::kSlots; ++slot) {
    if (last_scanned_of(slot, kNone, is_asked) != kNone) continue;
    end("CLUSTERDOWN no quorum for slot " + std::to_string(slot));
    return false;
  }
  return true;
}

bool Listing::have_slots_moved() const { return now_ != table_ && layout_of(*now_) != layout_; }

void Listing::scan_again() {
  if (have_slots_moved()) {
    if (++moves_ > kMaxMoves) return end(kMoved);
    failed_.clear();
  }
  table_ = now_;
  layout_ = layout_of(*table_);
  passed_over_ = kNone;
  if (!require_replicas()) return;
  server_ = server_from(0);
  place_.assign(1, '0');
  ask_part();
}

cluster::BackendIndex Listing::last_scanned_of(uint16_t slot, cluster::BackendIndex asker,
                                               bool& is_asked) const {
  const cluster::ReplicaList& replica_set = table_->slot(slot).replica_set;
  size_t there = 0;
  size_t behind = 0;  // the replicas that are scanned after `asker`
  bool is_member = false;
  cluster::BackendIndex last = kNone;
  for (const cluster::ReplicaList::Place& place : replica_set.all()) {
    const bool is_there = place.backend != cluster::kNobody && place.backend != passed_over_ &&
                          table_->backends()[place.backend].admitted() &&
                          !failed_.contains(table_->backends()[place.backend].serial);
    if (!is_there) continue;
    ++there;
    behind += asker != kNone && place.backend > asker ? 1u : 0u;
    is_member |= place.backend == asker;
    last = last == kNone ? place.backend : std::max(last, place.backend);
  }
  const size_t needed = replica_set.count - replica_set.majority() + 1;
  is_asked = is_member && behind < needed;
  return there < needed ? kNone : last;
}

void Listing::ask_part() {
  const cluster::ReplicaBackend& backend = table_->backends()[server_];
  const uint32_t count = is_whole() ? kPartOfAll : wanted_.count;
  const acceptor::Scan scan{place_, count, wanted_.with_types && is_scanned_last(server_)};
  asked_.push_back({0, backend.serial, {{table_->pool(), 0, backend.incarnation, {}}, scan}});
}

void Listing::on_answer(uint32_t tag, const acceptor::Answer* answer) {
  if (is_done_) return;
  if (tag != 0) {
    const bool is_there =
        answer != nullptr && answer->kind == acceptor::AnswerKind::kOk && !answer->blank;
    if (is_there && !wants(checking_[tag - 1], answer->meta)) {
      // Either replica may have missed a write.
      return unconfirmed_.push_back({tag, checking_[tag - 1]});
    }
    if (!is_there) listed_.push_back({checking_[tag - 1]});
    --checks_;
  } else if (answer == nullptr || answer->kind != acceptor::AnswerKind::kOk) {
    if (wanted_.kind == Kind::kFlush) {
      failed_.insert(table_->backends()[server_].serial);
      return scan_again();
    }
    if (wanted_.kind != Kind::kScan && have_slots_moved()) return scan_again();
    return end("TRYAGAIN backend " + table_->backends()[server_].name + " cannot be scanned now");
  } else {
    on_part(*answer);
  }
  if (checks_ == 0 && !is_done_) go_on();
}

void Listing::on_type(uint32_t tag, std::string_view reply) {
  if (is_done_) return;
  const std::string_view text = reply.substr(1, reply.size() - 3);
  if (reply.starts_with('-')) return end(text);
  const auto type = type_named(text);
  const bool is_wanted = type && (!wanted_.type || wanted_.type == type);
  if (is_whole()) {
    known_[checking_[tag - 1]].wanted = is_wanted;
  } else if (is_wanted) {
    listed_.push_back({checking_[tag - 1]});
  }
  if (--checks_ == 0) go_on();
}

bool Listing::wants(std::string_view key, const acceptor::Meta& meta) {
  if (!meta.present() || (meta.expires_at_ms != 0 && meta.expires_at_ms <= now_ms_)) return false;
  return (!wanted_.type || meta.type == *wanted_.type) && wants_name(key);
}

bool Listing::wants_name(std::string_view key) {
  if (cluster::is_canary_key(key) || cluster::is_record_key(key)) return false;
  glob_.grant_for(key);
  return !wanted_.pattern || glob_.matches(*wanted_.pattern, key);
}

void Listing::pass_to_caller(std::string_view key) {
  if (!wants_name(key)) return;
  checking_.emplace_back(key);
  unconfirmed_.push_back({++checks_, std::string(key)});
}

void Listing::on_part(const acceptor::Answer& answer) {
  checking_.clear();
  if (wanted_.kind == Kind::kFlush) held_bytes_ = 0;
  acceptor::ScannedKeys keys(answer);
  std::string_view key;
  acceptor::Meta meta;
  while (!glob_.is_spent() && keys.next(key, meta)) {
    const auto mark = redis::mark_of(meta.reply);
    const bool is_locked = mark && mark->is_lock();
    if (!is_whole() && !is_locked && !wants(key, meta)) continue;
    const uint16_t slot = table_->slot_of(key);
    bool is_asked = false;
    const cluster::BackendIndex last_scanned = last_scanned_of(slot, server_, is_asked);
    if (last_scanned == kNone) {
      return end("CLUSTERDOWN no quorum for slot " + std::to_string(slot));
    }
    if (!is_asked) continue;
    if (is_whole()) {
      const auto [known, is_new] = known_.try_emplace(std::string(key));
      if (is_new) held_bytes_ += sizeof(std::string) + key.size();
      const bool is_newer = is_new || known->second.version < meta.version;
      if (is_newer) known->second = {meta.version, wants(key, meta)};
      if (is_newer && is_locked) pass_to_caller(key);
      continue;
    }
    held_bytes_ += sizeof(std::string) + key.size();
    if (is_locked || wanted_.kind == Kind::kFlush) {
      pass_to_caller(key);
      continue;
    }
    if (last_scanned == server_) {
      const bool is_small = keys.size().value_or(UINT64_MAX) <= limits::kLargestTypedValue;
      listed_.push_back({std::string(key), is_small ? meta.type : acceptor::Type::kNone});
      continue;
    }
    checking_.emplace_back(key);
    ++checks_;
    acceptor::Read read;
    read.configuration = table_->slot(slot).configuration;
    const cluster::ReplicaBackend& backend = table_->backends()[last_scanned];
    asked_.push_back({checks_,
                      backend.serial,
                      {{table_->pool(), slot, backend.incarnation, checking_.back()}, read}});
  }
  if (glob_.is_spent()) return end(wire::GlobBudget::kError);
  place_.assign(answer.cursor);
}

size_t Listing::count_wanted() const {
  return static_cast<size_t>(
      std::ranges::count_if(known_, [](const auto& one) { return one.second.wanted; }));
}

void Listing::go_on() {
  if (base::parse_integer<uint64_t>(place_).value_or(kPlaces) >= kPlaces) {
    return end("ERR the server has too many keys to be scanned");
  }
  if (place_ == "0") server_ = server_from(size_t{server_} + 1);
  if (wanted_.kind != Kind::kScan && server_ == kNone && have_slots_moved()) return scan_again();
  const bool is_enough =
      wanted_.kind == Kind::kScan || (wanted_.kind == Kind::kRandomKey && !listed_.empty());
  if (!is_enough && server_ == kNone && wanted_.kind == Kind::kRandomKey && laps_++ == 0) {
    server_ = server_from(0);
  }
  is_done_ = is_enough || server_ == kNone;
  if (!is_done_) ask_part();
}

void Listing::give_up() {
  if (!error_.empty()) return;
  asked_.clear();
  unconfirmed_.clear();
  if (wanted_.kind == Kind::kFlush) return end(kNoMemoryForFlush);
  end(is_whole() ? "ERR too many keys to be listed: use SCAN"
                 : "ERR too many keys to be listed: use a lower COUNT");
}

void Listing::end(std::string_view error) {
  error_ = error;
  is_done_ = true;
}

void Listing::append_scan_reply(std::string& out) const {
  wire::append_array(out, wanted_.with_types ? 3 : 2);
  wire::append_bulk(out, std::to_string(cursor()));
  wire::append_array(out, listed_.size());
  for (const Listed& one : listed_) wire::append_bulk(out, one.key);
  if (!wanted_.with_types) return;
  wire::append_array(out, listed_.size());
  for (const Listed& one : listed_) append_type_or_nil(one.type, out);
}

void Listing::append_reply(const cluster::ReplicaTable& now, std::string& out) const {
  ASSERT(is_done_);
  if (&now != table_.get() && layout_of(now) != layout_) {
    if (wanted_.kind == Kind::kScan && !wanted_.with_types) {
      // This cursor is the start of the first server, so the scan begins again.
      wire::append_array(out, 2);
      wire::append_bulk(out, std::to_string((kServers * kLayouts + layout_ % kLayouts) * kPlaces));
      return wire::append_array(out, 0);
    }
    if (listed_.empty() || wanted_.kind != Kind::kRandomKey) return wire::append_error(out, kMoved);
  }
  if (!error_.empty()) return wire::append_error(out, error_);
  switch (wanted_.kind) {
    case Kind::kScan: return append_scan_reply(out);
    case Kind::kKeys:
      wire::append_array(out, count_wanted());
      for (const auto& [key, known] : known_) {
        if (known.wanted) wire::append_bulk(out, key);
      }
      return;
    case Kind::kFlush: return wire::append_simple(out, "OK");
    case Kind::kSize: return wire::append_integer(out, static_cast<int64_t>(count_wanted()));
    case Kind::kRandomKey:
      if (listed_.empty()) return wire::append_null(out, true);
      return wire::append_bulk(out, listed_[base::Random(random_).below(listed_.size())].key);
  }
}

}  // namespace quorate::quorum
