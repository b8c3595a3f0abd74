#include "proxy/control/apply/drift.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <map>
#include <utility>

#include "consensus/cluster/changes/prefix_lists.h"
#include "consensus/cluster/cluster_codec.h"
#include "consensus/cluster/shard_name.h"
#include "consensus/ring/ring_name.h"
#include "proxy/config/dns_names.h"
#include "proxy/config/policies.h"
#include "proxy/config/text_of.h"
#include "proxy/control/changes/operator_plan.h"
#include "proxy/control/plan/agreed_settings.h"
#include "proxy/control/plan/seed.h"

namespace quorate::control {

namespace {

std::vector<PoolNode> nodes_of_backends(const std::vector<cluster::BackendSpec>& backends) {
  std::vector<PoolNode> nodes;
  std::map<std::string_view, size_t> places;
  for (const cluster::BackendSpec& backend : backends) {
    const auto [place, is_new] = places.try_emplace(shard_name_of(backend), nodes.size());
    if (is_new) nodes.push_back({shard_name_of(backend), {}});
    nodes[place->second].servers.push_back(backend);
  }
  return nodes;
}

/// Returns the index in `current` for each node of `wanted`. The same name with a common server
/// counts most, then a common server, then the same name.
std::vector<std::optional<size_t>> match_nodes(const std::vector<PoolNode>& current,
                                               const std::vector<PoolNode>& wanted) {
  std::map<std::string_view, size_t> by_name;
  std::multimap<std::string_view, size_t> by_address;
  for (size_t i = 0; i < current.size(); ++i) {
    by_name[current[i].name] = i;
    for (const auto& server : current[i].servers) by_address.emplace(server.address, i);
  }
  std::vector<std::optional<size_t>> matches(wanted.size());
  std::vector<bool> is_taken(current.size());
  const auto match = [&](size_t node, size_t candidate) {
    if (matches[node] || is_taken[candidate]) return;
    matches[node] = candidate;
    is_taken[candidate] = true;
  };
  for (const bool needs_name : {true, false}) {
    for (size_t i = 0; i < wanted.size(); ++i) {
      for (const auto& server : wanted[i].servers) {
        for (auto [one, end] = by_address.equal_range(server.address); one != end; ++one) {
          if (!needs_name || current[one->second].name == wanted[i].name) match(i, one->second);
        }
      }
    }
  }
  for (size_t i = 0; i < wanted.size(); ++i) {
    if (by_name.contains(wanted[i].name)) match(i, by_name.at(wanted[i].name));
  }
  return matches;
}

std::set<std::string> secrets_of(const config::PoolSettings& pool) {
  std::set<std::string> secrets;
  for (const config::BackendSettings& entry : pool.backends) {
    const cluster::BackendSpec spec = spec_of(entry);
    for (const auto& [key, value] : {std::pair{"address", spec.address},
                                     {"name", spec.name},
                                     {"zone", spec.zone},
                                     {"shard", spec.shard},
                                     {"replicate_from", spec.replicate_from}}) {
      if (entry.secrets.contains(key)) secrets.insert(value);
    }
  }
  for (const config::RuleSettings& rule : pool.rules) {
    if (!rule.secrets.names.empty())
      secrets.insert(to_string(cluster::PrefixRule{rule.prefix, rule.consistency, rule.pool}));
  }
  for (const cluster::ListedPrefix& listed : pool.policies().prefixes) {
    if (pool.secrets.contains(config::stage_key(listed.feature) + "_prefixes"))
      secrets.insert(config::toml_string(listed.prefix));
  }
  const ring::PlacementSpec placement = pool.placement_spec();
  if (pool.secrets.contains("sharded_prefixes"))
    secrets.insert(config::text_of(placement.sharded_prefixes));
  if (pool.secrets.contains("default_shard") || secrets.contains(placement.default_shard))
    secrets.insert(config::text_of(placement.default_shard));
  const cluster::KeyPolicies policies = pool.policies();
  for (const cluster::PrefixList& list : cluster::kPrefixLists) {
    if (!pool.secrets.contains(list.key)) continue;
    for (const std::string& prefix : list.in(policies)) secrets.insert(config::toml_string(prefix));
  }
  for (const cluster::ExceptionList& list : cluster::kExceptionLists) {
    if (!pool.secrets.contains(list.key)) continue;
    for (const std::string& prefix : list.in(policies)) secrets.insert(config::toml_string(prefix));
  }
  return secrets;
}

/// Collects the differences of one pool.
class DifferenceList {
 public:
  explicit DifferenceList(const PoolComparison& pool) : pool_(pool) {}

  std::vector<Difference> take() {
    compare_settings(pool_.current, pool_.wanted);
    compare_rules("- ", pool_.current, pool_.wanted);
    compare_rules("+ ", pool_.wanted, pool_.current);
    compare_policies(pool_.current.policies, pool_.wanted.policies);
    for (const NodeMatch& node : pool_.nodes) compare_node(node);
    if (pool_.is_reordered) add("backends", "order changed");
    return std::move(found_);
  }

 private:
  void add(std::string key, std::string what) {
    found_.push_back({pool_.wanted.name, std::move(key), std::move(what)});
  }

  std::string shown(const std::string& value) const {
    return pool_.secrets.contains(value) ? "(secret)" : value;
  }

  template <class Value>
  void compare(std::string key, const Value& current, const Value& wanted) {
    if (current != wanted)
      add(std::move(key),
          shown(config::text_of(current)) + " -> " + shown(config::text_of(wanted)));
  }

  void compare_settings(const cluster::PoolSpec& current, const cluster::PoolSpec& wanted) {
    compare("protocol", current.protocol, wanted.protocol);
    compare("consistency", current.consistency, wanted.consistency);
    compare("replicas", current.replicas, wanted.replicas);
    if (current.consistency == wanted.consistency)
      compare("mac_key", "id " + to_string(current.mac_key_id),
              "id " + to_string(wanted.mac_key_id));
    for (const AgreedSetting& setting : agreed_settings()) {
      if (!setting.differs(current, wanted)) continue;
      // The default shard comes and goes with the list.
      if (setting.key == "default_shard" &&
          current.placement.shards_all_keys() != wanted.placement.shards_all_keys())
        continue;
      add(setting.key,
          shown(setting.message_text(current)) + " -> " + shown(setting.message_text(wanted)));
    }
  }

  void compare_rules(const char* sign, const cluster::PoolSpec& in,
                     const cluster::PoolSpec& other) {
    for (const cluster::PrefixRule& rule : in.prefixes) {
      if (!std::ranges::contains(other.prefixes, rule)) add("rule", sign + shown(to_string(rule)));
    }
  }

  void compare_entries(const char* key, const char* sign, const std::vector<std::string>& in,
                       const std::vector<std::string>& other) {
    for (const std::string& prefix : in) {
      if (!std::ranges::contains(other, prefix))
        add(key, sign + shown(config::toml_string(prefix)));
    }
  }

  void compare_policies(const cluster::KeyPolicies& current, const cluster::KeyPolicies& wanted) {
    for (const auto& [feature, prefix, stage] : current.prefixes) {
      const std::string key = config::stage_key(feature);
      const std::string name = shown(config::toml_string(prefix));
      const auto next = config::stage_of(wanted, feature, prefix);
      if (!next) {
        add(key + "_prefixes", "- " + name);
      } else if (next != stage) {
        add(key, fmt::format("{} -> {} (prefix {})", config::stage_word(feature, stage),
                             config::stage_word(feature, next), name));
      }
    }
    for (const auto& [feature, prefix, stage] : wanted.prefixes) {
      if (!config::stage_of(current, feature, prefix))
        add(config::stage_key(feature) + "_prefixes", "+ " + shown(config::toml_string(prefix)));
    }
    for (const cluster::PrefixList& list : cluster::kPrefixLists) {
      compare_entries(list.key, "- ", list.in(current), list.in(wanted));
      compare_entries(list.key, "+ ", list.in(wanted), list.in(current));
    }
    for (const cluster::ExceptionList& list : cluster::kExceptionLists) {
      compare_entries(list.key, "- ", list.in(current), list.in(wanted));
      compare_entries(list.key, "+ ", list.in(wanted), list.in(current));
    }
    if (current.key_ids == wanted.key_ids) return;
    add("encrypt_keys", fmt::format("ids [{}] -> [{}]", config::ids_text(current.key_ids),
                                    config::ids_text(wanted.key_ids)));
  }

  void list_servers(const char* sign, const std::optional<PoolNode>& in,
                    const std::optional<PoolNode>& other, const PoolNode& named) {
    if (!in) return;
    const std::string& name = named.name;
    for (const cluster::BackendSpec& server : in->servers) {
      if (other && other->find(server.address) != nullptr) continue;
      std::string what = sign + shown(server.address);
      if (pool_.has_shards) {
        what += named.shown_name.empty() ? " (new shard " + shown(name) + ")"
                                         : " (shard " + shown(named.shown_name) + ")";
      } else if (name != server.address) {
        what += " (name " + shown(name) + ")";
      }
      add("backends", std::move(what));
    }
  }

  void compare_node(const NodeMatch& node) {
    const PoolNode& named = node.current ? *node.current : *node.wanted;
    list_servers("- ", node.current, node.wanted, named);
    list_servers("+ ", node.wanted, node.current, named);
    if (!node.current || !node.wanted) return;
    const auto key = [this](const cluster::BackendSpec& server, const char* field) {
      return fmt::format("backends[{}].{}", shown(server.address), field);
    };
    const cluster::BackendSpec& first = node.wanted->servers.front();
    if (node.is_renamed) compare(key(first, "name"), named.name, node.wanted->name);
    compare(key(first, "weight"), node.current->servers.front().weight, first.weight);
    for (const cluster::BackendSpec& wanted : node.wanted->servers) {
      const cluster::BackendSpec* current = node.current->find(wanted.address);
      if (current == nullptr) continue;
      compare(key(wanted, "zone"), current->zone, wanted.zone);
      compare(key(wanted, "spare"), current->spare, wanted.spare);
      compare(key(wanted, "replicate_from"), current->replicate_from, wanted.replicate_from);
    }
  }

  const PoolComparison& pool_;
  std::vector<Difference> found_;
};

/// Returns the name that the default shard has in the map, or will get there. Unless a node of the
/// file is `named`, the present one stays. A pool that needs a new one prefers a node that has keys
/// already.
std::string wanted_default_shard(const PoolComparison& pool, const std::string& named) {
  const auto rank = [&](const NodeMatch& node) {
    if (!node.wanted || node.wanted->servers.front().spare) return 4;
    if (node.wanted->name == named) return 0;
    if (!node.current || node.current->servers.front().spare) return 3;
    return node.current->name == pool.current.placement.default_shard ? 1 : 2;
  };
  const auto best = std::ranges::min_element(pool.nodes, {}, rank);
  return best == pool.nodes.end() ? "" : (best->current ? best->current : best->wanted)->name;
}

/// A new cluster, and `quorate ring --config`, would take another default shard from such a file.
std::optional<std::string> warning_for_default_shard(const config::Settings& file,
                                                     const config::PoolSettings& pool,
                                                     const cluster::ClusterMap& map,
                                                     const cluster::Pool& agreed) {
  if (agreed.spec.placement.shards_all_keys()) return std::nullopt;
  const PoolComparison both = compare_pool(file, pool, map, agreed);
  if (both.default_shard == wanted_default_shard(both, pool.placement_spec().default_shard))
    return std::nullopt;
  return "pool " + pool.name +
         ": the default shard is not the first one of the file; add the default_shard that quorate "
         "pool export shows";
}

/// Returns false while a member has not told the pools of its file.
bool knows_all_files(const cluster::ClusterMap& map) {
  return std::ranges::all_of(map.members, [](const auto& entry) {
    return entry.second.has_named_pools || entry.second.role == cluster::MemberRole::kObserver;
  });
}

}  // namespace

const cluster::BackendSpec* PoolNode::find(const std::string& address) const {
  const auto found = std::ranges::find(servers, address, &cluster::BackendSpec::address);
  return found != servers.end() ? &*found : nullptr;
}

bool has_own_name(const PoolNode& node, ring::Distribution distribution) {
  return std::ranges::none_of(node.servers, [&](const cluster::BackendSpec& server) {
    return ring::ring_name(distribution, server.address) == node.name;
  });
}

PoolComparison compare_pool(const config::Settings& file, const config::PoolSettings& pool,
                            const cluster::ClusterMap& map, const cluster::Pool& agreed) {
  const cluster::DefinePool seed = seed_of(pool, file.cluster);
  PoolComparison result{.current = agreed.spec,
                        .wanted = seed.spec,
                        .has_shards = !agreed.shards.empty() || pool.has_shards(),
                        .nodes = {},
                        .secrets = secrets_of(pool)};
  // A pool on its way to `none` differs from every file: `apply` waits for it, or takes it back.
  if (agreed.spec.is_becoming_none && seed.spec.consistency != cluster::Consistency::kNone)
    result.current.consistency = cluster::Consistency::kNone;
  for (const AgreedSetting& setting : agreed_settings()) {
    if (file.cluster.may_vote() || !setting.is_of_probes()) continue;
    // Any other proxy has probe settings for itself. A file of pools changes those that it sets.
    const bool applies = !map.members.empty() && pool.probe_keys_to_apply.contains(setting.key);
    setting.members.set(result.wanted,
                        applies ? setting.members.in_file(pool) : setting.members.get(agreed.spec));
  }
  std::vector<cluster::BackendSpec> backends = definition_of(map, agreed).backends;
  // DNS decides which addresses an entry has. The file decides the rest.
  std::vector<NodeMatch> from_dns;
  std::erase_if(backends, [&](const cluster::BackendSpec& one) {
    const config::BackendSettings* entry = config::origin_of(pool, one.name);
    if (entry == nullptr) return false;
    cluster::BackendSpec by_file = spec_of(*entry);
    by_file.name = one.name;
    by_file.address = one.address;
    from_dns.push_back({PoolNode{one.name, {one}}, PoolNode{one.name, {by_file}}});
    return true;
  });
  std::vector<PoolNode> current = nodes_of_backends(backends);
  if (!agreed.shards.empty()) {
    std::map<std::string_view, size_t> places;
    for (const cluster::Shard& shard : agreed.shards) places.emplace(shard.name, places.size());
    std::ranges::sort(current, {}, [&](const PoolNode& node) { return places[node.name]; });
    for (PoolNode& node : current) node.shown_name = cluster::shown_shard_name(agreed, node.name);
  }
  const std::vector<PoolNode> wanted = nodes_of_backends(seed.backends);
  const auto matches = match_nodes(current, wanted);
  const ring::Distribution distribution = pool.distribution;
  std::vector<bool> stays(current.size());
  std::vector<size_t> order;  // a new node goes to the end of the ring's list
  for (size_t i = 0; i < wanted.size(); ++i) {
    NodeMatch& node = result.nodes.emplace_back(NodeMatch{.current = {}, .wanted = wanted[i]});
    if (matches[i]) {
      node.current = current[*matches[i]];
      stays[*matches[i]] = true;
      node.is_renamed = node.current->name != wanted[i].name &&
                        (!result.has_shards || has_own_name(wanted[i], distribution));
    }
    if (!wanted[i].servers.front().spare) order.push_back(matches[i].value_or(SIZE_MAX));
  }
  for (size_t i = 0; i < current.size(); ++i) {
    if (!stays[i]) result.nodes.push_back({.current = current[i], .wanted = {}});
  }
  std::ranges::move(from_dns, std::back_inserter(result.nodes));
  result.is_reordered =
      distribution == ring::Distribution::kModula && !std::ranges::is_sorted(order);
  ring::PlacementSpec& placement = result.wanted.placement;
  // Without a cluster, only the file outlasts a restart.
  const bool file_decides =
      !pool.default_shard.empty() || (map.members.empty() && !file.cluster.grouped());
  result.default_shard = wanted_default_shard(result, file_decides ? placement.default_shard : "");
  if (!placement.shards_all_keys()) placement.default_shard = result.default_shard;
  return result;
}

std::string Difference::text() const {
  return fmt::format("pool.{}{}{}: {}", pool, key.empty() ? "" : ".", key, what);
}

std::vector<Difference> differences_in(const PoolComparison& pool) {
  return DifferenceList(pool).take();
}

std::vector<std::string> other_members_with(const cluster::ClusterMap& map, const std::string& self,
                                            const std::string& pool) {
  std::vector<std::string> names;
  for (const auto& [id, member] : map.members) {
    if (member.name != self && std::ranges::contains(member.pools, pool, &cluster::FilePool::name))
      names.push_back(member.name);
  }
  return names;
}

std::vector<Difference> drift_of(const config::Settings& settings, const cluster::ClusterMap& map) {
  std::vector<Difference> found;
  for (const auto& [serial, agreed] : map.pools) {
    if (agreed.migration) continue;
    const std::string& name = agreed.spec.name;
    const config::PoolSettings* pool = settings.find_pool(name);
    if (pool == nullptr) {
      const auto members = other_members_with(map, settings.cluster.member, name);
      if (settings.cluster.grouped() && members.empty() && knows_all_files(map))
        found.push_back({name, "", "- the pool"});
    } else if (!agreed.is_released() &&
               (settings.cluster.grouped() || pool->resolve != config::Resolve::kAll)) {
      // Without a cluster, a reload changes a pool with DNS names only after a lookup.
      std::ranges::move(differences_in(compare_pool(settings, *pool, map, agreed)),
                        std::back_inserter(found));
    }
  }
  return found;
}

std::vector<std::string> file_warnings(const config::Settings& settings,
                                       const cluster::ClusterMap& map) {
  std::vector<std::string> found = withheld_passwords(settings, map);
  for (const config::PoolSettings& pool : settings.pools) {
    if (const cluster::Pool* agreed = map.find_pool(pool.name)) {
      auto why = refusal_for_hash(pool, agreed->spec);
      if (!why) why = warning_for_default_shard(settings, pool, map, *agreed);
      if (agreed->release == cluster::ReleaseStage::kReleased) {
        why = "pool " + pool.name +
              (has_seed(pool)
                   ? " was released; delete it from the file when its clients have left"
                   : " was released; when all proxies have this file, run quorate pool remove");
      } else if (agreed->is_released()) {
        why = "a release is not finished; run quorate pool release -p " + pool.name;
      }
      if (why) found.push_back(std::move(*why));
    } else if (has_seed(pool)) {
      auto why = wait_for_version(settings, pool.name, map);
      if (!why) why = "the configuration file has this pool, but the cluster does not";
      found.push_back("pool " + pool.name + ": " + *why);
    }
  }
  for (const Difference& one : drift_of(settings, map))
    found.push_back("not applied: " + one.text());
  return found;
}

std::string fingerprint_of(const cluster::ClusterMap& map) {
  std::map<std::string_view, std::string> definitions;
  for (const auto& [serial, pool] : map.pools) {
    cluster::DefinePool definition = definition_of(map, pool);
    // The addresses of a DNS name change by themselves: see config/dns_names.h.
    std::erase_if(definition.backends, [](const auto& one) { return one.name.contains('@'); });
    std::ranges::sort(definition.backends, {}, &cluster::BackendSpec::name);
    definitions[pool.spec.name] = cluster::encode(cluster::Change(std::move(definition)));
  }
  std::string bytes;
  for (const auto& [name, definition] : definitions) bytes += definition;
  return fmt::format("{:016x}", ring::hash_of(ring::HashKind::kXxh3, bytes));
}

}  // namespace quorate::control
