// The incidents about slow pools. They rest on the very numbers that the status shows, so it never
// says "All is well" above a p99 of a second. Pure.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "consensus/base/error.h"
#include "proxy/control/fleet/fleet_stats.h"
#include "proxy/control/incidents/assessments.h"
#include "proxy/control/incidents/situation.h"

namespace quorate::control {

namespace {

// These texts have no number, because each change of them goes to all other proxies.
constexpr const char* kAnswersSlowly = "answers slowly";
constexpr const char* kSlowP99Text = "p99 is a second or more";

std::string p99_line(const std::string& subject, uint64_t p99_us) {
  return fmt::format("{}  p99 {:.1f} s", subject, static_cast<double>(p99_us) / 1e6);
}

}  // namespace

void assess_slow_pools(const Situation& situation, std::vector<Finding>& findings) {
  for (const SlowPool& slow : situation.slow_pools) {
    if (situation.plan.pool_named(slow.pool) == nullptr) continue;
    Incident incident{.kind = IncidentKind::kSlow,
                      .pool = slow.pool,
                      .what = "has a slow server",
                      .why = fmt::format("its {}", kSlowP99Text),
                      .advice = "find the slow proxy, backend or command",
                      .command = "quorate top" + situation.pool_options(slow.pool)};
    if (slow.p99_us >= kSlowP99Us) {
      incident.what = kAnswersSlowly;
      incident.details.push_back(p99_line("this proxy", slow.p99_us));
    }
    if (slow.backend_p99_us >= kSlowP99Us) {
      incident.backend = slow.backend;
      incident.why = fmt::format("the {} at {}", kSlowP99Text, slow.backend);
      incident.details.push_back(p99_line(slow.backend, slow.backend_p99_us));
    }
    const FaultTargets& injected = situation.injected;
    if (injected.backends.contains(incident.backend) || injected.partly.contains(incident.backend))
      incident.drill = injected.drill;
    const bool is_covered = std::ranges::any_of(findings, [&slow](const Finding& one) {
      return one.incident.pool == slow.pool && !one.is_covered &&
             (one.incident.severity == Severity::kDown ||
              one.incident.kind == IncidentKind::kSilent);
    });
    findings.push_back({std::move(incident), Certainty::kPassing, is_covered});
  }
}

void assess_slow_proxy(const Situation& situation, std::vector<Finding>& findings) {
  if (!situation.slow_proxy) return;
  const SlowProxy& slow = *situation.slow_proxy;
  if (std::ranges::binary_search(situation.cluster.connectivity.overloaded_observers(), slow.name))
    return;
  const std::string what = fmt::format("reports that {} {}", slow.pool, kAnswersSlowly);
  for (Finding& finding : findings) {
    Incident& told = finding.incident;
    if (finding.is_covered || (told.pool != slow.pool && told.member != slow.name)) continue;
    // The link state has one incident of a proxy, and no words of a restricted one.
    if (told.kind == IncidentKind::kProxyImpaired &&
        !base::tells_of(told.what, base::ErrorKind::kSlow))
      told.details.push_back(slow.name + " " + what);
    return;
  }
  findings.push_back({{.kind = IncidentKind::kProxyImpaired,
                       .member = slow.name,
                       .what = what,
                       .why = fmt::format("a {}", kSlowP99Text),
                       .advice = "find the slow backend or command",
                       .command = "quorate top" + situation.admin_option},
                      Certainty::kPassing});
}

}  // namespace quorate::control
