// The lines of a drill's report: what the proxies did, and what each pool's clients saw. A sentence
// appears only if there is evidence for it.
#pragma once

#include <vector>

#include "proxy/drill/report/measurements.h"

namespace quorate::drill {

/// Returns, for each fault, who detected it, how the rings changed and how the backends came back.
std::vector<ReportLine> describe_faults(const DrillRecord& record,
                                        const Observations& observations);
/// Returns which proxies have sent their observations, and which have not.
ReportLine describe_reporters(const DrillRecord& record, const Observations& observations);
/// Returns the pools outside the plan whose real clients have suffered, such as through a prefix
/// rule.
std::vector<ReportLine> describe_other_pools(const DrillRecord& record,
                                             const Observations& observations);
/// `has_observations` is false if no proxy has said anything about real clients.
std::vector<ReportLine> describe_pool(const DrillRecord& record, const PoolMeasurements& measured,
                                      bool has_observations);

}  // namespace quorate::drill
