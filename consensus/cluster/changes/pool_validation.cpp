// The validation of the settings of a pool and its backends, apart from any change.
#include <algorithm>

#include "consensus/base/text.h"
#include "consensus/cluster/canary_keys.h"
#include "consensus/cluster/changes/change_steps.h"
#include "consensus/cluster/changes/prefix_lists.h"

namespace quorate::cluster::steps {
namespace {

constexpr uint32_t kMaxDetectionMs = 3'600'000;
constexpr uint32_t kMaxDetectionCount = 100;

bool is_pool_name(const std::string& name) {
  return !name.empty() && name.size() <= 64 && std::ranges::all_of(name, base::is_name_character);
}

std::optional<std::string> problem_with(const DetectionSpec& spec) {
  const auto in_range = [](uint32_t value, uint32_t low, uint32_t high) {
    return value >= low && value <= high;
  };
  if (spec.count == 1 || spec.count > kMaxDetectionCount) {
    return "the number of failed health checks must be 2 to 100, or 0 (never eject)";
  }
  if (!in_range(spec.readmit_count, 1, kMaxDetectionCount)) {
    return "the number of passed health checks must be 1 to 100";
  }
  if (!in_range(spec.interval_ms, 10, kMaxDetectionMs)) {
    return "the probe interval must be between 10 ms and one hour";
  }
  if (!in_range(spec.deadline_ms, 1, kMaxDetectionMs)) {
    return "the probe timeout must be between 1 ms and one hour";
  }
  if (spec.backoff_ms > spec.backoff_max_ms || spec.backoff_max_ms > kMaxDetectionMs ||
      spec.steady_ms > kMaxDetectionMs) {
    return "backoff times must be at most one hour, and the first must not exceed the maximum";
  }
  return std::nullopt;
}

std::optional<std::string> replicas_problem(const PoolSpec& spec) {
  const uint32_t n = spec.replicas;
  switch (spec.consistency) {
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
      if (n != kByzantineReplicas) return "consistency \"byzantine\" needs 4 replicas";
      break;
  }
  if (spec.placement.distribution != ring::Distribution::kRing) {
    return "a quorum pool needs distribution \"ring\"";
  }
  return std::nullopt;
}

std::optional<std::string> shard_replicas_problem(const PoolSpec& spec) {
  const bool is_redis = spec.protocol == Protocol::kRedis;
  if (spec.bounded_loss && (spec.consistency != Consistency::kAsync || !is_redis)) {
    return "bounded_loss needs a Redis pool with consistency \"async\"";
  }
  if (spec.min_copies > kMaxShardServers) {
    return "min_copies can be at most " + std::to_string(kMaxShardServers);
  }
  if (!has_shard_replicas(spec.consistency)) return std::nullopt;
  if (!is_redis && spec.consistency == Consistency::kAll) {
    return "a memcached pool cannot have consistency \"all\": it may forget a key at any time";
  }
  if (is_redis && spec.on_eject != OnEject::kKeep) {
    return "a Redis pool with replicas needs on_eject = \"keep\": a key must stay in its shard";
  }
  if (spec.placement.distribution == ring::Distribution::kRandom) {
    return "a pool with replicas cannot have distribution \"random\"";
  }
  return std::nullopt;
}

std::optional<std::string> prefix_rule_problem(const PoolSpec& pool, const PrefixRule& rule) {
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
std::optional<std::string> prefixes_problem(const PoolSpec& pool) {
  const std::vector<PrefixRule>& prefixes = pool.prefixes;
  if (prefixes.size() > kMaxPrefixRules) return "a pool can have at most 64 rules";
  for (size_t i = 0; i < prefixes.size(); ++i) {
    if (auto problem = prefix_rule_problem(pool, prefixes[i])) return problem;
    if (i > 0 && prefixes[i - 1].prefix >= prefixes[i].prefix) {
      return "the rules of a pool must have different prefixes, in ascending order";
    }
  }
  return std::nullopt;
}

static_assert(kCanaryPrefix == ring::kAlwaysShardedPrefix);

std::optional<std::string> sharded_prefixes_problem(const ring::PlacementSpec& placement) {
  const std::vector<std::string>& prefixes = placement.sharded_prefixes;
  if (prefixes.size() > kMaxListedPrefixes)
    return "sharded_prefixes can have at most " + std::to_string(kMaxListedPrefixes) + " entries";
  if (prefixes != ring::shortest_prefixes(prefixes) || !fits(placement.default_shard))
    return "sharded_prefixes or default_shard is not valid";
  if (placement.shards_all_keys()) {
    if (!placement.default_shard.empty()) return "default_shard needs sharded_prefixes";
    return std::nullopt;
  }
  for (const std::string& prefix : prefixes) {
    if (auto problem = prefix_problem(prefix)) return "a prefix " + *problem;
  }
  return std::nullopt;
}

bool is_sane(const BackendSpec& spec) {
  return is_name(spec.name) && is_name(spec.address) && fits(spec.zone) && fits(spec.shard) &&
         fits(spec.replicate_from);
}

}  // namespace

std::optional<std::string> problem_with(const ring::PlacementSpec& placement,
                                        const std::vector<BackendSpec>& backends) {
  std::vector<ring::RingNode> nodes;
  for (const BackendSpec& spec : backends) {
    if (!is_sane(spec)) return "a backend needs a name and an address of at most 255 bytes";
    nodes.push_back({.name = spec.name, .weight = spec.weight, .zone = spec.zone});
  }
  if (auto problem = sharded_prefixes_problem(placement)) return problem;
  return ring::problem_with(placement, nodes);
}

std::vector<BackendSpec> specs_of_backends(const ClusterMap& map, PoolSerial pool) {
  std::vector<BackendSpec> specs;
  for (const Backend* backend : map.backends_in(pool)) specs.push_back(backend->spec);
  return specs;
}

std::optional<std::string> problem_with(const PoolSpec& spec) {
  if (!is_pool_name(spec.name)) {
    return "a pool's name must be 1 to 64 characters from A-Z a-z 0-9 _ -";
  }
  if (auto problem = replicas_problem(spec)) return problem;
  if (spec.mac_key_id != KeyId{} && trusts_servers(spec.consistency)) {
    return "mac_key needs consistency \"byzantine\"";
  }
  if (spec.has_redis_cluster_slots() && (!spec.is_quorum() || spec.placement.hash_tag != "{}")) {
    return R"(hash "redis-cluster" needs a quorum pool with the hash tag "{}")";
  }
  if (!spec.placement.shards_all_keys() &&
      (spec.protocol != Protocol::kRedis || spec.is_quorum())) {
    return R"(sharded_prefixes needs a Redis pool with consistency "none", "async" or "all")";
  }
  if (spec.min_up == 0 && spec.on_eject != OnEject::kKeep) {
    return "min_up = 0 needs on_eject = \"keep\"";
  }
  if (auto problem = shard_replicas_problem(spec)) return problem;
  if (auto problem = prefixes_problem(spec)) return problem;
  if (auto problem = steps::problem_with(spec.policies)) return problem;
  if (auto problem = refusal_of_lists(spec, spec.policies)) return problem;
  return problem_with(spec.detection);
}

std::optional<std::string> placement_problem(const ClusterMap& map, const Pool& pool) {
  return problem_with(pool.spec.placement, specs_of_backends(map, pool.serial));
}

}  // namespace quorate::cluster::steps
