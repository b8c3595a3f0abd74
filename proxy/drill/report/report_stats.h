// The stats of a report as JSON, for plots and for scripts.
#pragma once

#include <cstddef>

#include "proxy/common/loose_json.h"
#include "proxy/drill/report/measurements.h"

namespace quorate::drill {

/// How much a report lists. A report that is too large is made again with less.
struct Detail {
  size_t points = 0;  ///< of each series; with 0 there is no series
  size_t items = 0;   ///< of each list of writes, keys, clients and targets
};

/// These two return null if there is nothing to say.
common::loose::Json clients_json(const PoolMeasurements& measured, const Detail& detail);
common::loose::Json canaries_json(const PoolRecord& pool, const Detail& detail);

common::loose::Json losses_json(const PoolMeasurements& measured, const Detail& detail);
common::loose::Json windows_json(const DrillRecord& record, const Detail& detail);
common::loose::Json events_json(const Observations& observations);

}  // namespace quorate::drill
