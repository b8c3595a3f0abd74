// The story of a drill, in sentences: what the proxies did, and what each pool's clients saw.
// A sentence appears only if there is evidence for it.
#pragma once

#include <vector>

#include "proxy/drill/report/evidence.h"

namespace quorate::drill {

/// Returns, for each fault, who noticed it, how the rings changed and how the backends came back.
std::vector<ReportLine> tell_faults(const Record& record, const Testimony& testimony);
/// Returns who has testified and who has not.
ReportLine tell_witnesses(const Record& record, const Testimony& testimony);
/// Returns the pools outside the plan whose real clients have suffered, as by a rule by prefix.
std::vector<ReportLine> tell_other_pools(const Record& record, const Testimony& testimony);
/// `has_testimony` is false if no proxy has said anything about real clients.
std::vector<ReportLine> tell_pool(const Record& record, const PoolEvidence& evidence,
                                  bool has_testimony);

}  // namespace quorate::drill
