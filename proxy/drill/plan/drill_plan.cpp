#include "proxy/drill/plan/drill_plan.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>

#include "consensus/base/format.h"
#include "proxy/control/faults/active_faults.h"
#include "proxy/drill/report/wording.h"

namespace quorate::drill {

namespace {

bool lists(const std::vector<std::string>& names, const std::string& name) {
  return std::ranges::find(names, name) != names.end();
}

size_t voters_without(const FleetSnapshot& fleet, const std::vector<std::string>& names) {
  return static_cast<size_t>(std::ranges::count_if(fleet.proxies, [&](const FleetProxy& proxy) {
    return proxy.votes && proxy.is_reachable && !lists(names, proxy.name);
  }));
}

bool has_leader(const FleetSnapshot& fleet, const std::vector<std::string>& names) {
  return std::ranges::any_of(fleet.proxies, [&](const FleetProxy& proxy) {
    return proxy.is_leader && lists(names, proxy.name);
  });
}

/// Returns the side that hears fewer voters, or else the side without the leader.
const std::vector<std::string>& weaker_side(const control::Fault& cut, const FleetSnapshot& fleet) {
  const auto strength = [&](const auto& own, const auto& other) {
    return std::pair(voters_without(fleet, other), has_leader(fleet, own));
  };
  return strength(cut.side_a, cut.side_b) >= strength(cut.side_b, cut.side_a) ? cut.side_b
                                                                              : cut.side_a;
}

void find_targets(StepPlan& plan, const FleetSnapshot& fleet) {
  control::Fault& fault = plan.step.fault;
  for (const FleetProxy& proxy : fleet.proxies) {
    if (plan.step.hits_leader && proxy.is_leader) fault.proxies = {proxy.name};
    if (control::hits_proxy(fault, {proxy.name, proxy.zone})) plan.proxies.push_back(proxy.name);
  }
  if (!fault.side_a.empty()) plan.proxies = weaker_side(fault, fleet);
  std::set<std::string> addresses;
  for (const FleetPool& pool : fleet.pools) {
    for (const FleetBackend& backend : pool.backends) {
      if (control::hits_backend(fault, backend.address, backend.zone))
        addresses.insert(backend.address);
    }
  }
  plan.backends.assign(addresses.begin(), addresses.end());
}

/// Returns words such as " (unreachable already: b)", or an empty string.
std::string silent_voters(const FleetSnapshot& fleet) {
  std::vector<std::string> names;
  for (const FleetProxy& proxy : fleet.proxies) {
    if (proxy.votes && !proxy.is_reachable) names.push_back(proxy.name);
  }
  return names.empty() ? "" : fmt::format(" (unreachable already: {})", fmt::join(names, ", "));
}

void plan_cluster(StepPlan& plan, const FleetSnapshot& fleet) {
  const control::Fault& fault = plan.step.fault;
  if (fault.side_a.empty()) {
    plan.notes.push_back(fmt::format(
        "proxy {}: {}its clients really lose their service", fmt::join(plan.proxies, ", "),
        fault.clients < 1 ? written_share(fault.clients) + " of " : ""));
  }
  if (fault.clients < 1) return;  // the proxies still hear each other
  const auto voters =
      static_cast<size_t>(std::ranges::count(fleet.proxies, true, &FleetProxy::votes));
  const size_t left = voters_without(fleet, plan.proxies);
  if (left <= voters / 2) {
    plan.refusals.push_back(
        fmt::format("cluster: only {} of {} voters would hear each other, and a majority is {}{}",
                    left, voters, voters / 2 + 1, silent_voters(fleet)));
    plan.notes.emplace_back("cluster: no majority, and so no leader, no ejection and no failover");
    return;
  }
  plan.notes.push_back(fmt::format(
      "cluster: {} of {} voters keep the majority{}{}", left, voters,
      has_leader(fleet, plan.proxies) ? ", and elect a new leader" : "", silent_voters(fleet)));
}

void note_routed_keys(PoolImpact& impact, const FleetSnapshot& fleet) {
  for (const FleetPool& other : fleet.pools) {
    for (const FleetPrefix& rule : other.prefixes) {
      if (rule.pool != impact.pool) continue;
      impact.notes.push_back(
          fmt::format("the clients of pool {} are hit too, with keys that begin with {}",
                      other.name, written_text(rule.prefix)));
    }
  }
}

void plan_pools(StepPlan& plan, const FleetSnapshot& fleet) {
  const bool canaries_move = std::ranges::any_of(
      fleet.reached, [&](const std::string& name) { return !lists(plan.proxies, name); });
  // Any proxy may be the leader when the step begins.
  const bool surely_move = canaries_move && (!plan.step.hits_leader || fleet.reached.size() > 1);
  const bool hits_proxies = !plan.proxies.empty();
  const bool loses_quorum = !plan.refusals.empty();
  if (hits_proxies && !canaries_move) {
    plan.notes.emplace_back(
        "canaries: they reach only the proxies that are hit; name another with a second --admin");
  } else if (hits_proxies &&
             std::ranges::find_first_of(plan.proxies, fleet.reached) == plan.proxies.end()) {
    plan.notes.push_back(fmt::format(
        "canaries: they are no clients of {}; name its admin port with a second --admin",
        plan.proxies.front()));
  }
  const std::set<std::string> addresses(plan.backends.begin(), plan.backends.end());
  for (const FleetPool& pool : fleet.pools) {
    const bool hits_servers = std::ranges::any_of(
        pool.backends, [&](const FleetBackend& one) { return addresses.contains(one.address); });
    if (!hits_servers && !hits_proxies) continue;
    PoolImpact impact = impact_of_proxies(pool, plan.step, surely_move && !loses_quorum);
    if (hits_servers) {
      const Hypothesis of_proxies = impact.hypothesis;
      impact = impact_of_servers(pool, plan.step, addresses);
      if (hits_proxies) impact.hypothesis = weaker_of(impact.hypothesis, of_proxies);
      note_routed_keys(impact, fleet);
    }
    if (!impact.refusal.empty()) plan.refusals.push_back(pool.name + ": " + impact.refusal);
    plan.pools.push_back(std::move(impact));
  }
}

void add_impact(std::vector<PoolRecord>& records, const PoolImpact& impact,
                const FleetSnapshot& fleet) {
  const auto known = std::ranges::find(records, impact.pool, &PoolRecord::name);
  if (known != records.end()) {
    known->hypothesis = weaker_of(known->hypothesis, impact.hypothesis);
    known->faulty_servers.insert(impact.faulty_servers.begin(), impact.faulty_servers.end());
    if (impact.keys_hit <= known->keys_hit) return;
    known->keys_hit = impact.keys_hit;
    known->expected = impact.expected;
    return;
  }
  const FleetPool& pool = *std::ranges::find(fleet.pools, impact.pool, &FleetPool::name);
  records.push_back(
      {.name = pool.name,
       .consistency = pool.consistency,
       .on_eject = pool.on_eject,
       .is_discovered = !pool.discovery.empty(),
       .has_async_keys = std::ranges::contains(pool.prefixes, "async", &FleetPrefix::consistency),
       .keys_hit = impact.keys_hit,
       .expected = impact.expected,
       .hypothesis = impact.hypothesis,
       .faulty_servers = {impact.faulty_servers.begin(), impact.faulty_servers.end()}});
}

void apply_overrides(DrillPlan& plan, const Scenario& scenario) {
  for (PoolRecord& pool : plan.pools) {
    pool.hypothesis = overridden(pool.hypothesis, scenario.hypothesis);
    const auto own = scenario.pool_hypotheses.find(pool.name);
    if (own != scenario.pool_hypotheses.end()) {
      pool.hypothesis = overridden(pool.hypothesis, own->second);
    }
    plan.recovery =
        std::max(plan.recovery, pool.hypothesis.healthy_within.value_or(kDefaultHealthyWithin));
  }
  plan.recovery = scenario.recovery.value_or(plan.recovery);
}

/// The numbers are written as in the report.
std::string hypothesis_line(const PoolRecord& pool) {
  const Hypothesis& limits = pool.hypothesis;
  const auto time = [](base::Duration limit) {
    return wording::time_us(static_cast<uint64_t>(limit / std::chrono::microseconds(1)));
  };
  std::vector<std::string> parts;
  if (!pool.faulty_servers.empty()) parts = {"no wrong reply", "the faulty server is named"};
  if (limits.lost_writes) {
    parts.push_back(*limits.lost_writes == 0
                        ? "no write lost"
                        : "at most " + base::counted(*limits.lost_writes, "write") + " lost");
  }
  if (limits.longest_pause) parts.push_back("no pause over " + time(*limits.longest_pause));
  if (limits.errors) parts.push_back("at most " + wording::percent(*limits.errors) + " errors");
  if (limits.healthy_within)
    parts.push_back("healthy again within " + time(*limits.healthy_within));
  return fmt::format("{}", fmt::join(parts, ", "));
}

/// Paragraphs about pools. The pools with the same words share one.
class PoolParagraphs {
 public:
  void add(const std::string& pool, const std::string& sentence,
           const std::vector<std::string>& notes) {
    const auto same = std::ranges::find_if(paragraphs_, [&](const Paragraph& one) {
      return one.sentence == sentence && one.notes == notes;
    });
    if (same == paragraphs_.end()) {
      paragraphs_.push_back({pool, sentence, notes});
    } else {
      same->pools += ", " + pool;
    }
  }

  void append_to(std::vector<std::string>& lines) const {
    for (const Paragraph& one : paragraphs_) {
      lines.push_back(fmt::format("  - {}: {}", one.pools, one.sentence));
      for (const std::string& note : one.notes) lines.push_back("      " + note);
    }
  }

 private:
  struct Paragraph {
    std::string pools;
    std::string sentence;
    std::vector<std::string> notes;
  };

  std::vector<Paragraph> paragraphs_;
};

void add_step_lines(std::vector<std::string>& lines, const StepPlan& plan) {
  const Step& step = plan.step;
  if (step.kind == Step::Kind::kCommand) {
    lines.push_back("  - this machine's shell runs: " + written_text(step.run));
    lines.push_back(step.undo.empty() ? "  - nothing undoes this command"
                                      : "  - and to undo it: " + written_text(step.undo));
  }
  for (const std::string& note : plan.notes) lines.push_back("  - " + note);
  PoolParagraphs pools;
  for (const PoolImpact& impact : plan.pools) pools.add(impact.pool, impact.expected, impact.notes);
  pools.append_to(lines);
}

}  // namespace

std::vector<std::string> DrillPlan::refusals() const {
  std::vector<std::string> all;
  for (size_t index = 0; index < steps.size(); ++index) {
    for (const std::string& refusal : steps[index].refusals) {
      all.push_back(steps.size() > 1 ? fmt::format("step {}: {}", index + 1, refusal) : refusal);
    }
  }
  return all;
}

StepPlan plan_step(const Step& step, const FleetSnapshot& fleet) {
  StepPlan plan{.step = step};
  if (step.kind == Step::Kind::kPause) return plan;
  if (!step.has_target()) {
    for (const FleetPool& pool : fleet.pools) plan.pools.push_back(impact_of_commands(pool));
    return plan;
  }
  find_targets(plan, fleet);
  if (!plan.proxies.empty()) plan_cluster(plan, fleet);
  plan_pools(plan, fleet);
  return plan;
}

DrillPlan plan_drill(const Scenario& scenario, const FleetSnapshot& fleet) {
  DrillPlan plan;
  for (const Step& step : scenario.steps) {
    plan.steps.push_back(plan_step(step, fleet));
    for (const PoolImpact& impact : plan.steps.back().pools) add_impact(plan.pools, impact, fleet);
  }
  apply_overrides(plan, scenario);
  return plan;
}

DrillPlan plan_for_endpoint(const Scenario& scenario, const std::string& name) {
  DrillPlan plan;
  for (const Step& step : scenario.steps) plan.steps.push_back({.step = step});
  plan.pools.push_back({.name = name,
                        .expected = "not known: the endpoint is not quorate",
                        .hypothesis = {.lost_writes = 0, .healthy_within = kDefaultHealthyWithin}});
  apply_overrides(plan, scenario);
  return plan;
}

std::vector<std::string> plan_lines(const Scenario& scenario, const DrillPlan& plan) {
  std::vector<std::string> lines = {"plan: " + title_of(scenario)};
  for (size_t index = 0; index < plan.steps.size(); ++index) {
    const Step& step = plan.steps[index].step;
    if (plan.steps.size() > 1 || !scenario.title.empty()) {
      lines.push_back(fmt::format("step {}: {} for {}", index + 1, describe(step),
                                  written_time(step.fault.length)));
    }
    add_step_lines(lines, plan.steps[index]);
  }
  lines.emplace_back("hypothesis:");
  PoolParagraphs pools;
  for (const PoolRecord& pool : plan.pools) {
    std::vector<std::string> notes;
    if (!pool.without_canaries.empty()) notes.push_back("no canaries: " + pool.without_canaries);
    pools.add(pool.name, hypothesis_line(pool), notes);
  }
  pools.append_to(lines);
  for (const AbortCondition& condition : scenario.abort_if) {
    lines.push_back("ends at once if " + written(condition));
  }
  return lines;
}

}  // namespace quorate::drill
