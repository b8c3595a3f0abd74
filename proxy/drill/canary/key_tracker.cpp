#include "proxy/drill/canary/key_tracker.h"

#include <algorithm>
#include <bit>
#include <string>
#include <utility>

#include "backends/wire/resp_write.h"

namespace quorate::canary {

namespace {

constexpr size_t kMaxReads = History::kMaxEvents - kWritesPerKey;

constexpr Writes only(size_t write) { return Writes{1} << write; }

std::string text_of(uint32_t write) { return "v" + std::to_string(write); }

int64_t count_in(const ObservedValue& observed) {
  int64_t count = 0;
  for (uint32_t write = 0; write < kWritesPerKey; ++write) {
    if ((observed.once & only(write)) != 0) count += amount_of(write);
    if ((observed.twice & only(write)) != 0) count += amount_of(write);
  }
  return count;
}

}  // namespace

bool KeyTracker::takes_writes() const {
  return !is_suspect_ &&
         (writes_.size() < kWritesPerKey || writes_.back().known == EventOutcome::kFailed);
}

uint32_t KeyTracker::begin_write(base::Instant now) {
  if (writes_.empty() || writes_.back().known != EventOutcome::kFailed) writes_.emplace_back();
  writes_.back() = {.began = now};
  return static_cast<uint32_t>(writes_.size() - 1);
}

void KeyTracker::on_reply(const Operation& operation, const Reply& reply, base::Instant now) {
  if (operation.action == Action::kWrite) end_write(operation.write, reply, now);
  if (reply.known == EventOutcome::kSucceeded) {
    const Read read{operation.began, now, reply.observed};
    if (operation.action == Action::kRead || shape_ == KeyType::kCounter) evaluate(read);
    if (operation.action == Action::kRead) {
      // A history with fewer reads is never harder to explain.
      if (reads_.size() == kMaxReads) reads_.pop_back();
      reads_.push_back(read);
    }
  }
  is_suspect_ = is_suspect_ || lacking_ != 0 || was_forgotten_ || unexpected() != 0;
}

void KeyTracker::end_write(uint32_t number, const Reply& reply, base::Instant now) {
  Write& write = writes_[number];
  write.known = reply.known;
  write.ended = now;
  write.reply = reply.observed;
  if (reply.known == EventOutcome::kFailed && write.settled != base::kNever)
    unexpected_ |= only(number);
  if (reply.known != EventOutcome::kSucceeded) return;
  acknowledged_ |= only(number);
  unexpected_ |= reply.observed.twice;
  write.settled = std::min(write.settled, now);
}

bool KeyTracker::shows_earlier(Writes shown, const Write& write) const {
  for (size_t i = 0; i < writes_.size(); ++i) {
    if ((shown & only(i)) != 0 && writes_[i].settled < write.began) return true;
  }
  return false;
}

void KeyTracker::evaluate(const Read& read) {
  const ObservedValue& observed = read.observed;
  const bool is_foreign = observed.is_foreign || observed.once >= only(writes_.size());
  has_foreign_value_ = has_foreign_value_ || is_foreign;
  unexpected_ |= observed.twice;
  Writes lacking = 0;
  Writes forgotten = 0;
  for (size_t i = 0; i < writes_.size(); ++i) {
    Write& write = writes_[i];
    if ((observed.once & only(i)) != 0) {
      if (write.known == EventOutcome::kFailed) unexpected_ |= only(i);
      write.settled = std::min(write.settled, read.ended);
    } else if (write.settled < read.began) {
      const bool is_behind = shows_earlier(observed.once, write);
      if (shape_ == KeyType::kRegister && observed.once != 0 && !is_behind) continue;  // replaced
      if (is_cache_ && !is_behind && !observed.is_foreign) forgotten |= only(i);
      if (write.known == EventOutcome::kSucceeded && write.ended < read.began) lacking |= only(i);
    }
  }
  was_forgotten_ = was_forgotten_ || forgotten != 0;
  if (is_foreign || (lacking & ~forgotten) != 0 || (observed.once & unexpected_) != 0) {
    ++wrong_replies_;
  }

  const bool lacks_more = (lacking & ~lacking_) != 0;
  if (lacks_more) lacking_since_ = read.ended;
  if (lacks_more && !is_foreign && (lacking & ~forgotten) != 0 && gaps_.size() < kMaxReads) {
    gaps_.push_back(lacking & ~forgotten);
  }
  lacking_ = lacking;
  const Writes proven = read.began >= lacking_since_ + kProofTime ? lacking : lacking & lost_;
  missed_ = lacking & forgotten;
  lost_ = proven & ~forgotten;
}

uint32_t KeyTracker::stale_reads() const {
  return static_cast<uint32_t>(
      std::ranges::count_if(gaps_, [this](Writes gap) { return (gap & ~lacking_) != 0; }));
}

uint32_t KeyTracker::unexpected() const {
  return static_cast<uint32_t>(std::popcount(unexpected_)) + (has_foreign_value_ ? 1 : 0);
}

Event KeyTracker::event_of(uint32_t number) const {
  const Write& write = writes_[number];
  Event event{.verb = Verb::kSet,
              .text = text_of(number),
              .began = write.began,
              .ended = write.ended,
              .known = write.known,
              .reply = "+OK\r\n"};
  if (shape_ == KeyType::kCounter) {
    event.verb = Verb::kIncrement;
    event.text = std::to_string(amount_of(number));
    event.reply = ":" + std::to_string(count_in(write.reply)) + "\r\n";
  } else if (shape_ == KeyType::kSet) {
    event.verb = Verb::kAdd;
    event.reply = write.reply.twice == 0 ? ":1\r\n" : ":0\r\n";
  }
  if (write.known != EventOutcome::kSucceeded) event.reply.clear();
  return event;
}

Event KeyTracker::event_of(const Read& read) const {
  Event event{.verb = shape_ == KeyType::kSet ? Verb::kMembers : Verb::kGet,
              .began = read.began,
              .ended = read.ended,
              .known = EventOutcome::kSucceeded};
  std::vector<std::string> texts;
  for (uint32_t write = 0; write < kWritesPerKey; ++write) {
    if ((read.observed.once & only(write)) != 0) texts.push_back(text_of(write));
  }
  if (shape_ == KeyType::kSet) {
    std::ranges::sort(texts);
    wire::append_array(event.reply, texts.size());
    for (const std::string& text : texts) wire::append_bulk(event.reply, text);
  } else if (texts.empty()) {
    wire::append_null(event.reply, true);
  } else {
    wire::append_bulk(event.reply, shape_ == KeyType::kCounter
                                       ? std::to_string(count_in(read.observed))
                                       : texts[0]);
  }
  return event;
}

History KeyTracker::history(base::Instant zero) const {
  std::vector<Event> events;
  for (uint32_t number = 0; number < writes_.size(); ++number) {
    // A write that nobody has seen and that was not acknowledged may as well not have happened.
    if (writes_[number].settled != base::kNever) events.push_back(event_of(number));
  }
  for (const Read& read : reads_) events.push_back(event_of(read));
  std::ranges::stable_sort(events, {}, &Event::began);
  History history;
  for (Event& event : events) {
    event.client = static_cast<uint32_t>(history.size());  // commands share no connection
    event.began -= zero.time_since_epoch();
    event.ended -= zero.time_since_epoch();
    history.add(std::move(event));
  }
  return history;
}

}  // namespace quorate::canary
