#include "proxy/cli/drill/drill_targets.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "proxy/config/parser/nearest.h"
#include "proxy/control/faults/active_faults.h"
#include "proxy/control/faults/fault.h"

namespace quorate::cli {

namespace {

using KnownNames = std::set<std::string_view>;

/// Returns nullopt if `name` is known.
std::optional<std::string> unknown_name(std::string_view what, const std::string& name,
                                        KnownNames known) {
  constexpr size_t kMaxListed = 8;
  known.erase("");
  if (known.contains(name)) return std::nullopt;
  std::vector<std::string_view> names(known.begin(), known.end());
  const std::string text = fmt::format(R"(there is no {} "{}")", what, name);
  if (names.empty()) return fmt::format("{}; the configuration names no {}", text, what);
  const std::string_view near = config::nearest(name, names);
  if (!near.empty()) return fmt::format(R"({}; did you mean "{}"?)", text, near);
  const bool has_more = names.size() > kMaxListed;
  names.resize(std::min(names.size(), kMaxListed));
  return fmt::format("{}; known: {}{}", text, fmt::join(names, ", "), has_more ? " …" : "");
}

std::optional<std::string> resolve_backends(std::vector<std::string>& names,
                                            const drill::FleetSnapshot& fleet) {
  std::vector<std::string> addresses;
  for (const std::string& name : names) {
    KnownNames known;
    KnownNames meant;
    for (const drill::FleetPool& pool : fleet.pools) {
      for (const drill::FleetBackend& backend : pool.backends) {
        known.insert({backend.address, backend.name});
        if (backend.name == name || backend.address == name) meant.insert(backend.address);
      }
    }
    if (meant.empty() || name.empty()) return unknown_name("backend", name, std::move(known));
    // An address wins: a server that has replaced another one may keep that one's as its name.
    if (meant.size() > 1 && !meant.contains(name)) {
      return fmt::format(R"("{}" is the name of {}; use an address)", name,
                         fmt::join(meant, " and "));
    }
    const std::string address(meant.contains(name) ? name : *meant.begin());
    if (std::ranges::find(addresses, address) == addresses.end()) addresses.push_back(address);
  }
  names = std::move(addresses);
  return std::nullopt;
}

/// Returns why the backends of the fault cannot have it, or nullopt.
std::optional<std::string> refusal_of_backends(const control::Fault& fault,
                                               const drill::FleetSnapshot& fleet) {
  bool hits_any = false;
  std::optional<std::string> for_share;
  for (const drill::FleetPool& pool : fleet.pools) {
    const bool is_hit = std::ranges::any_of(pool.backends, [&](const drill::FleetBackend& one) {
      return control::hits_backend(fault, one.address, one.zone);
    });
    if (!is_hit) continue;
    hits_any = true;
    if (pool.is_quorum() && !for_share) {
      for_share = control::refusal_for_share(fault, pool.name, cluster::Consistency::kQuorum);
    } else if (!pool.is_quorum() && fault.changes_answers()) {
      return fmt::format(
          R"({} needs consistency "byzantine" or "quorum", and pool {} has "{}": such a pool )"
          "passes on whatever one server answers",
          to_string(fault.kind), pool.name, pool.consistency);
    }
  }
  if (for_share) return for_share;
  if (hits_any || fault.kind == control::FaultKind::kDead ||
      fault.kind == control::FaultKind::kFrozen) {
    return std::nullopt;
  }
  return fmt::format("zone {} has no backend, and only backends can be slow or flaky", fault.zone);
}

}  // namespace

std::optional<std::string> resolve_targets(drill::Step& step, const drill::FleetSnapshot& fleet) {
  control::Fault& fault = step.fault;
  if (fleet.proxies.empty() &&
      (step.hits_leader || !fault.proxies.empty() || !fault.side_a.empty())) {
    return "this proxy has no [cluster], so only its backends and their zones can be drilled";
  }
  if (step.hits_leader && std::ranges::none_of(fleet.proxies, &drill::FleetProxy::is_leader)) {
    return "the cluster has no leader now";
  }
  KnownNames proxies;
  KnownNames zones;
  for (const drill::FleetProxy& proxy : fleet.proxies) {
    proxies.insert(proxy.name);
    zones.insert(proxy.zone);
  }
  for (const auto* names : {&fault.proxies, &fault.side_a, &fault.side_b}) {
    for (const std::string& name : *names) {
      if (!proxies.contains(name)) return unknown_name("proxy", name, proxies);
    }
  }
  for (const drill::FleetPool& pool : fleet.pools) {
    for (const drill::FleetBackend& backend : pool.backends) zones.insert(backend.zone);
  }
  auto unknown = fault.zone.empty() ? resolve_backends(fault.backends, fleet)
                                    : unknown_name("zone", fault.zone, std::move(zones));
  return unknown ? unknown : refusal_of_backends(fault, fleet);
}

std::optional<std::string> resolve_targets(drill::Scenario& scenario,
                                           const drill::FleetSnapshot& fleet) {
  for (size_t index = 0; index < scenario.steps.size(); ++index) {
    const auto problem = resolve_targets(scenario.steps[index], fleet);
    if (!problem) continue;
    return scenario.steps.size() > 1 ? fmt::format("step {}: {}", index + 1, *problem) : *problem;
  }
  KnownNames pools;
  for (const drill::FleetPool& pool : fleet.pools) pools.insert(pool.name);
  for (const auto& [pool, hypothesis] : scenario.pool_hypotheses) {
    if (const auto unknown = unknown_name("pool", pool, pools)) return "hypothesis: " + *unknown;
  }
  return std::nullopt;
}

}  // namespace quorate::cli
