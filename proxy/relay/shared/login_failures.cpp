#include "proxy/relay/shared/login_failures.h"

#include <algorithm>
#include <utility>

namespace quorate::relay {

namespace {

constexpr base::Duration kMemoryOfBurst = std::chrono::seconds(1);
constexpr base::Duration kBetweenReports = std::chrono::seconds(10);

}  // namespace

void LoginFailures::add(uint64_t source, bool is_guess, uint32_t rate, Report failure,
                        base::Instant now) {
  const std::lock_guard lock(mutex_);
  auto& forgotten_at = forgotten_at_[source % forgotten_at_.size()];
  if (is_guess && rate != 0)
    forgotten_at = std::max(forgotten_at.load(), now) + kMemoryOfBurst / rate;
  Report& report = pools_[failure.pool].report;
  failure.count += report.count;
  report = std::move(failure);
}

base::Instant LoginFailures::next_check(uint64_t source) const {
  return forgotten_at_[source % forgotten_at_.size()].load() - kMemoryOfBurst;
}

std::vector<LoginFailures::Report> LoginFailures::take_reports(base::Instant now) {
  const std::lock_guard lock(mutex_);
  std::vector<Report> reports;
  for (auto& [name, pool] : pools_) {
    if (pool.report.count == 0 || now < pool.due) continue;
    reports.push_back(std::exchange(pool.report, {.count = 0}));
    pool.due = now + kBetweenReports;
  }
  return reports;
}

}  // namespace quorate::relay
