// The figures of a report as JSON, for plots and for scripts.
#pragma once

#include <cstddef>

#include "proxy/drill/report/evidence.h"
#include "proxy/drill/witness/loose_json.h"

namespace quorate::drill {

/// How much a report lists. A report that is too large is made again with less.
struct Detail {
  size_t points = 0;  ///< of each series; with 0 there is no series
  size_t items = 0;   ///< of each list of writes, keys, clients and targets
};

/// These two return null if there is nothing to say.
loose::Json clients_json(const PoolEvidence& evidence, const Detail& detail);
loose::Json canaries_json(const PoolRecord& pool, const Detail& detail);

loose::Json losses_json(const PoolEvidence& evidence, const Detail& detail);
loose::Json windows_json(const Record& record, const Detail& detail);
loose::Json events_json(const Testimony& testimony);

}  // namespace quorate::drill
