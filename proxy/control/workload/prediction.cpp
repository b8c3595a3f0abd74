#include "proxy/control/workload/prediction.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "consensus/base/format.h"
#include "proxy/control/changes/operator_plan.h"
#include "proxy/control/phrases.h"
#include "proxy/control/plan/seed.h"

namespace quorate::control {

namespace {

/// Appends the conflicts of the keys that the pool's prefix rules send to another pool than before.
void add_conflicts_of_rules(const FleetWorkload& workload, const std::string& name,
                            const PoolLayouts& before, const PoolLayouts& after,
                            std::vector<CommandUse>& conflicts) {
  const ConflictFinder rules(before.at(name), after.at(name));
  const auto route_of = [&](std::string_view key) {
    return std::pair(pool_of_prefix(before.at(name).spec, std::string(key)),
                     pool_of_prefix(after.at(name).spec, std::string(key)));
  };
  const relay::KeyPattern all_keys{"", relay::Suffix::kAny};
  std::set<std::pair<std::string, std::string>> moves;
  for (const std::string_view key : rules.examples_of(all_keys)) moves.insert(route_of(key));
  for (const auto& move : moves) {
    const auto& [from, to] = move;
    if (from == to || !before.contains(from) || !after.contains(to)) continue;
    const ConflictFinder change(before.at(from), after.at(to));
    for (CommandUse& use : uses_in(workload.of(from))) {
      if (!std::ranges::contains(rules.examples_of(use.keys), move, route_of)) continue;
      use.refusal = change.conflict_of(use);
      if (use.refusal && use.refusal != link::RefusalReason::kCrossPool) conflicts.push_back(use);
    }
  }
}

void add_conflict_lines(const std::vector<CommandUse>& conflicts, std::string_view suffix,
                        uint64_t now_ms, std::vector<std::string>& lines) {
  constexpr size_t kMaxLines = 12;
  const std::vector<CommandUse> rows = summarize(conflicts);
  for (size_t i = 0; i < std::min(rows.size(), kMaxLines); ++i) {
    const CommandUse& row = rows[i];
    // A script that does not declare a listed key is not refused. It gets the stored value.
    const bool is_silent = row.needs_any(relay::need::kUndeclared | relay::need::kComputed) &&
                           row.refusal >= link::RefusalReason::kCompression;
    lines.push_back(
        fmt::format("this {} {} {}{}", row.needs_any(relay::need::kGuessed) ? "may" : "would",
                    is_silent ? "break" : "refuse", conflict_text(row, now_ms), suffix));
  }
  if (rows.size() > kMaxLines) lines.push_back(fmt::format("and {} more", rows.size() - kMaxLines));
}

/// Names the exceptions that avoid conflicts, where such keys are only a part of their prefix.
void add_exception_lines(const std::vector<CommandUse>& conflicts,
                         const cluster::KeyPolicies& policies, std::vector<std::string>& lines) {
  using enum link::RefusalReason;
  std::map<std::string_view, std::vector<std::string>> exceptions;  // by the key of the file
  for (const CommandUse& one : conflicts) {
    const std::string& prefix = one.keys.prefix;
    if (prefix.empty()) continue;
    const std::string_view wider(prefix.data(), prefix.size() - 1);
    if (one.refusal == kCompression && policies.of(wider).compress)
      exceptions[cluster::kCompressExceptions.key].push_back(prefix);
    if (one.refusal == kEncryption && policies.of(wider).encrypt)
      exceptions[cluster::kEncryptExceptions.key].push_back(prefix);
    if (one.refusal == kLeases && policies.lease_prefix_number(wider) != 0)
      exceptions[cluster::kLeaseExceptions.key].push_back(prefix);
  }
  for (const auto& [key, prefixes] : exceptions) {
    std::vector<std::string> names = ring::shortest_prefixes(prefixes);
    std::ranges::transform(names, names.begin(), quoted_prefix);
    lines.push_back(fmt::format("{} can exempt {}", key, listed(names)));
  }
}

void add_acceptance_line(const std::vector<CommandUse>& conflicts,
                         std::vector<std::string>& lines) {
  std::vector<std::string> entries;
  for (const CommandUse& one : summarize(conflicts)) {
    entries.push_back(quoted_prefix(
        fmt::format("{} {}{}{}", link::name_of(*one.refusal), command_text(one.command),
                    one.keys.prefix.empty() ? "" : " ", one.keys.prefix)));
  }
  if (!entries.empty()) lines.push_back("accept_refusals can accept " + listed(entries));
}

/// Says how far the absence of conflicts can be trusted.
void add_coverage_lines(const ConflictFinder& change, const std::vector<CommandUse>& uses,
                        const relay::Workload& workload, const std::string& pool,
                        std::vector<std::string>& lines) {
  const std::string time = base::format_duration_ms(workload.watched_ms);
  std::vector<std::string> unseen = change.unseen_prefixes(uses);
  if (std::ranges::none_of(uses, &CommandUse::has_keys)) {
    return lines.push_back(fmt::format(
        "the effect on applications is unknown: pool {} has had no command with a key in {}", pool,
        time));
  }
  if (!unseen.empty()) {
    std::ranges::transform(unseen, unseen.begin(), quoted_prefix);
    lines.push_back(fmt::format(
        "the effect on applications is unknown for {}: pool {} has had no such key in {}",
        listed(unseen), pool, time));
  } else {
    lines.push_back(fmt::format("no conflict with the traffic of pool {}: {} in {}", pool,
                                base::counted(workload.commands, "command"), time));
  }
  if (auto doubt = doubt_about_scripts(uses)) lines.push_back(*std::move(doubt));
}

}  // namespace

PoolLayouts layouts_in(const cluster::ClusterMap& map) {
  PoolLayouts layouts;
  for (const auto& [serial, pool] : map.pools)
    layouts.emplace(pool.spec.name, definition_of(map, pool));
  return layouts;
}

std::pair<PoolLayouts, PoolLayouts> layouts_of_plan(const ApplyPlan& plan,
                                                    const config::Settings& file,
                                                    const cluster::ClusterMap& map,
                                                    const ApplyContext& context) {
  PoolLayouts before = layouts_in(map);
  PoolLayouts after = before;
  for (const config::PoolSettings& pool : file.pools) {
    if (!context.only_pool.empty() && pool.name != context.only_pool) continue;
    PoolLayout& wanted = after[pool.name] = PoolLayout(seed_of(pool, file.cluster));
    const auto changes_list = [&pool](const std::string& line) {
      const std::string path = line.substr(0, line.find(':'));
      return path.starts_with("pool." + pool.name + ".") &&
             (path.ends_with("_prefixes") || path.ends_with("_except"));
    };
    // No map has the present lists of such a pool, so all of its prefixes count as new.
    if (pool.discovery != config::Discovery::kNone &&
        std::ranges::any_of(context.reload_lines, changes_list))
      (before[pool.name] = wanted).spec.policies = {};
    // A file need not have the names of the shards.
    const auto changes_ring = [&pool](const ApplyStep& step) {
      return step.changes_ring && (step.request.pool.empty() || step.request.pool == pool.name);
    };
    if (before.contains(pool.name) &&
        (!has_seed(pool) || std::ranges::none_of(plan.steps, changes_ring)))
      wanted.shards = before[pool.name].shards;
  }
  return {std::move(before), std::move(after)};
}

bool may_refuse(const PoolLayouts& before, const PoolLayouts& after) {
  return std::ranges::any_of(after, [&](const auto& pool) {
    const auto former = before.find(pool.first);
    return former != before.end() && ConflictFinder(former->second, pool.second).may_refuse();
  });
}

Prediction predict(const FleetWorkload& workload, const PoolLayouts& before,
                   const PoolLayouts& after, const config::Settings& file) {
  Prediction prediction;
  std::vector<std::string>& lines = prediction.lines;
  for (const auto& [name, layout] : after) {
    if (!before.contains(name)) continue;
    const ConflictFinder change(before.at(name), layout);
    if (!change.may_refuse()) continue;
    const std::vector<CommandUse> uses = uses_in(workload.of(name));
    std::vector<CommandUse> conflicts = conflicts_among(uses, change);
    add_conflicts_of_rules(workload, name, before, after, conflicts);
    if (conflicts.empty()) add_coverage_lines(change, uses, workload.of(name), name, lines);

    const config::PoolSettings* pool = file.find_pool(name);
    const auto accepted =
        std::stable_partition(conflicts.begin(), conflicts.end(), [pool](const CommandUse& one) {
          return pool == nullptr || !is_accepted(one, pool->accept_refusals);
        });
    const std::string where = after.size() > 1 ? " (pool " + name + ")" : "";
    add_conflict_lines({conflicts.begin(), accepted}, where, workload.now_ms, lines);
    add_conflict_lines({accepted, conflicts.end()}, where + "; accept_refusals has it",
                       workload.now_ms, lines);
    add_exception_lines({conflicts.begin(), accepted}, layout.spec.policies, lines);
    add_acceptance_line({conflicts.begin(), accepted}, lines);
    prediction.has_refusals = prediction.has_refusals || accepted != conflicts.begin();
    if (change.adds_leases({"", relay::Suffix::kAny}))
      lines.emplace_back("unknown: whether the keys that get leases are only cache-aside keys");
    for (std::string& line : lease_warnings(change, uses)) lines.push_back(std::move(line));
  }
  if (!lines.empty() && !workload.gaps.empty())
    lines.push_back("unknown: the traffic of " + listed(workload.gaps));
  return prediction;
}

}  // namespace quorate::control
