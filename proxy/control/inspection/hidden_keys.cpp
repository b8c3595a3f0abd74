#include "proxy/control/inspection/hidden_keys.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>
#include <utility>

#include "consensus/base/format.h"
#include "proxy/control/plan/seed.h"

namespace quorate::control {

namespace {

constexpr size_t kMaxSampledServers = 16;
/// A server fits the ring if less than one in this many of its keys is hidden.
constexpr size_t kKeysForOneOrphan = 10;
/// So many keys that an empty server should have show that the pool has never served.
constexpr size_t kKeysOfUnusedServer = 5;
/// A replica with fewer keys of its own does not stop the pool: it is not admitted, and `status`
/// says so.
constexpr size_t kKeysOfOwnShard = 5;

/// Returns the databases of `server` into which other backends may have written keys.
std::set<uint32_t> foreign_databases_of(const config::Settings& settings,
                                        const config::BackendSettings& server) {
  std::set<uint32_t> databases;
  for (const config::PoolSettings& pool : settings.pools) {
    for (const config::BackendSettings& other : pool.backends) {
      if (&other != &server && other.address.port == server.address.port &&
          other.address.text() == server.address.text()) {
        databases.insert(other.database());
      }
    }
  }
  return databases;
}

std::string shown_address_of(const KeySample& sample) {
  return sample.server.secrets.contains("address") ? "a server" : sample.server.address.text();
}

/// Returns true if one node has all sampled keys that are not sharded, and is not the default
/// shard.
bool has_other_default_shard(const ring::PlacementSpec& spec,
                             const std::vector<KeySample>& samples) {
  std::set<std::string> nodes;
  for (const KeySample& sample : samples) {
    const auto is_sharded = [&](const std::string& key) { return spec.is_sharded(key); };
    if (!std::ranges::all_of(sample.keys, is_sharded)) nodes.insert(sample.server.shard_name());
  }
  return nodes.size() == 1 && !nodes.contains(spec.default_shard);
}

/// Returns why the first server of a shard must not become its primary, or "".
std::string problem_with_roles(const std::vector<KeySample>& samples) {
  std::map<std::string, const KeySample*> firsts;
  for (const KeySample& sample : samples) {
    const KeySample& first = *firsts.try_emplace(sample.server.shard_name(), &sample).first->second;
    if (first.has_sentinel) {
      return "a Sentinel still manages " + shown_address_of(first) +
             ", and would undo a failover. Send SENTINEL REMOVE to each Sentinel first";
    }
    const bool has_keys =
        sample.is_only_for_roles ? !sample.is_silent && !sample.is_empty : !sample.keys.empty();
    if (first.is_replica && !sample.is_replica && has_keys) {
      return fmt::format(
          "{} would become the primary, but it is a replica, and may lack writes of {}. List the "
          "primary first",
          shown_address_of(first), shown_address_of(sample));
    }
  }
  return {};
}

}  // namespace

std::vector<KeySample> servers_to_sample(const config::Settings& settings,
                                         const config::PoolSettings& pool) {
  const bool routes_keys =
      std::ranges::any_of(pool.rules, [](const auto& rule) { return !rule.pool.empty(); });
  const auto used = std::ranges::count(pool.backends, false, &config::BackendSettings::spare);
  // A quorum pool admits only empty servers.
  if (!has_seed(pool) || pool.is_quorum() || pool.distribution == ring::Distribution::kRandom ||
      (used < 2 && !routes_keys)) {
    return {};
  }
  std::vector<KeySample> samples;
  for (const config::BackendSettings& server :
       pool.backends | std::views::take(kMaxSampledServers)) {
    KeySample sample{.server = server, .foreign_databases = foreign_databases_of(settings, server)};
    if (!server.spare && !sample.foreign_databases.contains(server.database()))
      samples.push_back(std::move(sample));
  }
  // A few servers show a wrong ring. But any shard may have a Sentinel, or list its replica first.
  if (!pool.has_shards() || pool.protocol != config::Protocol::kRedis) return samples;
  for (const config::BackendSettings& server :
       pool.backends | std::views::drop(kMaxSampledServers)) {
    if (!server.spare) samples.push_back({.server = server, .is_only_for_roles = true});
  }
  return samples;
}

FirstStartVerdict judge_first_start(const config::PoolSettings& pool, bool may_have_served,
                                    const std::vector<KeySample>& samples) {
  const bool is_misplaced = has_other_default_shard(pool.placement_spec(), samples);
  // Marked data is never served in a wrong place, and `pool adopt` gives it its old ring. But no
  // mark has the default shard.
  const bool is_marked = std::ranges::any_of(samples, &KeySample::has_mark);
  if (is_marked && !is_misplaced) return {};
  if (std::string why = problem_with_roles(samples);
      pool.has_shards() && !is_marked && !why.empty())
    return {.text = std::move(why), .refuses = true, .is_of_roles = true};
  const std::vector<ring::RingNode> nodes = pool.ring_nodes();
  const auto placement = ring::Placement::build(pool.placement_spec(), nodes);
  const std::vector<cluster::PrefixRule> rules = pool.prefix_rules();
  FirstStartVerdict verdict;
  size_t max_hidden = 0;
  bool has_served = false;
  std::set<std::string> empty_nodes;
  for (const KeySample& sample : samples) {
    if (sample.is_empty) empty_nodes.insert(sample.server.shard_name());
  }
  size_t missed_at_empty = 0;
  for (const KeySample& sample : samples) {
    size_t hidden = 0;
    size_t hidden_in_own = 0;
    std::string cause;
    for (size_t i = 0; i < sample.keys.size(); ++i) {
      const std::string& key = sample.keys[i];
      const cluster::PrefixRule* rule = cluster::rule_for(rules, key);
      const auto owner = placement.explain(key).node;
      if (rule != nullptr && !rule->pool.empty()) {
        cause = "a rule sends them to pool " + rule->pool;
      } else if (owner && nodes[*owner].name != sample.server.shard_name()) {
        missed_at_empty += empty_nodes.count(nodes[*owner].name);
        cause =
            !placement.spec().is_sharded(key)
                ? "they are outside sharded_prefixes, and default_shard does not name this server"
                : "the ring looks for them at other servers. A primary and its replica are written "
                  "backends = [[A, B]], with consistency = \"all\" or \"async\"; a former proxy or "
                  "client needs the same hash, distribution and names";
      } else if (sample.only_here.size() >= kKeysOfOwnShard && sample.only_here.contains(key)) {
        cause =
            "the primary of its shard lacks them. Servers with different keys are written "
            "backends = [A, B]";
      } else {
        continue;
      }
      ++hidden;
      if (i < sample.keys_of_own_database) ++hidden_in_own;
    }
    // Another program may use another database of a server that has served.
    has_served = has_served || hidden * kKeysForOneOrphan < sample.keys.size() ||
                 hidden_in_own * kKeysForOneOrphan < sample.keys_of_own_database;
    if (hidden <= max_hidden) continue;
    max_hidden = hidden;
    verdict.text = fmt::format("it would hide {} of the {} that were sampled on {}, because {}",
                               base::format_count(hidden), base::counted(sample.keys.size(), "key"),
                               shown_address_of(sample), cause);
  }
  const bool may_refuse = pool.on_eject != config::OnEject::kRehash;
  const auto locked = std::ranges::find_if(samples, &KeySample::refuses_login);
  if (max_hidden == 0 && may_refuse && !may_have_served && locked != samples.end()) {
    return {"it may hide keys, because " + shown_address_of(*locked) +
                " refuses the login, and so its keys cannot be checked",
            true};
  }
  const bool is_first = !may_have_served || (!has_served && missed_at_empty >= kKeysOfUnusedServer);
  if (is_marked && max_hidden != 0)
    verdict.text += ". If this proxy joins a running cluster, that has the setting";
  const bool is_reordered = is_misplaced && (pool.default_shard.empty() || is_marked);
  verdict.refuses = max_hidden != 0 && may_refuse && (is_first || is_reordered);
  return verdict;
}

std::vector<KeySample> servers_with_db_zero(const config::Settings& settings,
                                            const config::PoolSettings& pool) {
  if (pool.is_quorum() || pool.discovery == config::Discovery::kCluster ||
      std::ranges::none_of(pool.backends, [](const auto& one) { return one.db == 0U; }) ||
      std::ranges::any_of(pool.backends, [](const auto& one) { return one.database() != 0; })) {
    return {};
  }
  std::vector<KeySample> samples;
  for (size_t i = 0; i < std::min(pool.backends.size(), kMaxSampledServers); ++i)
    samples.push_back({pool.backends[i], foreign_databases_of(settings, pool.backends[i])});
  return samples;
}

std::optional<DbZeroVerdict> judge_db_zero(const std::vector<KeySample>& samples) {
  const std::string rule = "db = 0 lets clients use only database 0, unlike in release 0.3.0, and ";
  std::optional<DbZeroVerdict> verdict;
  for (const KeySample& sample : samples) {
    for (const auto& [database, keys] : sample.databases) {
      if (database == 0 || sample.foreign_databases.contains(database)) continue;
      return DbZeroVerdict{fmt::format("{}{} has {} in database {}", rule, shown_address_of(sample),
                                       base::counted(keys, "key"), database),
                           true};
    }
    // The stream of a primary has SELECT, and so have the connections of a backend with a `db`.
    if (sample.has_run_select && !sample.is_replica &&
        sample.foreign_databases.upper_bound(0) == sample.foreign_databases.end())
      verdict = {rule + "a client of " + shown_address_of(sample) + " has used SELECT"};
  }
  return verdict;
}

}  // namespace quorate::control
