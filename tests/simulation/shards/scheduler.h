// Scheduler: the virtual time of one world, with its randomness, its counts and its verdict.
// Pipe: one direction of a connection.
#pragma once

#include <array>
#include <chrono>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "consensus/base/random.h"
#include "consensus/base/time.h"
#include "tests/simulation/kit/event_queue.h"

namespace quorate::shard_simulation {

using base::Duration;
using base::Instant;
using namespace std::chrono_literals;
using Action = kit::EventQueue::Action;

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
  kResent,
  kSettledReplies,
  kNumberedWrites,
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
                                                                         "adoptions",
                                                                         "resent",
                                                                         "settled_replies",
                                                                         "numbered_writes"};

class Scheduler : public kit::EventQueue {
 public:
  Scheduler(uint64_t seed, bool verbose) : EventQueue(Instant(1h), verbose), random_(seed) {}
  /// For the search (search.h): nothing rare happens, and each delay is always the same.
  static constexpr struct FixedDraws {
  } kFixedDraws{};
  Scheduler(FixedDraws /*tag*/, bool verbose) : Scheduler(0, verbose) { is_fixed_ = true; }
  bool is_fixed() const { return is_fixed_; }

  uint64_t draw() { return random_.next(); }
  size_t below(size_t bound) { return random_.next() % bound; }
  bool one_in(size_t bound) { return !is_fixed_ && below(bound) == 0; }
  Duration between(Duration low, Duration high) {
    if (is_fixed_) return low + (high - low) / 4;
    return low + Duration(below(static_cast<size_t>((high - low).count()) + 1));
  }
  Duration latency() { return one_in(50) ? between(1ms, 15ms) : between(50us, 800us); }

  void count(Count what) { ++counts_[what]; }
  /// Keeps the first violation, and stops the events.
  void violate(std::string what) {
    say("VIOLATION %s", what.c_str());
    if (violation_.empty()) violation_ = std::move(what);
    stop();
  }

  const std::array<uint64_t, kCountsEnd>& counts() const { return counts_; }
  const std::string& violation() const { return violation_; }

 private:
  base::Random random_;
  bool is_fixed_ = false;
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
    const size_t arrived = scheduler_.is_fixed() || scheduler_.one_in(4) ? 1 : queue_.size();
    for (size_t i = 0; i < arrived; ++i) std::exchange(queue_[i], nullptr)();
    queue_.erase(queue_.begin(), queue_.begin() + static_cast<ptrdiff_t>(arrived));
    if (!queue_.empty()) scheduler_.after(scheduler_.latency(), [this] { deliver(); });
  }

  Scheduler& scheduler_;
  std::function<Instant()> opens_at_;
  std::vector<Action> queue_;
};

}  // namespace quorate::shard_simulation
