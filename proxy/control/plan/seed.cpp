#include "proxy/control/plan/seed.h"

#include <algorithm>

#include "consensus/cluster/shard_name.h"
#include "proxy/config/address.h"
#include "proxy/config/dns_names.h"
#include "proxy/config/login.h"

namespace quorate::control {

namespace {

uint32_t milliseconds(base::Duration duration) {
  return static_cast<uint32_t>(std::chrono::ceil<std::chrono::milliseconds>(duration).count());
}

cluster::OnEject on_eject_of(config::OnEject on_eject) {
  switch (on_eject) {
    case config::OnEject::kKeep: return cluster::OnEject::kKeep;
    case config::OnEject::kRehash: return cluster::OnEject::kRehash;
    case config::OnEject::kSpare: return cluster::OnEject::kSpare;
  }
  return cluster::OnEject::kKeep;
}

void add_prefix_differences(const config::Settings& settings, const config::PoolSettings& pool,
                            const cluster::PoolSpec& agreed, std::vector<std::string>& found) {
  const std::string where = "pool " + pool.name + ": ";
  const std::vector<cluster::PrefixRule> own = pool.prefix_rules();
  for (const cluster::PrefixRule& rule : own) {
    if (std::ranges::count(agreed.prefixes, rule) != 0) continue;
    found.push_back(where + "the configuration file has a rule for " + to_string(rule) +
                    ", which the cluster does not have; delete it, or run quorate pool rule add");
  }
  for (const cluster::PrefixRule& rule : agreed.prefixes) {
    if (std::ranges::count(own, rule) != 0) continue;
    const bool lacks_pool =
        !rule.pool.empty() &&
        std::ranges::count(settings.pools, rule.pool, &config::PoolSettings::name) == 0;
    found.push_back(where + "the rule for " + to_string(rule) +
                    " is in the cluster, but not in the configuration file" +
                    (lacks_pool ? "; the file lacks that pool, so these keys are refused" : ""));
  }
}

/// Returns why a quorum pool of the cluster cannot get the hash of the file, or an empty text.
std::string fixed_hash(const config::PoolSettings& pool, const cluster::PoolSpec& agreed) {
  if (!agreed.is_quorum() || agreed.placement.hash == pool.hash) return {};
  return "pool " + pool.name + ": the cluster uses hash \"" +
         std::string(ring::name_of(agreed.placement.hash)) +
         "\", and the hash of a quorum pool cannot change; change the file, or create a new pool "
         "and run quorate import";
}

}  // namespace

cluster::BackendSpec spec_of(const config::BackendSettings& backend) {
  return {.name = backend.name,
          .address = backend.address.text(),
          .zone = backend.zone,
          .weight = backend.weight,
          .spare = backend.spare,
          .shard = backend.shard,
          .replicate_from = backend.replicate_from ? backend.replicate_from->text() : ""};
}

cluster::DefinePool seed_of(const config::PoolSettings& pool,
                            const config::ClusterSettings& cluster) {
  cluster::DefinePool seed;
  seed.only_if_absent = true;
  cluster::PoolSpec& spec = seed.spec;
  spec.name = pool.name;
  spec.protocol = pool.protocol;
  spec.consistency = pool.consistency;
  spec.replicas = pool.replicas;
  spec.bounded_loss = pool.bounded_loss;
  spec.prefixes = pool.prefix_rules();
  spec.on_eject = on_eject_of(pool.on_eject);
  spec.min_up = pool.min_up;
  spec.placement = pool.placement_spec();
  spec.detection.interval_ms = milliseconds(cluster.probe_interval);
  spec.detection.deadline_ms = milliseconds(cluster.probe_timeout);
  spec.detection.count = cluster.probe_failures;
  spec.detection.readmit_count = pool.readmit_after;
  for (const config::BackendSettings& backend : pool.backends) {
    if (!config::is_expanded(pool, backend)) seed.backends.push_back(spec_of(backend));
  }
  return seed;
}

std::string withheld_password(const config::Settings& settings, const std::string& pool_name,
                              const std::string& name, const std::string& address) {
  const auto pool = std::ranges::find(settings.pools, pool_name, &config::PoolSettings::name);
  const auto parsed = config::parse_address(address);
  if (pool == settings.pools.end() || !parsed.ok()) return {};
  if (!config::login_for(*pool, parsed.value(), name).withheld) return {};
  const bool lacks_tls = pool->backends.front().address.tls && !pool->backend_tls;
  return "pool " + pool->name + ": " + address + " is sent no password: " +
         (lacks_tls ? "add it to backends, or set backend_tls and password_hosts,"
                    : "add its host to password_hosts, or its address to backends,") +
         " in the file of each proxy, and reload";
}

std::vector<std::string> withheld_passwords(const config::Settings& settings,
                                            const cluster::ClusterMap& map) {
  std::vector<std::string> warnings;
  for (const auto& [serial, backend] : map.backends) {
    if (backend.state == cluster::BackendState::kRemoved) continue;
    std::string warning = withheld_password(settings, map.pools.at(backend.pool).spec.name,
                                            backend.spec.name, backend.spec.address);
    if (!warning.empty()) warnings.push_back(std::move(warning));
  }
  return warnings;
}

std::string refusal_for_reload(const config::Settings& running, const config::Settings& wanted,
                               const cluster::ClusterMap& map) {
  for (const config::PoolSettings& pool : wanted.pools) {
    if (!running.cluster.grouped()) {
      if (!wanted.cluster.grouped() || !(pool.is_quorum() || pool.has_shards())) continue;
      return "pool " + pool.name +
             " needs the [cluster], which needs quorate upgrade, or a restart";
    }
    const cluster::Pool* agreed = map.find_pool(pool.name);
    const auto old = std::ranges::find(running.pools, pool.name, &config::PoolSettings::name);
    if (agreed != nullptr && old != running.pools.end() && old->hash != pool.hash) {
      if (std::string why = fixed_hash(pool, agreed->spec); !why.empty()) return why;
    }
    const bool was_so = old != running.pools.end() && old->protocol == pool.protocol;
    if (agreed == nullptr || agreed->spec.protocol == pool.protocol || was_so) continue;
    return "the cluster has a pool " + pool.name +
           " with another protocol: delete the pool from each file, reload, and run quorate pool "
           "remove -p " +
           pool.name + " first";
  }
  return {};
}

std::string wait_for_version(const config::Settings& settings, std::string_view name,
                             const cluster::ClusterMap& map) {
  const auto pool = std::ranges::find(settings.pools, name, &config::PoolSettings::name);
  if (pool == settings.pools.end() || !map.cluster) return {};
  const cluster::ClusterVersion needed =
      cluster::version_needed_by(seed_of(*pool, settings.cluster));
  if (needed <= map.cluster_version) return {};
  return "not served, because its settings need cluster version " + std::to_string(needed) +
         " and the cluster uses version " + std::to_string(map.cluster_version) +
         "; see quorate member list";
}

std::vector<std::string> differences(const config::Settings& settings,
                                     const cluster::ClusterMap& map) {
  std::vector<std::string> found = withheld_passwords(settings, map);
  for (const config::PoolSettings& pool : settings.pools) {
    const std::string where = "pool " + pool.name + ": ";
    const cluster::Pool* agreed = map.find_pool(pool.name);
    if (pool.discovery != config::Discovery::kNone && agreed == nullptr)
      continue;  // a pool with discovery does not belong in the map
    // Such a pool is created after a lookup. Without a cluster, a reload also changes it only then.
    if (pool.resolve == config::Resolve::kAll && (agreed == nullptr || !settings.cluster.grouped()))
      continue;
    if (agreed == nullptr) {
      std::string why = wait_for_version(settings, pool.name, map);
      if (why.empty()) why = "the configuration file has this pool, but the cluster does not";
      found.push_back(where + why);
      continue;
    }
    add_prefix_differences(settings, pool, agreed->spec, found);
    cluster::DefinePool seed = seed_of(pool, settings.cluster);
    seed.spec.prefixes = agreed->spec.prefixes;
    if (agreed->spec.consistency != pool.consistency && !agreed->spec.is_quorum() &&
        !pool.is_quorum()) {
      found.push_back(
          where + "the cluster uses consistency \"" + to_string(agreed->spec.consistency) +
          "\", unlike the configuration file; change the file, or run quorate pool set -p " +
          pool.name + " --consistency " + to_string(pool.consistency));
    } else if (std::string why = fixed_hash(pool, agreed->spec); !why.empty()) {
      found.push_back(std::move(why));
    } else if (agreed->spec != seed.spec) {
      found.push_back(where + "the cluster's settings differ from the configuration file");
    }
    for (const cluster::BackendSpec& spec : seed.backends) {
      const cluster::Backend* backend = map.find_backend(agreed->serial, spec.name);
      if (backend == nullptr && agreed->find_shard(spec.name) != nullptr) {
        found.push_back(where + "backend " + spec.name +
                        " has left the cluster, but its shard keeps that name: in the "
                        "configuration file, begin the list with { address = \"ANOTHER SERVER\", "
                        "shard = \"" +
                        spec.name + "\" } instead");
      } else if (backend == nullptr) {
        found.push_back(
            where + "the configuration file lists backend " + spec.name +
            ", which the cluster does not have; delete that line, or run quorate backend add" +
            (spec.shard.empty()
                 ? ""
                 : " " + spec.address + " --shard " + cluster::shown_shard_name(spec.shard)));
      } else if (!(backend->spec == spec)) {
        found.push_back(where + "backend " + spec.name +
                        " has other settings in the cluster than in the configuration file");
      }
    }
    for (const auto& [serial, backend] : map.backends) {
      if (backend.pool != agreed->serial || backend.state == cluster::BackendState::kRemoved) {
        continue;
      }
      if (config::origin_of(pool, backend.spec.name) != nullptr) continue;
      if (std::ranges::find(seed.backends, backend.spec.name, &cluster::BackendSpec::name) ==
          seed.backends.end()) {
        found.push_back(where + "backend " + backend.spec.name +
                        " is in the cluster, but not in the configuration file");
      }
    }
  }
  return found;
}

}  // namespace quorate::control
