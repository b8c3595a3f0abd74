#include "proxy/config/settings.h"

#include <algorithm>
#include <iterator>
#include <sstream>

#include "consensus/base/text.h"
#include "consensus/cluster/shard_name.h"
#include "consensus/ring/ring_name.h"
#include "proxy/config/policies.h"

namespace quorate::config {

std::string Address::text() const {
  if (is_unix()) return "unix:" + path;
  const bool v6 = host.contains(':');
  return (v6 ? "[" + host + "]" : host) + ":" + std::to_string(port);
}

std::vector<std::string> tokens_in(const std::string& text) {
  std::istringstream words(text);
  return {std::istream_iterator<std::string>(words), {}};
}

bool is_member_name(std::string_view name) {
  constexpr size_t kLongest = 64;
  return !name.empty() && name.size() <= kLongest &&
         std::ranges::all_of(name, [](char c) { return base::is_name_character(c) || c == '.'; });
}

std::optional<Address> ClusterSettings::own_address() const {
  if (advertise) return advertise;
  for (const BootstrapMember& founder : bootstrap) {
    if (founder.name == member) return founder.address;
  }
  return listen;
}

cluster::KeyPolicies PoolSettings::policies() const {
  cluster::KeyPolicies policies;
  for (const std::string& prefix : compress_prefixes) {
    policies.prefixes.push_back(
        {cluster::Feature::kCompress, prefix,
         compress == Compress::kOn ? RolloutStage::kWrite : RolloutStage::kRead});
  }
  for (const std::string& prefix : encrypt_prefixes) {
    policies.prefixes.push_back({cluster::Feature::kEncrypt, prefix, encrypt});
  }
  policies.lease_prefixes = lease_prefixes;
  policies.near_cache_prefixes = near_cache_prefixes;
  policies.compress_except = compress_except;
  policies.encrypt_except = encrypt_except;
  policies.lease_except = lease_except;
  policies.sort();
  if (!encrypt_prefixes.empty()) policies.key_ids = ids_of_entries(encrypt_keys);
  return policies;
}

bool Settings::has_keys() const {
  const auto has_key = [](const PoolSettings& pool) {
    return !pool.encrypt_keys.empty() || !pool.mac_key.empty();
  };
  return std::ranges::any_of(pools, has_key) ||
         std::ranges::any_of(tls, [](const TlsSettings& one) { return !one.certificate.empty(); });
}

const PoolSettings* Settings::find_pool(std::string_view name) const {
  const auto found = std::ranges::find(pools, name, &PoolSettings::name);
  return found != pools.end() ? &*found : nullptr;
}

std::vector<codec::Key> PoolSettings::available_keys() const {
  std::vector<codec::Key> keys;
  for (const auto* list : {&encrypt_keys, &leaving_keys}) {
    for (const std::string& text : *list) {
      if (const auto key = codec::parse_key(text)) keys.push_back(*key);
    }
  }
  return keys;
}

cluster::KeyId PoolSettings::mac_key_id() const {
  return id_of_entry(mac_key).value_or(cluster::KeyId{});
}

std::vector<cluster::PrefixRule> PoolSettings::prefix_rules() const {
  std::vector<cluster::PrefixRule> sorted;
  sorted.reserve(rules.size());
  for (const RuleSettings& rule : rules)
    sorted.push_back({rule.prefix, rule.consistency, rule.pool});
  cluster::sort_by_prefix(sorted);
  return sorted;
}

bool PoolSettings::has_shards() const {
  return has_shard_replicas(consistency) ||
         std::ranges::any_of(backends,
                             [](const BackendSettings& one) { return !one.shard.empty(); });
}

std::vector<ring::RingNode> PoolSettings::ring_nodes() const {
  std::vector<ring::RingNode> nodes;
  std::set<std::string_view> placed;
  const bool by_shard = has_shards();
  for (const BackendSettings& one : backends) {
    if (by_shard && !placed.insert(one.shard_name()).second) continue;
    nodes.push_back(
        {.name = one.shard_name(), .weight = one.weight, .on_ring = !one.spare, .zone = one.zone});
  }
  return nodes;
}

const BackendSettings* PoolSettings::default_backend() const {
  const BackendSettings* found = nullptr;
  for (const BackendSettings& one : backends) {
    if (one.spare) continue;
    if (default_shard.empty() || default_shard == one.shard_name()) return &one;
    if (default_shard == one.name || default_shard == one.address.text() ||
        default_shard == cluster::hashed_shard_name(one.shard_name())) {
      found = &one;
    }
  }
  return found;
}

ring::PlacementSpec PoolSettings::placement_spec() const {
  ring::PlacementSpec spec{hash, distribution, hash_tag, points,
                           ring::shortest_prefixes(sharded_prefixes)};
  const BackendSettings* backend = spec.shards_all_keys() ? nullptr : default_backend();
  if (backend != nullptr) spec.default_shard = backend->shard_name();
  return spec;
}

PoolSettings default_pool(Protocol protocol, Distribution distribution) {
  PoolSettings pool;
  pool.protocol = protocol;
  pool.distribution = distribution;
  if (protocol == Protocol::kMemcached) pool.hash_tag.clear();
  if (distribution == Distribution::kLibmemcachedKetama) pool.hash = HashKind::kMd5;
  if (distribution == Distribution::kLibmemcachedConsistent) pool.hash = HashKind::kOneAtATime;
  return pool;
}

std::string default_backend_name(const Address& address, Distribution distribution) {
  return ring::ring_name(distribution, address.text());
}

}  // namespace quorate::config
