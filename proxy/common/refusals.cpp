#include "proxy/common/refusals.h"

#include "proxy/common/clock.h"
#include "proxy/common/log.h"

namespace quorate::common {

Refusals::Refusals(std::string_view event, std::initializer_list<std::string_view> reasons)
    : event_(event) {
  for (const std::string_view reason : reasons) tallies_[reason] = {};
}

void Refusals::add(std::string_view reason, std::string_view from, std::string_view why) {
  constexpr uint64_t kLinesPerSecond = 5;
  constexpr size_t kLongestWhy = 512;
  Tally& tally = tallies_.at(reason);
  ++tally.total;
  if (const base::Instant now = monotonic_now(); now >= tally.second_ends) {
    tally.second_ends = now + std::chrono::seconds(1);
    tally.in_this_second = 0;
  }
  if (++tally.in_this_second > kLinesPerSecond) return;
  log_warn(event_, {{"from", from},
                    {"reason", reason},
                    {"why", why.substr(0, kLongestWhy)},
                    {"total", tally.total}});
}

std::map<std::string_view, uint64_t> Refusals::counts() const {
  std::map<std::string_view, uint64_t> all;
  for (const auto& [reason, tally] : tallies_) all[reason] = tally.total;
  return all;
}

}  // namespace quorate::common
