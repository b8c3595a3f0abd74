#include "proxy/control/changes/prefix_commands.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

namespace quorate::control {

namespace {

using cluster::PrefixRule;

const std::string& pool_of_prefix(const cluster::PoolRules& rules, const std::string& prefix) {
  const PrefixRule* rule = cluster::rule_for(rules.prefixes, prefix);
  return rule != nullptr && !rule->pool.empty() ? rule->pool : rules.name;
}

/// Returns an error message if keys of `pool` cannot live in the requested pool, or "".
std::string holder_problem(const OperatorRequest& request, const cluster::ClusterMap& map,
                           const cluster::PoolRules& pool) {
  for (const auto& [serial, other] : map.pools) {
    if (std::ranges::count(other.rules.prefixes, pool.name, &PrefixRule::pool) == 0) continue;
    return fmt::format("a rule of pool {} names pool {}; a key is passed on only once",
                       other.rules.name, pool.name);
  }
  const cluster::Pool* holder = map.find_pool(request.to_pool);
  if (holder == nullptr) {
    if (request.force) return {};
    return "the cluster has no pool \"" + request.to_pool +
           "\"; for a pool with discovery, which only the files know, use --force";
  }
  if (holder->rules.protocol != pool.protocol) {
    return fmt::format("pools {} and {} have different protocols", pool.name, request.to_pool);
  }
  const auto names_pool = [](const PrefixRule& rule) { return !rule.pool.empty(); };
  if (std::ranges::none_of(holder->rules.prefixes, names_pool)) return {};
  return "pool " + request.to_pool + " has a rule that names a pool; a key is passed on only once";
}

/// Plans that the pool gets `rules`, which differ from its rules in the requested prefix.
OrMessage<OperatorCommand> plan_prefixes(const OperatorRequest& request,
                                         const cluster::ClusterMap& map, const cluster::Pool& pool,
                                         std::vector<PrefixRule> rules, const std::string& text) {
  OperatorCommand command;
  command.dry_run = request.dry_run;
  cluster::DefinePool definition = definition_of(map, pool);
  cluster::sort_by_prefix(rules);
  definition.rules.prefixes = std::move(rules);
  if (std::string problem = add_step(command, map, definition); !problem.empty()) {
    return base::Failure{std::move(problem)};
  }
  command.text = "pool " + pool.rules.name + ": " + text;
  command.pool = pool.rules.name;
  const std::string& from = pool_of_prefix(pool.rules, request.prefix);
  command.awaits.fenced_pool = from;
  const std::string& to = pool_of_prefix(definition.rules, request.prefix);
  if (from == to) {
    command.consequences.emplace_back("no key moves");
    return command;
  }
  command.consequences.push_back(fmt::format(
      "existing keys that begin with \"{}\" stay in pool {} and will not be found: from now on, "
      "pool {} answers for them",
      request.prefix, from, to));
  if (to != pool.rules.name) {
    command.consequences.push_back("a proxy whose file lacks pool " + to + " refuses these keys");
    command.consequences.push_back(fmt::format(
        "the clients of pool {} reach these keys without the password and the users of pool {}",
        pool.rules.name, to));
  }
  return command;
}

}  // namespace

OrMessage<OperatorCommand> plan_rule_addition(const OperatorRequest& request,
                                              const cluster::ClusterMap& map) {
  const auto pool = pool_named(map, request.pool);
  if (!pool.ok()) return base::Failure{pool.error()};
  const bool has_consistency = request.consistency == "async" || request.consistency == "all";
  if (request.to_pool.empty() ? !has_consistency : !request.consistency.empty()) {
    return base::Failure{
        std::string("a rule needs either --consistency (async, all) or --to-pool")};
  }
  PrefixRule rule{.prefix = request.prefix, .pool = request.to_pool};
  if (has_consistency) {
    rule.consistency =
        request.consistency == "all" ? cluster::Consistency::kAll : cluster::Consistency::kAsync;
  } else if (auto problem = holder_problem(request, map, pool.value()->rules); !problem.empty()) {
    return base::Failure{std::move(problem)};
  }
  std::vector<PrefixRule> rules = pool.value()->rules.prefixes;
  std::erase_if(rules, [&](const PrefixRule& old) { return old.prefix == rule.prefix; });
  rules.push_back(rule);
  return plan_prefixes(request, map, *pool.value(), std::move(rules),
                       "set the rule for " + to_string(rule));
}

OrMessage<OperatorCommand> plan_rule_removal(const OperatorRequest& request,
                                             const cluster::ClusterMap& map) {
  const auto pool = pool_named(map, request.pool);
  if (!pool.ok()) return base::Failure{pool.error()};
  std::vector<PrefixRule> rules = pool.value()->rules.prefixes;
  const auto rule = std::ranges::find(rules, request.prefix, &PrefixRule::prefix);
  if (rule == rules.end()) {
    return base::Failure{"pool " + pool.value()->rules.name + " has no rule with this prefix"};
  }
  const std::string text = "remove the rule for " + to_string(*rule);
  rules.erase(rule);
  return plan_prefixes(request, map, *pool.value(), std::move(rules), text);
}

}  // namespace quorate::control
