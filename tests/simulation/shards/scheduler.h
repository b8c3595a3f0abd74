// Scheduler: the virtual time of one world, with its randomness, its counts and its verdict.
// Pipe: one direction of a connection.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdio>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "consensus/base/random.h"
#include "consensus/base/time.h"

namespace quorate::shard_simulation {

using base::Duration;
using base::Instant;
using namespace std::chrono_literals;
using Action = std::function<void()>;

enum Count : uint8_t {
  kAcknowledged,
  kUnknownEnds,
  kJoins,
  kDrops,
  kFailovers,
  kSwitchovers,
  kFreshStarts,
  kFullResyncs,
  kPartialResyncs,
  kOvertakenCommands,
  kFormerLeadersCommands,
  kFlushedByOperator,
  kRecoveries,
  kEndedWithoutCopies,
  kSwaps,
  kSkippedCommands,
  kFencedProxies,
  kAdmittedLosses,
  kAdoptions,
  kCountsEnd,
};
inline constexpr std::array<std::string_view, kCountsEnd> kCountNames = {"acknowledged",
                                                                         "unknown",
                                                                         "joins",
                                                                         "drops",
                                                                         "failovers",
                                                                         "hand_overs",
                                                                         "fresh_starts",
                                                                         "full_resyncs",
                                                                         "partial_resyncs",
                                                                         "overtaken_orders",
                                                                         "former_leaders_orders",
                                                                         "flushed_by_operator",
                                                                         "recoveries",
                                                                         "ended_without_copies",
                                                                         "swaps",
                                                                         "skipped_commands",
                                                                         "fenced_proxies",
                                                                         "admitted_losses",
                                                                         "adoptions"};

class Scheduler {
 public:
  Scheduler(uint64_t seed, bool is_verbose) : random_(seed), is_verbose_(is_verbose) {}

  Instant now() const { return now_; }
  void at(Instant when, Action action) {
    events_.push_back({std::max(when, now_), ++planned_, std::move(action)});
    std::ranges::push_heap(events_, is_later);
  }
  void after(Duration delay, Action action) { at(now_ + delay, std::move(action)); }
  /// Runs the events of the next `span`, or up to a violation.
  void run_for(Duration span) {
    const Instant end = now_ + span;
    while (violation_.empty() && !events_.empty() && events_.front().when <= end) {
      std::ranges::pop_heap(events_, is_later);
      const Event event = std::move(events_.back());
      events_.pop_back();
      now_ = event.when;
      trace_ = (trace_ ^ static_cast<uint64_t>(now_.time_since_epoch().count())) * 0x100000001B3u;
      event.action();
    }
    now_ = end;
  }

  uint64_t draw() { return random_.next(); }
  size_t below(size_t bound) { return random_.next() % bound; }
  bool one_in(size_t bound) { return below(bound) == 0; }
  Duration between(Duration low, Duration high) {
    return low + Duration(below(static_cast<size_t>((high - low).count()) + 1));
  }
  Duration latency() { return one_in(50) ? between(1ms, 15ms) : between(50us, 800us); }

  bool is_verbose() const { return is_verbose_; }
  void say(const char* format, auto... values) const {
    if (!is_verbose_) return;
    std::printf("%10.3f ", std::chrono::duration<double, std::milli>(now_ - kStart).count());
    std::printf(format, values...);
    std::putchar('\n');
  }
  void count(Count what) { ++counts_[what]; }
  void violate(std::string what) {
    say("VIOLATION %s", what.c_str());
    if (violation_.empty()) violation_ = std::move(what);
  }

  const std::array<uint64_t, kCountsEnd>& counts() const { return counts_; }
  const std::string& violation() const { return violation_; }
  uint64_t trace() const { return trace_; }
  uint64_t events() const { return planned_; }

 private:
  static constexpr Instant kStart{1h};

  struct Event {
    Instant when;
    uint64_t number;
    Action action;
  };
  static constexpr auto is_later = [](const Event& a, const Event& b) {
    return a.when != b.when ? a.when > b.when : a.number > b.number;
  };

  base::Random random_;
  bool is_verbose_;
  Instant now_ = kStart;
  std::vector<Event> events_;
  uint64_t planned_ = 0;
  uint64_t trace_ = 0;
  std::array<uint64_t, kCountsEnd> counts_{};
  std::string violation_;
};

/// Delivers in order and loses nothing, as TCP does across a cut.
class Pipe {
 public:
  /// `opens_at` returns the time before which the receiver takes nothing.
  Pipe(Scheduler& scheduler, std::function<Instant()> opens_at)
      : scheduler_(scheduler), opens_at_(std::move(opens_at)) {}

  void send(Action action) {
    queue_.push_back(std::move(action));
    if (queue_.size() == 1) scheduler_.after(scheduler_.latency(), [this] { deliver(); });
  }

 private:
  void deliver() {
    if (const Instant open = opens_at_(); open > scheduler_.now()) {
      return scheduler_.at(open, [this] { deliver(); });
    }
    // Sometimes a pipeline arrives in pieces, so that anything can happen between its commands.
    const size_t arrived = scheduler_.one_in(4) ? 1 : queue_.size();
    for (size_t i = 0; i < arrived; ++i) std::exchange(queue_[i], nullptr)();
    queue_.erase(queue_.begin(), queue_.begin() + static_cast<ptrdiff_t>(arrived));
    if (!queue_.empty()) scheduler_.after(scheduler_.latency(), [this] { deliver(); });
  }

  Scheduler& scheduler_;
  std::function<Instant()> opens_at_;
  std::vector<Action> queue_;
};

}  // namespace quorate::shard_simulation
