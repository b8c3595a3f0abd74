// StatsReporter: decides what an observer reports to its voter. Pure.
//
// The pools go each second. The details grow with the number of backends, so all observers of a
// voter share kDetailBytesPerSecond for them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "proxy/control/fleet/stats_messages.h"

namespace quorate::control {

class StatsReporter {
 public:
  static constexpr size_t kDetailBytesPerSecond = size_t{256} << 10;

  /// Called each second in which `link` leads to a voter. Returns nullopt while the report on an
  /// earlier link may still count, so that this proxy is not counted twice.
  std::optional<StatsReport> report(uint64_t link, const ProxyStats& proxy, const Traffic& traffic,
                                    base::Instant now);
  void on_count(ObserverCount observers) { observers_ = observers.count; }

 private:
  uint64_t link_ = 0;
  base::Instant reported_{};
  size_t observers_ = 1;
  size_t detail_bytes_ = 0;  ///< of the last details
  size_t seconds_since_details_ = 0;
};

}  // namespace quorate::control
