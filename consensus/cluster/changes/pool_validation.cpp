// The validation of the settings of a pool and its backends, apart from any change.
#include <algorithm>

#include "consensus/base/text.h"
#include "consensus/cluster/changes/change_steps.h"

namespace quorate::cluster::steps {
namespace {

constexpr uint32_t kMaxDetectionMs = 3'600'000;
constexpr uint32_t kMaxDetectionCount = 100;

bool is_pool_name(const std::string& name) {
  return !name.empty() && name.size() <= 64 && std::ranges::all_of(name, base::is_name_character);
}

std::optional<std::string> problem_with(const DetectionRules& rules) {
  const auto in_range = [](uint32_t value, uint32_t low, uint32_t high) {
    return value >= low && value <= high;
  };
  if (rules.count == 1 || rules.count > kMaxDetectionCount) {
    return "the number of failed health checks must be 2 to 100, or 0 (never eject)";
  }
  if (!in_range(rules.readmit_count, 1, kMaxDetectionCount)) {
    return "the number of passed health checks must be 1 to 100";
  }
  if (!in_range(rules.interval_ms, 10, kMaxDetectionMs)) {
    return "the probe interval must be between 10 ms and one hour";
  }
  if (!in_range(rules.deadline_ms, 1, kMaxDetectionMs)) {
    return "the probe timeout must be between 1 ms and one hour";
  }
  if (rules.backoff_ms > rules.backoff_max_ms || rules.backoff_max_ms > kMaxDetectionMs ||
      rules.steady_ms > kMaxDetectionMs) {
    return "backoff times must be at most one hour, and the first must not exceed the maximum";
  }
  return std::nullopt;
}

std::optional<std::string> replicas_problem(const PoolRules& rules) {
  const uint32_t n = rules.replicas;
  switch (rules.consistency) {
    case Consistency::kNone:
      if (n != 1) return "consistency \"none\" allows only 1 replica";
      return std::nullopt;
    case Consistency::kAsync:
    case Consistency::kAll:
      if (n != 1) return "the servers of each shard decide its number of copies, not `replicas`";
      return std::nullopt;
    case Consistency::kQuorum:
      if (n != 3 && n != 5) return "a quorum needs 3 or 5 replicas";
      break;
    case Consistency::kByzantine:
      if (n != 4 && n != 7) return "byzantine consistency needs 4 or 7 replicas";
      break;
  }
  if (rules.placement.distribution != ring::Distribution::kRing) {
    return "a quorum pool needs distribution \"ring\"";
  }
  return std::nullopt;
}

std::optional<std::string> shard_replicas_problem(const PoolRules& rules) {
  const bool is_redis = rules.protocol == Protocol::kRedis;
  if (rules.bounded_loss && (rules.consistency != Consistency::kAsync || !is_redis)) {
    return "bounded_loss needs a Redis pool with consistency \"async\"";
  }
  if (!has_shard_replicas(rules.consistency)) return std::nullopt;
  if (!is_redis && rules.consistency == Consistency::kAll) {
    return "a memcached pool cannot have consistency \"all\": it may forget a key at any time";
  }
  if (is_redis && rules.on_eject != OnEject::kKeep) {
    return "a Redis pool with replicas needs on_eject = \"keep\": a key must stay in its shard";
  }
  if (rules.placement.distribution == ring::Distribution::kRandom) {
    return "a pool with replicas cannot have distribution \"random\"";
  }
  return std::nullopt;
}

std::optional<std::string> prefix_rule_problem(const PoolRules& pool, const PrefixRule& rule) {
  if (auto problem = prefix_problem(rule.prefix)) return "a prefix " + *problem;
  if (rule.pool.empty() ? !has_shard_replicas(rule.consistency)
                        : rule.consistency != Consistency::kNone || !is_pool_name(rule.pool)) {
    return R"(a rule needs either consistency "async" or "all", or the name of a pool)";
  }
  if (rule.pool == pool.name) return "a rule cannot name its own pool";
  if (rule.pool.empty() &&
      (pool.protocol != Protocol::kRedis || !has_shard_replicas(pool.consistency))) {
    return "the rule for " + to_string(rule) +
           R"( needs a Redis pool with consistency "async" or "all")";
  }
  return std::nullopt;
}

/// The pool that a rule names need not be in the map: pools with discovery never are.
std::optional<std::string> prefixes_problem(const PoolRules& pool) {
  const std::vector<PrefixRule>& rules = pool.prefixes;
  if (rules.size() > kMaxPrefixRules) return "a pool can have at most 64 rules";
  for (size_t i = 0; i < rules.size(); ++i) {
    if (auto problem = prefix_rule_problem(pool, rules[i])) return problem;
    if (i > 0 && rules[i - 1].prefix >= rules[i].prefix) {
      return "the rules of a pool must have different prefixes, in ascending order";
    }
  }
  return std::nullopt;
}

bool is_sane(const BackendRules& rules) {
  return is_name(rules.name) && is_name(rules.address) && fits(rules.zone) && fits(rules.shard) &&
         fits(rules.replicate_from);
}

ring::RingNode placed(const BackendRules& rules) {
  return {.name = rules.name, .weight = rules.weight, .on_ring = true, .zone = rules.zone};
}

}  // namespace

std::optional<std::string> problem_with(const ring::PlacementRules& placement,
                                        const std::vector<BackendRules>& backends) {
  std::vector<ring::RingNode> members;
  for (const BackendRules& rules : backends) {
    if (!is_sane(rules)) return "a backend needs a name and an address of at most 255 bytes";
    members.push_back(placed(rules));
  }
  return ring::problem_with(placement, members);
}

std::vector<BackendRules> rules_of_backends(const ClusterMap& map, PoolSerial pool) {
  std::vector<BackendRules> rules;
  for (const auto& [serial, backend] : map.backends) {
    if (backend.pool != pool || backend.state == BackendState::kRemoved) continue;
    rules.push_back(backend.rules);
  }
  return rules;
}

std::optional<std::string> problem_with(const PoolRules& rules) {
  if (!is_pool_name(rules.name)) {
    return "a pool's name must be 1 to 64 characters from A-Z a-z 0-9 _ -";
  }
  if (auto problem = replicas_problem(rules)) return problem;
  if (rules.min_up == 0 && rules.on_eject != OnEject::kKeep) {
    return "min_up = 0 needs on_eject = \"keep\"";
  }
  if (auto problem = shard_replicas_problem(rules)) return problem;
  if (auto problem = prefixes_problem(rules)) return problem;
  return problem_with(rules.detection);
}

std::optional<std::string> placement_problem(const ClusterMap& map, const Pool& pool) {
  return problem_with(pool.rules.placement, rules_of_backends(map, pool.serial));
}

}  // namespace quorate::cluster::steps
