// The incident `deletes_kept`: servers have missed deletes, and have not got them yet. Pure.
#include <fmt/format.h>

#include <string>
#include <utility>

#include "backends/link/error_replies.h"
#include "consensus/base/format.h"
#include "proxy/control/incidents/assessments.h"

namespace quorate::control {

std::optional<Finding> assess_kept_deletes(const Situation& situation,
                                           const relay::PoolPlan& pool) {
  constexpr size_t kFurtherServers = 4;
  constexpr size_t kShownErrorBytes = 200;
  Incident incident{
      .kind = IncidentKind::kDeletesKept,
      .pool = pool.name,
      .what = "keeps deletes that a server has missed",
      .advice =
          "let the server answer and accept writes; until then, do not stop or upgrade this "
          "proxy, because it would forget the deletes"};
  for (const relay::KeptDeletes::Summary& kept : situation.kept_deletes) {
    if (kept.pool != pool.id) continue;
    std::string line =
        fmt::format("{} has missed {}", kept.server, base::counted(kept.keys, "delete"));
    if (kept.needs_purge) {
      line = fmt::format("{} has missed too many, so {}", kept.server,
                         pool.has_leases() ? "all its keys under lease_prefixes will be deleted"
                                           : "it will get flush_all");
    }
    if (!kept.error.empty()) {
      line += fmt::format("; the last attempt failed with {}", link::public_part_of(kept.error));
      if (incident.client_data.empty())
        incident.client_data = base::printable(kept.error, kShownErrorBytes);
    }
    if (incident.why.empty()) {
      incident.why = std::move(line);
      incident.backend = kept.server;
    } else if (incident.details.size() < kFurtherServers) {
      incident.details.push_back(std::move(line));
      incident.backend.clear();
    }
  }
  if (incident.why.empty()) return std::nullopt;
  return Finding{std::move(incident)};
}

}  // namespace quorate::control
