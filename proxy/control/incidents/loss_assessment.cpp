// Finds the losses that no operator has acknowledged. They come from the map, so every proxy
// reports them. Called by assess(). Pure.
#include <fmt/format.h>

#include <utility>

#include "proxy/control/incidents/assessments.h"
#include "proxy/control/loss_report.h"

namespace quorate::control {

std::optional<Finding> assess_losses(const Situation& situation, const cluster::Pool& pool) {
  constexpr size_t kMaxLines = 8;
  const uint64_t newest = newest_unacknowledged_loss(situation.map, pool);
  if (newest == 0) return std::nullopt;
  std::vector<std::string> lines = unacknowledged_loss_lines(pool, newest);
  Incident incident{.kind = IncidentKind::kLoss, .pool = pool.spec.name, .why = lines.front()};
  if (lines.size() > kMaxLines) {
    const size_t others = lines.size() - kMaxLines;
    lines.resize(kMaxLines);
    lines.push_back(fmt::format("and {} more", others));
  }
  incident.details.assign(lines.begin() + 1, lines.end());
  // The leader may still prove that nothing is lost.
  if (count_unacknowledged_losses(situation.map, pool) == 0) {
    incident.what = "may have lost writes";
    incident.advice = "wait until the cluster's leader has found out what is missing";
    return Finding{std::move(incident), Certainty::kPassing};
  }
  incident.what = "has an unacknowledged loss";
  incident.advice = "restore what is missing, or tell the owners of the data; then";
  incident.command =
      fmt::format("quorate pool acknowledge {}{}", newest, situation.pool_options(pool.spec.name));
  return Finding{std::move(incident), Certainty::kAgreed};
}

}  // namespace quorate::control
