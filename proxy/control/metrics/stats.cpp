#include "proxy/control/metrics/stats.h"

#include <cmath>

namespace quorate::control {

bool is_clients_fault(link::ErrorCode code) {
  using Code = link::ErrorCode;
  return code == Code::kWrongtype || code == Code::kNoscript || code == Code::kExecabort ||
         code == Code::kErr || code == Code::kClientError || code == Code::kTooLarge ||
         code == Code::kOther;
}

bool is_servers_fault(link::ErrorCode code) {
  return !is_clients_fault(code) && code != link::ErrorCode::kMoved &&
         code != link::ErrorCode::kAsk;
}

void add_each(std::span<uint64_t> sum, std::span<const uint64_t> more) {
  for (size_t i = 0; i < sum.size(); ++i) sum[i] += more[i];
}

double rounded_rate(double rate) { return std::round(rate * 100) / 100; }

admin::StatsReply reply_of(const Stats& stats) {
  return {.rate = rounded_rate(stats.rate),
          .error_rate = rounded_rate(stats.error_rate),
          .client_error_rate = rounded_rate(stats.client_error_rate),
          .p50_us = stats.p50_us,
          .p99_us = stats.p99_us};
}

}  // namespace quorate::control
