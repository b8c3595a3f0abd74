#include "proxy/drill/canary/canary_stats.h"

#include <algorithm>
#include <utility>

namespace quorate::canary {

namespace {

constexpr size_t kMaxIntervals = 600;
constexpr size_t kMaxErrorKinds = 32;

uint32_t to_two_digits(base::Duration latency) {
  const int64_t us = std::clamp<int64_t>(latency / std::chrono::microseconds(1), 0, INT32_MAX);
  int64_t unit = 1;
  while (us / unit >= 100) unit *= 10;
  return static_cast<uint32_t>((us + unit / 2) / unit * unit);
}

uint32_t percentile(const std::map<uint32_t, uint32_t>& latencies, uint64_t count, int percent) {
  uint64_t seen = 0;
  for (const auto& [us, commands] : latencies) {
    seen += commands;
    if (seen * 100 >= count * static_cast<uint64_t>(percent)) return us;
  }
  return 0;
}

}  // namespace

CanaryStats::Interval& CanaryStats::interval_at(base::Instant now) {
  const auto index = [&] { return static_cast<size_t>((now - start_) / step_); };
  while (index() >= kMaxIntervals) {
    std::vector<Interval> longer((intervals_.size() + 1) / 2);
    for (size_t i = 0; i < intervals_.size(); ++i) {
      Interval& sum = longer[i / 2];
      sum.errors += intervals_[i].errors;
      sum.unknown += intervals_[i].unknown;
      for (const auto& [us, commands] : intervals_[i].latencies) sum.latencies[us] += commands;
    }
    intervals_ = std::move(longer);
    step_ *= 2;
  }
  if (index() >= intervals_.size()) intervals_.resize(index() + 1);
  return intervals_[index()];
}

void CanaryStats::on_reply(const Operation& operation, const Reply& reply, base::Instant now) {
  Interval& interval = interval_at(now);
  ++interval.latencies[to_two_digits(now - operation.began)];
  if (reply.known == EventOutcome::kSucceeded) {
    if (operation.action == Action::kWrite) ++acknowledged_;
  } else if (reply.known == EventOutcome::kUnknown) {
    ++interval.unknown;
  } else {
    ++interval.errors;
    const bool has_room =
        errors_by_kind_.size() < kMaxErrorKinds || errors_by_kind_.contains(reply.error);
    ++errors_by_kind_[has_room ? reply.error : "other"];
  }
}

void CanaryStats::on_pause(base::Instant began, base::Instant ended) {
  if (ended - began <= longest_pause_) return;
  longest_pause_ = ended - began;
  longest_pause_began_ = began;
}

int64_t CanaryStats::wall_ms(base::Instant when) const {
  return start_ms_ + (when - start_) / std::chrono::milliseconds(1);
}

void CanaryStats::add_to(drill::CanaryResults& results) const {
  results.acknowledged = acknowledged_;
  results.errors_by_kind = errors_by_kind_;
  results.longest_pause = longest_pause_;
  if (longest_pause_.count() != 0) results.longest_pause_began_ms = wall_ms(longest_pause_began_);
  base::Instant begin = start_;
  for (const Interval& interval : intervals_) {
    uint32_t count = 0;
    for (const auto& [us, commands] : interval.latencies) count += commands;
    results.samples.push_back({wall_ms(begin), count, interval.errors, interval.unknown,
                               percentile(interval.latencies, count, 50),
                               percentile(interval.latencies, count, 99)});
    results.commands += count;
    results.errors += interval.errors;
    results.unknown += interval.unknown;
    begin += step_;
  }
}

}  // namespace quorate::canary
