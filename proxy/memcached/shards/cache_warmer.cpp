#include "proxy/memcached/shards/cache_warmer.h"

#include <algorithm>
#include <utility>

#include "consensus/base/text.h"
#include "proxy/memcached/shards/mutation.h"

namespace quorate::memcached {

namespace {

constexpr size_t kKeysOfBatch = 256;
/// A key waits this long for other keys, and for further writes to itself.
constexpr base::Duration kGathering = std::chrono::milliseconds(10);
constexpr base::Duration kPauseAfterFailure = std::chrono::milliseconds(100);
constexpr int64_t kUncheckedSeconds = 3;
/// memcached reads a larger lifetime as a date.
constexpr int64_t kLongestLifetime = 2'592'000;

/// Returns the T of a copy whose original has `seconds` left. Each server's clock moves in whole
/// seconds, so the copy gives up one second.
int64_t expiry_for(int64_t seconds, base::WallTime wall) {
  if (seconds < 0) return 0;
  if (seconds - 1 <= kLongestLifetime || mutated(Mutation::kSkipDate)) return seconds - 1;
  const int64_t today = std::chrono::duration_cast<std::chrono::seconds>(wall).count();
  return std::min<int64_t>(today + seconds - 1, INT32_MAX);
}

/// Returns false for an item that is missing, is being recached, or ends before a copy would.
bool is_worth_copying(const MetaReply& reply) {
  return reply.is_hit && !reply.is_stale && reply.token != 0 &&
         (reply.seconds == -1 || reply.seconds > kUncheckedSeconds);
}

}  // namespace

void CacheWarmer::set_bound(size_t bytes) {
  // A value is held three times: as a reply, in the batch, and as a request.
  room_ = std::min(kLargestValue, bytes / 6);
  queue_.set_bound(bytes / 2);
}

void CacheWarmer::add(std::string_view key, std::optional<size_t> size, base::Instant now) {
  if (size > room_ || !has_meta_form(key)) return;
  if (step_ == Step::kNone && queue_.empty()) due_ = std::max(due_, now + kGathering);
  queue_.add(key, size);
}

base::Instant CacheWarmer::next_deadline() const {
  const bool may_begin = unanswered_ == 0 && !queue_.empty();
  return step_ != Step::kNone || may_begin ? due_ : base::kNever;
}

void CacheWarmer::on_time(base::Instant now) {
  if (now < next_deadline()) return;
  if (step_ != Step::kNone) return abandon(now);
  begin_batch(now);
}

void CacheWarmer::abandon(base::Instant now) {
  if (step_ == Step::kNone) return;
  ++abandoned_;
  for (Item& item : batch_) {
    if (!item.is_open) continue;
    if (step_ >= Step::kStore && !mutated(Mutation::kLeaveUnchecked)) undo(item);
    postpone(item);
  }
  end_batch(now + kPauseAfterFailure);
}

// --- the steps ---

void CacheWarmer::begin_batch(base::Instant now) {
  batch_.clear();
  size_t bytes = 0;
  while (!queue_.empty() && batch_.size() < kKeysOfBatch && bytes < room_ / 2 + 1) {
    auto [key, size] = queue_.take();
    bytes += size.value_or(0);
    batch_.push_back({.key = std::move(key), .size = size});
  }
  begin(Step::kMeasure, now);
  for (const Item& item : batch_) {
    if (!item.size) look(item, " s");
  }
  if (unanswered_ == 0) read(now);
}

void CacheWarmer::begin(Step step, base::Instant now) {
  step_ = step;
  due_ = now + kStepTimeout;
}

void CacheWarmer::read(base::Instant now) {
  begin(Step::kRead, now);
  size_t bytes = 0;
  for (Item& item : batch_) {
    if (!item.is_open) continue;
    const size_t size = item.size.value_or(0);
    if (size > room_) {
      item.is_open = false;
    } else if (bytes + size > room_) {
      postpone(item);
    } else {
      bytes += size;
      look(item, " v f");
    }
  }
  if (unanswered_ == 0) return end_batch(now);
  ask_for_term();
}

void CacheWarmer::store(base::Instant now) {
  begin(Step::kStore, now);
  for (const Item& item : batch_) {
    if (!item.is_open) continue;
    begin_meta(out_.bytes, "ms", item.key, item.value.size());
    base::append_number(out_.bytes.append(" F"), item.flags);
    base::append_number(out_.bytes.append(" T"),
                        mutated(Mutation::kCopyLivesOn) ? 0 : kUncheckedSeconds);
    out_.bytes.append(" ME c\r\n").append(item.value).append("\r\n");
    send(route_.replica, Purpose::kStore, &item);
  }
  ask_for_term();
}

void CacheWarmer::check(base::Instant now) {
  begin(Step::kCheck, now);
  for (const Item& item : batch_) {
    if (item.is_open) look(item, "");
  }
}

void CacheWarmer::confirm(base::WallTime wall) {
  for (const Item& item : batch_) {
    if (!item.is_open) continue;
    const bool touches = mutated(Mutation::kConfirmByTouch);
    begin_meta(out_.bytes, touches ? "mg" : "ms", item.key,
               touches ? std::nullopt : std::optional(item.value.size()));
    base::append_number(out_.bytes.append(" F"), item.flags);
    base::append_number(out_.bytes.append(" T"), expiry_for(item.seconds, wall));
    if (!mutated(Mutation::kConfirmBlindly))
      base::append_number(out_.bytes.append(" C"), item.copy);
    out_.bytes.append("\r\n");
    if (!touches) out_.bytes.append(item.value).append("\r\n");
    send(route_.replica, Purpose::kLast);
    ++confirmed_;
  }
}

/// The keys stay until the next batch, for the replies that are still to come.
void CacheWarmer::end_batch(base::Instant next) {
  for (Item& item : batch_) {
    item.is_open = false;
    std::string().swap(item.value);
  }
  held_ = 0;
  step_ = Step::kNone;
  due_ = next;
}

// --- replies ---

void CacheWarmer::on_reply(const Tag& tag, std::string_view reply, base::Instant now,
                           base::WallTime wall) {
  --unanswered_;
  // A proxy that has stood still must not store what it read before.
  if (reply.empty() || now >= due_) abandon(now);
  if (tag.purpose == Purpose::kLook) on_look(batch_[tag.item], read_meta_reply(reply));
  if (tag.purpose == Purpose::kStore) on_stored(batch_[tag.item], read_meta_reply(reply));
  if (tag.purpose == Purpose::kTerm && value_in(reply) != std::to_string(route_.since) &&
      !mutated(Mutation::kIgnoreTermMark)) {
    abandon(now);
  }
  if (unanswered_ != 0 || step_ == Step::kNone) return;
  if (std::ranges::any_of(batch_, &Item::is_open)) {
    if (step_ == Step::kMeasure) return read(now);
    if (step_ == Step::kRead) return store(now);
    if (step_ == Step::kStore) return check(now);
    confirm(wall);
  }
  end_batch(queue_.size() >= kKeysOfBatch || held_ > room_ / 2 ? now : now + kGathering);
}

void CacheWarmer::on_look(Item& item, const MetaReply& reply) {
  if (reply.is_won && !mutated(Mutation::kKeepRecacheToken)) {
    // A client has marked the item as stale meanwhile. The right to recache it goes back.
    begin_meta(out_.bytes, "md", item.key);
    base::append_number(out_.bytes.append(" I C"), reply.token);
    out_.bytes.append("\r\n");
    send(route_.primary, Purpose::kLast);
  }
  if (!item.is_open) return;
  if (step_ == Step::kCheck) {
    if (mutated(Mutation::kSkipCheck)) return;
    if (is_worth_copying(reply) && reply.token == item.original) {
      // A touch changes the lifetime and keeps the token.
      if (!mutated(Mutation::kUseFirstLifetime)) item.seconds = reply.seconds;
      return;
    }
    undo(item);
    return postpone(item);
  }
  item.size = reply.size;
  item.is_open = is_worth_copying(reply) && reply.size <= room_;
  if (!item.is_open || step_ == Step::kMeasure) return;
  if (!reply.value || held_ + reply.size > room_) return postpone(item);  // the value has grown
  held_ += reply.size;
  item.value = *reply.value;
  item.flags = reply.flags;
  item.seconds = reply.seconds;
  item.original = reply.token;
}

void CacheWarmer::on_stored(Item& item, const MetaReply& reply) {
  if (!item.is_open) return;
  item.copy = reply.token;
  item.is_open = reply.is_hit && reply.token != 0;
  // A replica with -C has no tokens. One without room for the value has stored nothing, and has
  // forgotten the old value with the write.
  if (reply.is_hit && !item.is_open) undo(item);
}

// --- requests ---

/// The flag u leaves the item's place in the LRU. The opaque lets the relay check the reply.
void CacheWarmer::look(const Item& item, std::string_view flags) {
  begin_meta(out_.bytes, "mg", item.key);
  base::append_number(out_.bytes.append(flags).append(" c t u O"), ++looks_);
  out_.bytes.append("\r\n");
  send(route_.primary, Purpose::kLook, &item);
}

void CacheWarmer::ask_for_term() {
  append_get(out_.bytes, route_.replica.command_set, route_.mark);
  send(route_.replica, Purpose::kTerm);
}

void CacheWarmer::undo(const Item& item) {
  begin_meta(out_.bytes, "md", item.key);
  if (item.copy != 0) base::append_number(out_.bytes.append(" C"), item.copy);
  out_.bytes.append("\r\n");
  send(route_.replica, Purpose::kUndo);
}

void CacheWarmer::postpone(Item& item) {
  item.is_open = false;
  queue_.add(item.key, item.size);
}

void CacheWarmer::send(const CacheServer& server, Purpose purpose, const Item* item) {
  ++unanswered_;
  const auto place = static_cast<uint32_t>(item != nullptr ? item - batch_.data() : 0);
  out_.close(server, {purpose, number_, place});
}

}  // namespace quorate::memcached
