// Finds the losses that no operator has acknowledged. They come from the map, so every proxy
// reports them. Called by assess(). Pure.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "proxy/control/incidents/assessments.h"
#include "proxy/control/loss_report.h"

namespace quorate::control {
namespace {

/// Returns the newest loss whose acknowledgement covers only losses with findings, or 0.
uint64_t newest_examined_loss(const cluster::Losses& losses) {
  const uint64_t dropped = losses.dropped > losses.acknowledged ? losses.dropped : 0;
  uint64_t newest = 0;
  for (const cluster::Loss& loss : losses.records) {
    if (!losses.is_unacknowledged(loss)) continue;
    if (loss.findings.stage == cluster::LossStage::kNew)
      return dropped < loss.number ? std::max(newest, dropped) : newest;
    newest = loss.number;
  }
  return std::max(newest, dropped);
}

}  // namespace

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
  incident.advice = "wait until the cluster's leader has found out what is missing";
  // The leader may still prove that nothing is lost.
  if (count_unacknowledged_losses(situation.map, pool) == 0) {
    incident.what = "may have lost writes";
    return Finding{std::move(incident), Certainty::kPassing};
  }
  incident.what = "has an unacknowledged loss";
  if (const uint64_t examined = newest_examined_loss(pool.losses); examined != 0) {
    incident.advice = "restore what is missing, or tell the owners of the data; then";
    incident.command = fmt::format("quorate pool acknowledge {}{}", examined,
                                   situation.pool_options(pool.spec.name));
  }
  return Finding{std::move(incident), Certainty::kAgreed};
}

}  // namespace quorate::control
