#include "proxy/drill/canary/tally.h"

#include <algorithm>
#include <utility>

namespace quorate::canary {

namespace {

constexpr size_t kMostIntervals = 600;
constexpr size_t kMostErrorKinds = 32;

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

Tally::Interval& Tally::interval_at(base::Instant now) {
  const auto index = [&] { return static_cast<size_t>((now - start_) / step_); };
  while (index() >= kMostIntervals) {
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

void Tally::on_reply(const Order& order, const Reply& reply, base::Instant now) {
  Interval& interval = interval_at(now);
  ++interval.latencies[to_two_digits(now - order.began)];
  if (reply.known == Known::kSucceeded) {
    if (order.action == Action::kWrite) ++acknowledged_;
  } else if (reply.known == Known::kUnknown) {
    ++interval.unknown;
  } else {
    ++interval.errors;
    const bool has_room =
        errors_by_kind_.size() < kMostErrorKinds || errors_by_kind_.contains(reply.error);
    ++errors_by_kind_[has_room ? reply.error : "other"];
  }
}

void Tally::on_pause(base::Instant began, base::Instant ended) {
  if (ended - began <= longest_pause_) return;
  longest_pause_ = ended - began;
  longest_pause_began_ = began;
}

int64_t Tally::wall_ms(base::Instant when) const {
  return start_ms_ + (when - start_) / std::chrono::milliseconds(1);
}

void Tally::add_to(drill::Findings& findings) const {
  findings.acknowledged = acknowledged_;
  findings.errors_by_kind = errors_by_kind_;
  findings.longest_pause = longest_pause_;
  if (longest_pause_.count() != 0) findings.longest_pause_began_ms = wall_ms(longest_pause_began_);
  base::Instant begin = start_;
  for (const Interval& interval : intervals_) {
    uint32_t count = 0;
    for (const auto& [us, commands] : interval.latencies) count += commands;
    findings.samples.push_back({wall_ms(begin), count, interval.errors, interval.unknown,
                                percentile(interval.latencies, count, 50),
                                percentile(interval.latencies, count, 99)});
    findings.commands += count;
    findings.errors += interval.errors;
    findings.unknown += interval.unknown;
    begin += step_;
  }
}

}  // namespace quorate::canary
