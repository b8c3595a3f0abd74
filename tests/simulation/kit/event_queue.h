// EventQueue: the virtual time of one simulated world. Each simulation derives its world from it.
//
// One seed decides everything. No simulated code may depend on an address, on the order of an
// unordered container, on a real clock, or on std::*_distribution. So a seed gives the same trace
// on every run and with every compiler.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "consensus/base/time.h"
#include "tests/simulation/kit/cases.h"
#include "tests/simulation/kit/digest.h"

namespace quorate::kit {

/// A broken invariant, described in a sentence. A check throws it to end the run.
struct Violation {
  std::string what;
};

class EventQueue {
 public:
  using Action = std::function<void()>;

  /// A run of more than `max_events` events ends with a Violation.
  EventQueue(base::Instant start, bool is_verbose, uint64_t max_events = UINT64_MAX)
      : start_(start), now_(start), max_events_(max_events), is_verbose_(is_verbose) {}

  base::Instant now() const { return now_; }
  /// Events with equal times run in the order of the calls. A time in the past means now.
  void at(base::Instant when, Action action) {
    if (free_.empty()) {
      free_.push_back(actions_.size());
      actions_.emplace_back();
    }
    actions_[free_.back()] = std::move(action);
    heap_.push_back({std::max(when, now_), ++events_scheduled_, free_.back()});
    free_.pop_back();
    std::push_heap(heap_.begin(), heap_.end(), IsLater{});
  }
  void after(base::Duration delay, Action action) { at(now_ + delay, std::move(action)); }

  /// Returns false if no event is due up to and including `end`. Otherwise runs the first one.
  bool run_next(base::Instant end) {
    if (is_stopped_ || heap_.empty() || heap_.front().when > end) return false;
    // The event leaves the heap first, because it may schedule more events.
    std::pop_heap(heap_.begin(), heap_.end(), IsLater{});
    now_ = heap_.back().when;
    const Action action = std::exchange(actions_[heap_.back().action], nullptr);
    free_.push_back(heap_.back().action);
    heap_.pop_back();
    time_trace_ = fnv_step(time_trace_, static_cast<uint64_t>(now_.time_since_epoch().count()));
    if (++events_run_ > max_events_) throw Violation{"too much happens: messages beget messages"};
    action();
    return true;
  }
  /// Runs the events up to and including `end`, and then sets the time to `end`.
  void run_until(base::Instant end) {
    while (run_next(end)) {
    }
    now_ = end;
  }
  void run_for(base::Duration span) { run_until(now_ + span); }
  /// No event runs after this call. The time still passes, so that a caller's wait ends.
  void stop() { is_stopped_ = true; }

  /// Returns a hash of the times of all events that have run.
  uint64_t time_trace() const { return time_trace_; }
  uint64_t events_scheduled() const { return events_scheduled_; }
  uint64_t events_run() const { return events_run_; }

  /// Notes that the world has reached a rare case. The trace does not change.
  void reach(std::string_view name) {
    if (cases_.insert(name).second) say("CASE " + std::string(name));
  }
  const Cases& cases() const { return cases_; }

  bool is_verbose() const { return is_verbose_; }
  /// Prints a line for --verbose, behind the time since the start.
  void say(std::string_view line) const { say("%.*s", static_cast<int>(line.size()), line.data()); }
  void say(const char* format, auto first, auto... others) const {
    if (!is_verbose_) return;
    std::printf("%10.3f ms  ", std::chrono::duration<double, std::milli>(now_ - start_).count());
    std::printf(format, first, others...);
    std::putchar('\n');
  }

 private:
  struct HeapEntry {
    base::Instant when;
    uint64_t number;
    size_t action;  // a place in actions_, which keeps the entries cheap to move
  };
  struct IsLater {
    bool operator()(const HeapEntry& a, const HeapEntry& b) const {
      return a.when != b.when ? a.when > b.when : a.number > b.number;
    }
  };

  base::Instant start_;
  base::Instant now_;
  std::vector<HeapEntry> heap_;
  std::vector<Action> actions_;
  std::vector<size_t> free_;  // places in actions_
  uint64_t max_events_;
  uint64_t events_scheduled_ = 0;
  uint64_t events_run_ = 0;
  uint64_t time_trace_ = 0;
  Cases cases_;
  bool is_verbose_;
  bool is_stopped_ = false;
};

}  // namespace quorate::kit
