#include "proxy/control/plan/seed.h"

#include <algorithm>

#include "proxy/config/address.h"
#include "proxy/config/dns_names.h"
#include "proxy/config/login.h"
#include "proxy/control/plan/agreed_settings.h"

namespace quorate::control {

namespace {

/// Returns true if only the order of the backends would give the keys that are not sharded another
/// server.
bool reorders_default_shard(const config::PoolSettings& old, const config::PoolSettings& pool) {
  const ring::PlacementSpec next = pool.placement_spec();
  const std::vector<ring::RingNode> nodes = old.ring_nodes();
  const std::string former =
      nodes.size() == 1 ? nodes.front().name : old.placement_spec().default_shard;
  return !next.shards_all_keys() && pool.default_shard.empty() && next.default_shard != former &&
         std::ranges::contains(pool.ring_nodes(), former, &ring::RingNode::name);
}

}  // namespace

std::optional<std::string> refusal_for_hash(const config::PoolSettings& pool,
                                            const cluster::PoolSpec& agreed) {
  if (!agreed.is_quorum() || agreed.placement.hash == pool.hash) return std::nullopt;
  return "pool " + pool.name + ": the cluster uses hash \"" +
         std::string(ring::name_of(agreed.placement.hash)) +
         "\", and the hash of a quorum pool cannot change; change the file, or create a new pool "
         "and run quorate import";
}

std::optional<std::string> refusal_for_mac_key(const cluster::PoolSpec& agreed,
                                               cluster::KeyId in_file) {
  if (trusts_servers(agreed.consistency) || agreed.mac_key_id == in_file) return std::nullopt;
  return "its mac_key cannot change: the cluster uses the key with the id " +
         to_string(agreed.mac_key_id) + ", and the file has " +
         (in_file == cluster::KeyId{} ? "none" : to_string(in_file)) +
         "; put the pool's key into the file, or add a pool with another name, and copy the keys "
         "with quorate backup and quorate restore";
}

bool has_seed(const config::PoolSettings& pool) {
  return pool.discovery == config::Discovery::kNone && pool.resolve != config::Resolve::kAll;
}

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
  spec.mac_key_id = pool.mac_key_id();
  spec.prefixes = pool.prefix_rules();
  spec.policies = pool.policies();
  copy_agreed_settings(pool, spec);
  // Health uses the file's probe settings, which allow values that the map refuses.
  if (!cluster.may_vote()) spec.detection = {.readmit_count = spec.detection.readmit_count};
  for (const config::BackendSettings& backend : pool.backends) {
    if (!config::is_expanded(pool, backend)) seed.backends.push_back(spec_of(backend));
  }
  return seed;
}

std::optional<std::string> withheld_password(const config::Settings& settings,
                                             const std::string& pool_name, const std::string& name,
                                             const std::string& address) {
  const config::PoolSettings* pool = settings.find_pool(pool_name);
  const auto parsed = config::parse_address(address);
  if (pool == nullptr || !parsed.ok()) return std::nullopt;
  if (!config::login_for(*pool, parsed.value(), name).withheld) return std::nullopt;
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
    auto warning = withheld_password(settings, map.pools.at(backend.pool).spec.name,
                                     backend.spec.name, backend.spec.address);
    if (warning) warnings.push_back(std::move(*warning));
  }
  return warnings;
}

std::optional<std::string> refusal_for_reload(const config::Settings& running,
                                              const config::Settings& wanted,
                                              const cluster::ClusterMap& map) {
  for (const config::PoolSettings& pool : wanted.pools) {
    const config::PoolSettings* old = running.find_pool(pool.name);
    if (!running.cluster.grouped()) {
      if (old != nullptr && reorders_default_shard(*old, pool)) {
        return "pool " + pool.name +
               ": another backend is first now, and lacks the keys that are not sharded; set "
               "default_shard to the backend that has them";
      }
      if (!wanted.cluster.grouped() || !(pool.is_quorum() || pool.has_shards())) continue;
      return "pool " + pool.name +
             " needs the [cluster], which needs quorate upgrade, or a restart";
    }
    const cluster::Pool* agreed = map.find_pool(pool.name);
    if (agreed != nullptr && old != nullptr && old->hash != pool.hash) {
      if (auto why = refusal_for_hash(pool, agreed->spec)) return why;
    }
    // A running coordinator keeps its key, so only a start can bring a wrong key.
    if (agreed != nullptr && (old == nullptr || old->mac_key != pool.mac_key)) {
      const auto why = refusal_for_mac_key(agreed->spec, pool.mac_key_id());
      if (why) return "pool " + pool.name + ": " + *why;
    }
    const bool was_so = old != nullptr && old->protocol == pool.protocol;
    if (agreed == nullptr || agreed->spec.protocol == pool.protocol || was_so) continue;
    return "the cluster has a pool " + pool.name +
           " with another protocol: delete the pool from each file, reload, and run quorate pool "
           "remove -p " +
           pool.name + " first";
  }
  return std::nullopt;
}

std::optional<std::string> wait_for_version(const config::Settings& settings, std::string_view name,
                                            const cluster::ClusterMap& map) {
  const config::PoolSettings* pool = settings.find_pool(name);
  if (pool == nullptr || !map.cluster) return std::nullopt;
  const cluster::ClusterVersion needed =
      cluster::version_needed_by(seed_of(*pool, settings.cluster));
  if (needed <= map.cluster_version) return std::nullopt;
  return "not served, because its settings need cluster version " + std::to_string(needed) +
         " and the cluster uses version " + std::to_string(map.cluster_version) +
         "; see quorate member list";
}

}  // namespace quorate::control
