#include "proxy/process/status/pool_export.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <vector>

#include "consensus/cluster/changes/prefix_lists.h"
#include "proxy/config/address.h"
#include "proxy/config/dns_names.h"
#include "proxy/config/policies.h"
#include "proxy/config/print.h"
#include "proxy/config/text_of.h"
#include "proxy/control/changes/operator_plan.h"
#include "proxy/control/plan/agreed_settings.h"
#include "proxy/control/plan/seed.h"

namespace quorate::process {

namespace {

std::string exported_backend(const cluster::BackendSpec& spec, const cluster::Pool& pool) {
  const auto address = config::parse_address(spec.address);
  if (!address.ok()) return config::literal(spec.address);
  config::BackendSettings backend{.address = address.value(),
                                  .name = spec.name,
                                  .weight = spec.weight,
                                  .zone = spec.zone,
                                  .spare = spec.spare,
                                  .shard = spec.shard};
  if (const auto from = config::parse_address(spec.replicate_from); from.ok()) {
    backend.replicate_from = from.value();
  }
  return config::to_toml(backend, pool.spec.placement.distribution);
}

/// Returns the entries of `backends`, in which the addresses of a DNS name are that name again.
std::vector<cluster::BackendSpec> exported_entries(const cluster::ClusterMap& map,
                                                   const cluster::Pool& pool,
                                                   const config::PoolSettings& own) {
  std::vector<cluster::BackendSpec> entries = control::definition_of(map, pool).backends;
  for (const config::BackendSettings& entry : own.backends) {
    if (!config::is_expanded(own, entry)) continue;
    const auto is_its = [&](const auto& one) { return config::origin_of(own, one.name) == &entry; };
    cluster::BackendSpec spec = control::spec_of(entry);
    if (const auto first = std::ranges::find_if(entries, is_its); first != entries.end()) {
      spec.weight = first->weight;
      spec.zone = first->zone;
      spec.spare = first->spare;
    }
    std::erase_if(entries, is_its);
    if (map.find_backend(pool.serial, entry.name) == nullptr) entries.push_back(std::move(spec));
  }
  // The order of the shards matters to some distributions.
  std::ranges::stable_sort(entries, {}, [&](const cluster::BackendSpec& one) {
    return std::ranges::find(pool.shards, shard_name_of(one), &cluster::Shard::name) -
           pool.shards.begin();
  });
  return entries;
}

/// Returns the value of `backends`, with one list for each shard. A short value has one line.
std::string exported_backends(const std::vector<cluster::BackendSpec>& entries,
                              const cluster::Pool& pool) {
  constexpr size_t kLongestLine = 88;
  std::vector<std::string> nodes;
  for (auto entry = entries.begin(); entry != entries.end();) {
    const std::string& name = shard_name_of(*entry);
    std::vector<std::string> servers = {exported_backend(*entry, pool)};
    for (++entry; entry != entries.end() && shard_name_of(*entry) == name; ++entry) {
      cluster::BackendSpec replica = *entry;  // the first server gives it its shard and its weight
      replica.shard.clear();
      replica.weight = 1;
      servers.push_back(exported_backend(replica, pool));
    }
    const bool is_list = servers.size() > 1 || has_shard_replicas(pool.spec.consistency);
    nodes.push_back(is_list ? fmt::format("[{}]", fmt::join(servers, ", ")) : servers.front());
  }
  const std::string line = fmt::format("[{}]", fmt::join(nodes, ", "));
  return line.size() <= kLongestLine ? line : fmt::format("[\n  {},\n]", fmt::join(nodes, ",\n  "));
}

/// Returns the line of `listen`, unless it has a secret or names a TLS profile.
std::string exported_listen(const config::PoolSettings& own) {
  std::vector<std::string> addresses;
  for (const config::Address& address : own.listen) {
    if (address.tls || own.secrets.contains("listen")) return {};
    addresses.push_back(config::toml_of(address));
  }
  if (addresses.size() > 1) return fmt::format("listen = [{}]\n", fmt::join(addresses, ", "));
  return addresses.empty() ? "" : "listen = " + addresses.front() + "\n";
}

/// Removes the exceptions that exempt no key. They exist between two steps, and in no valid file.
std::string drop_unused_exceptions(cluster::KeyPolicies& policies) {
  std::string comments;
  for (const cluster::ExceptionList& list : cluster::kExceptionLists) {
    cluster::KeyPolicies without = policies;
    (without.*list.prefixes).clear();
    for (const std::string& prefix : std::vector(list.in(policies))) {
      const auto is_listed = [&](const cluster::KeyPolicies& in) {
        return list.feature ? in.of(prefix).stage(*list.feature).has_value()
                            : in.lease_prefix_number(prefix) != 0;
      };
      if (is_listed(without) && !is_listed(policies)) continue;
      std::erase(policies.*list.prefixes, prefix);
      comments +=
          fmt::format("# {} in {} exempts no key now, and `quorate apply` would remove it.\n",
                      config::toml_string(prefix), list.key);
    }
  }
  return comments;
}

/// A file has one stage for each list. The highest stage stores no plaintext when it is applied.
std::string exported_policies(cluster::KeyPolicies policies) {
  std::string text = drop_unused_exceptions(policies);
  for (const auto feature : {cluster::Feature::kCompress, cluster::Feature::kEncrypt}) {
    const cluster::KeyPolicy all = policies.of_any_key("");
    const auto highest = feature == cluster::Feature::kEncrypt ? all.encrypt : all.compress;
    if (!highest) continue;
    std::vector<std::string> prefixes;
    for (const cluster::ListedPrefix& listed : policies.prefixes) {
      if (listed.feature != feature) continue;
      prefixes.push_back(listed.prefix);
      if (listed.stage == highest) continue;
      text += fmt::format("# {} is in the stage \"{}\", and `quorate apply` would raise it.\n",
                          config::toml_string(listed.prefix), to_string(listed.stage));
    }
    text += fmt::format("{0}_prefixes = {1}\n{0} = \"{2}\"\n", config::stage_key(feature),
                        config::toml_of(prefixes), config::stage_word(feature, highest));
  }
  for (const cluster::PrefixList& list : cluster::kPrefixLists) {
    if (!list.in(policies).empty())
      text += fmt::format("{} = {}\n", list.key, config::toml_of(list.in(policies)));
  }
  for (const cluster::ExceptionList& list : cluster::kExceptionLists) {
    if (!list.in(policies).empty())
      text += fmt::format("{} = {}\n", list.key, config::toml_of(list.in(policies)));
  }
  std::vector<std::string> ids;
  ids.reserve(policies.key_ids.size());
  for (const cluster::KeyId id : policies.key_ids)
    ids.push_back(std::string(config::kKeyIdMark) + to_string(id));
  if (ids.empty()) return text;
  return text + "encrypt_keys = " + config::toml_of(ids) +
         "  # only ids: in a proxy's own file, keep the line that has the keys\n";
}

std::string exported_pool(const cluster::ClusterMap& map, const cluster::Pool& pool,
                          const config::Settings& settings) {
  const cluster::PoolSpec& spec = pool.spec;
  const auto listed = std::ranges::find(settings.pools, spec.name, &config::PoolSettings::name);
  const config::PoolSettings usual =
      config::default_pool(spec.protocol, spec.placement.distribution);
  const config::PoolSettings& own = listed != settings.pools.end() ? *listed : usual;
  std::string text =
      fmt::format("\n[pool.{}]\nprotocol = {}\n", spec.name, config::toml_of(spec.protocol));
  text += exported_listen(own);
  const auto add = [&text](std::string_view key, const auto& value, const auto& unless) {
    if (value != unless) text += fmt::format("{} = {}\n", key, config::toml_of(value));
  };
  add("consistency", spec.consistency, usual.consistency);
  add("replicas", spec.replicas, usual.replicas);
  if (!trusts_servers(spec.consistency)) {
    text += fmt::format(
        "mac_key = \"{}{}\"  # only the id: in a proxy's own file, keep the line that has the "
        "key\n",
        config::kKeyIdMark, to_string(spec.mac_key_id));
  }
  const cluster::PoolSpec defaults = control::seed_of(usual, {}).spec;
  for (const control::AgreedSetting& setting : control::agreed_settings()) {
    // The distribution decides the default of the hash. So it comes first, and `usual` has it.
    if (setting.key == "hash")
      add("distribution", spec.placement.distribution, ring::Distribution::kRing);
    if (setting.differs(spec, defaults))
      text += setting.key + " = " + setting.toml_text(spec) + "\n";
  }
  add("resolve", own.resolve, usual.resolve);
  text += "backends = " + exported_backends(exported_entries(map, pool, own), pool) + "\n";
  text += exported_policies(spec.policies);
  for (const cluster::PrefixRule& rule : spec.prefixes) {
    text += fmt::format("[[pool.{}.rule]]\nprefix = {}\n", spec.name, config::literal(rule.prefix));
    add("pool", rule.pool, "");
    if (rule.pool.empty()) text += "consistency = " + config::toml_of(rule.consistency) + "\n";
  }
  return text;
}

}  // namespace

std::optional<std::string> export_pools(const cluster::ClusterMap& map,
                                        const config::Settings& settings, std::string_view name) {
  if (!name.empty() && map.find_pool(name) == nullptr) return std::nullopt;
  std::string text = fmt::format(
      "# The agreed pools at epoch {}, as `quorate apply` takes them. A proxy's own file also "
      "needs\n"
      "# its other keys: TLS, limits, timeouts, and the user, password and db of each backend.\n",
      map.epoch);
  for (const auto& [serial, pool] : map.pools) {
    if (name.empty() || pool.spec.name == name) text += exported_pool(map, pool, settings);
  }
  return text;
}

}  // namespace quorate::process
