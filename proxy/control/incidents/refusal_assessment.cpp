// The incident of commands that the proxies keep refusing. Pure; assess() calls it.
#include <fmt/format.h>

#include <algorithm>

#include "proxy/control/incidents/assessments.h"
#include "proxy/control/phrases.h"
#include "proxy/control/workload/refusal_history.h"

namespace quorate::control {

std::optional<Finding> assess_refusals(const Situation& situation, const std::string& pool) {
  const auto found = situation.repeated_refusals.find(pool);
  if (found == situation.repeated_refusals.end()) return std::nullopt;
  const CommandUse& worst = found->second.front();
  Finding finding{
      {.kind = IncidentKind::kRefusals,
       .pool = pool,
       .what = "refuses commands that one plain server would run",
       .advice = fmt::format(
           "{}. If the application can do without, add \"{} {}\" to accept_refusals. For settings "
           "that work",
           remedy_for(*worst.refusal), link::name_of(*worst.refusal), command_text(worst.command)),
       .command = "quorate advise" + situation.pool_options(pool),
       .hits_all_proxies = true},
      Certainty::kAgreed};
  const auto add_once = [](std::vector<std::string>& list, std::string text) {
    if (!std::ranges::contains(list, text)) list.push_back(std::move(text));
  };
  std::vector<std::string> kinds;
  std::vector<std::string> keys;
  for (const CommandUse& one : found->second) {
    const std::string_view reason = link::name_of(*one.refusal);
    add_once(kinds, fmt::format("{} ({})", command_text(one.command), reason));
    if (one.has_keys()) add_once(keys, use_text(one));
    if (one.refusal != worst.refusal)
      add_once(finding.incident.details, fmt::format("{}: {}", reason, remedy_for(*one.refusal)));
    finding.last_sign_ms = std::max(finding.last_sign_ms, one.last_ms);
  }
  finding.incident.why = listed(kinds);
  if (!keys.empty()) finding.incident.client_data = listed(keys);
  return finding;
}

}  // namespace quorate::control
