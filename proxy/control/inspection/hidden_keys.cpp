#include "proxy/control/inspection/hidden_keys.h"

#include <fmt/format.h>

#include <algorithm>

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

/// Returns true if another backend may have written keys into the same database.
bool shares_database(const config::Settings& settings, const config::BackendSettings& server) {
  return std::ranges::any_of(settings.pools, [&](const config::PoolSettings& pool) {
    return std::ranges::any_of(pool.backends, [&](const config::BackendSettings& other) {
      return &other != &server && other.db == server.db &&
             other.address.port == server.address.port &&
             other.address.text() == server.address.text();
    });
  });
}

}  // namespace

std::vector<config::BackendSettings> servers_to_sample(const config::Settings& settings,
                                                       const config::PoolSettings& pool) {
  const bool routes_keys =
      std::ranges::any_of(pool.rules, [](const auto& rule) { return !rule.pool.empty(); });
  const auto used = std::ranges::count(pool.backends, false, &config::BackendSettings::spare);
  // A quorum pool admits only empty servers.
  if (!has_seed(pool) || pool.is_quorum() || pool.distribution == ring::Distribution::kRandom ||
      (used < 2 && !routes_keys)) {
    return {};
  }
  std::vector<config::BackendSettings> servers;
  for (size_t i = 0; i < std::min(pool.backends.size(), kMaxSampledServers); ++i) {
    const config::BackendSettings& server = pool.backends[i];
    if (!server.spare && !shares_database(settings, server)) servers.push_back(server);
  }
  return servers;
}

FirstStartVerdict judge_first_start(const config::PoolSettings& pool, bool may_have_served,
                                    const std::vector<KeySample>& samples) {
  // Marked data is never served in a wrong place, and `pool adopt` gives it its old ring.
  if (std::ranges::any_of(samples, &KeySample::has_mark)) return {};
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
    std::string cause;
    for (const std::string& key : sample.keys) {
      const cluster::PrefixRule* rule = cluster::rule_for(rules, key);
      const auto owner = placement.explain(key).node;
      if (rule != nullptr && !rule->pool.empty()) {
        cause = "a rule sends them to pool " + rule->pool;
      } else if (owner && nodes[*owner].name != sample.server.shard_name()) {
        missed_at_empty += empty_nodes.count(nodes[*owner].name);
        cause =
            "the ring looks for them at other servers. A primary and its replica are written "
            "backends = [[A, B]], with consistency = \"all\" or \"async\"; a former proxy or "
            "client needs the same hash, distribution and "
            "names";
      } else if (sample.only_here.size() >= kKeysOfOwnShard && sample.only_here.contains(key)) {
        cause =
            "the primary of its shard lacks them. Servers with different keys are written "
            "backends = [A, B]";
      } else {
        continue;
      }
      ++hidden;
    }
    has_served = has_served || hidden * kKeysForOneOrphan < sample.keys.size();
    if (hidden <= max_hidden) continue;
    max_hidden = hidden;
    const bool is_secret = sample.server.secrets.contains("address");
    verdict.text = fmt::format("it would hide {} of the {} that were sampled on {}, because {}",
                               base::format_count(hidden), base::counted(sample.keys.size(), "key"),
                               is_secret ? "a server" : sample.server.address.text(), cause);
  }
  const bool is_first = !may_have_served || (!has_served && missed_at_empty >= kKeysOfUnusedServer);
  verdict.refuses = max_hidden != 0 && pool.on_eject != config::OnEject::kRehash && is_first;
  return verdict;
}

}  // namespace quorate::control
