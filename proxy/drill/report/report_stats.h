// The stats of a report, for plots and for scripts.
#pragma once

#include <cstddef>
#include <optional>
#include <vector>

#include "proxy/drill/report/measurements.h"
#include "proxy/drill/report/report_json.h"

namespace quorate::drill {

/// How much a report lists. A report that is too large is made again with less.
struct Detail {
  size_t points = 0;  ///< of each series; with 0 there is no series
  size_t items = 0;   ///< of each list of writes, keys, clients and targets
};

/// These two return nullopt if there is nothing to say.
std::optional<ReportedClients> reported_clients(const PoolMeasurements& measured,
                                                const Detail& detail);
std::optional<ReportedCanaries> reported_canaries(const PoolRecord& pool, const Detail& detail);

std::vector<ReportedLoss> reported_losses(const PoolMeasurements& measured, const Detail& detail);
std::vector<FaultWindow> reported_windows(const DrillRecord& record, const Detail& detail);
std::vector<ReportedEvent> reported_events(const Observations& observations);

}  // namespace quorate::drill
