// Plans `pool rule add` and `pool rule remove`, which change the prefix rules of a pool. Pure.
#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "proxy/config/policies.h"
#include "proxy/control/changes/planners.h"

namespace quorate::control {

namespace {

using cluster::PrefixRule;

/// Returns an error message if keys of `pool` cannot live in the requested pool.
PlanError holder_problem(const OperatorRequest& request, const cluster::ClusterMap& map,
                         const cluster::PoolSpec& pool) {
  for (const auto& [serial, other] : map.pools) {
    if (!std::ranges::contains(other.spec.prefixes, pool.name, &PrefixRule::pool)) continue;
    return fmt::format("a rule of pool {} names pool {}; a key is passed on only once",
                       other.spec.name, pool.name);
  }
  const cluster::Pool* holder = map.find_pool(request.to_pool);
  if (holder == nullptr) {
    if (request.force) return std::nullopt;
    return "the cluster has no pool \"" + request.to_pool +
           "\"; for a pool with discovery, which only the files know, use --force";
  }
  if (holder->spec.protocol != pool.protocol) {
    return fmt::format("pools {} and {} have different protocols", pool.name, request.to_pool);
  }
  const auto names_pool = [](const PrefixRule& rule) { return !rule.pool.empty(); };
  if (std::ranges::none_of(holder->spec.prefixes, names_pool)) return std::nullopt;
  return "pool " + request.to_pool + " has a rule that names a pool; a key is passed on only once";
}

/// Plans that the pool gets `rules`, which differ from its rules in the requested prefix.
OrMessage<OperatorCommand> plan_prefixes(const OperatorRequest& request,
                                         const cluster::ClusterMap& map, const cluster::Pool& pool,
                                         std::vector<PrefixRule> prefixes,
                                         const std::string& text) {
  OperatorCommand command{.dry_run = request.dry_run, .pool = pool.spec.name};
  cluster::DefinePool definition = definition_of(map, pool);
  cluster::sort_by_prefix(prefixes);
  definition.spec.prefixes = std::move(prefixes);
  if (auto problem = add_step(command, map, definition)) {
    return base::Failure{std::move(*problem)};
  }
  command.text = "pool " + pool.spec.name + ": " + text;
  const std::string& from = pool_of_prefix(pool.spec, request.prefix);
  command.awaits.fenced_pool = from;
  const std::string& to = pool_of_prefix(definition.spec, request.prefix);
  if (from == to) {
    command.consequences.emplace_back("no key moves");
    return command;
  }
  command.consequences.push_back(fmt::format(
      "existing keys that begin with \"{}\" stay in pool {} and will not be found: from now on, "
      "pool {} answers for them",
      request.prefix, from, to));
  const cluster::Pool* old_holder = map.find_pool(from);
  const cluster::Pool* new_holder = map.find_pool(to);
  if (old_holder != nullptr && new_holder != nullptr &&
      config::newly_plain_keys(old_holder->spec.policies, new_holder->spec.policies,
                               definition.spec.prefixes, request.prefix)) {
    command.stores_plaintext = true;
    command.consequences.push_back(
        fmt::format("pool {} stores keys as plaintext that pool {} encrypts", to, from));
  }
  if (to != pool.spec.name) {
    command.consequences.push_back("a proxy whose file lacks pool " + to + " refuses these keys");
    if (new_holder != nullptr && new_holder->spec.policies.of_any_key(request.prefix).encrypt) {
      command.consequences.emplace_back(
          "a proxy whose file lacks this rule refuses those keys that are encrypted");
    }
    command.consequences.push_back(fmt::format(
        "the clients of pool {} reach these keys without the password and the users of pool {}",
        pool.spec.name, to));
  }
  return command;
}

}  // namespace

OrMessage<OperatorCommand> plan_rule_addition(const OperatorRequest& request,
                                              const cluster::ClusterMap& map,
                                              const cluster::Pool& pool) {
  const bool has_consistency = request.consistency == "async" || request.consistency == "all";
  if (request.to_pool.empty() ? !has_consistency : !request.consistency.empty()) {
    return base::Failure{
        std::string("a rule needs either --consistency (async, all) or --to-pool")};
  }
  PrefixRule rule{.prefix = request.prefix, .pool = request.to_pool};
  if (has_consistency) {
    rule.consistency =
        request.consistency == "all" ? cluster::Consistency::kAll : cluster::Consistency::kAsync;
  } else if (auto problem = holder_problem(request, map, pool.spec)) {
    return base::Failure{std::move(*problem)};
  }
  std::vector<PrefixRule> prefixes = pool.spec.prefixes;
  std::erase_if(prefixes, [&](const PrefixRule& old) { return old.prefix == rule.prefix; });
  prefixes.push_back(rule);
  return plan_prefixes(request, map, pool, std::move(prefixes),
                       "set the rule for " + to_string(rule));
}

OrMessage<OperatorCommand> plan_rule_removal(const OperatorRequest& request,
                                             const cluster::ClusterMap& map,
                                             const cluster::Pool& pool) {
  std::vector<PrefixRule> prefixes = pool.spec.prefixes;
  const auto rule = std::ranges::find(prefixes, request.prefix, &PrefixRule::prefix);
  if (rule == prefixes.end()) {
    return base::Failure{"pool " + pool.spec.name + " has no rule with this prefix"};
  }
  const std::string text = "remove the rule for " + to_string(*rule);
  prefixes.erase(rule);
  return plan_prefixes(request, map, pool, std::move(prefixes), text);
}

}  // namespace quorate::control
