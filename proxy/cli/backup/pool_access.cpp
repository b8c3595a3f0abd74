#include "proxy/cli/backup/pool_access.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdlib>
#include <set>
#include <vector>

#include "backends/memcached/own_requests.h"
#include "backends/redis/connection_names.h"
#include "proxy/admin/replies.h"
#include "proxy/cli/admin_access.h"
#include "proxy/cli/admin_client.h"
#include "proxy/cli/backup/key_types.h"
#include "proxy/cli/backup/progress.h"
#include "proxy/cli/backup/retention.h"
#include "proxy/cli/backup/value_limit.h"
#include "proxy/cli/pool_listeners.h"
#include "proxy/config/address.h"
#include "proxy/config/policies.h"
#include "proxy/config/settings.h"
#include "proxy/config/substitution.h"
#include "proxy/exit_code.h"

namespace quorate::backup {

namespace {

const admin::PoolReply& pool_named(const std::vector<admin::PoolReply>& pools,
                                   const std::string& name) {
  std::string names;
  for (const admin::PoolReply& pool : pools) {
    if (pool.name == name || (name.empty() && pools.size() == 1)) return pool;
    names += (names.empty() ? "" : ", ") + pool.name;
  }
  throw Error((name.empty() ? "name a pool with --pool" : "there is no pool " + name) +
                  "; the proxy has: " + names,
              kExitUsage);
}

const admin::PoolReply& entrance_of(const std::vector<admin::PoolReply>& pools,
                                    const admin::PoolReply& pool) {
  if (!pool.listen.empty()) return pool;
  const std::string& name = pool.name;
  const admin::PoolReply* found = nullptr;
  for (const admin::PoolReply& other : pools) {
    for (const admin::PrefixReply& rule : other.prefixes) {
      if (rule.pool != name || other.listen.empty()) continue;
      if (found != nullptr && found != &other) {
        throw Error("several pools lead to pool " + name + "; give it a `listen` address");
      }
      found = &other;
    }
  }
  if (found == nullptr) throw Error("pool " + name + " has no `listen` address at this proxy");
  return *found;
}

config::Address listener_of(const admin::PoolReply& pool, const std::string& admin) {
  const config::Address proxy = cli::parse_admin(admin).value();
  const bool is_remote = !config::is_loopback(proxy);
  const std::vector<cli::PoolListener> listeners = cli::listeners_of(pool, !is_remote);
  const cli::PoolListener best = listeners.empty() ? cli::PoolListener() : listeners.front();
  const auto listener = config::parse_address(best.address);
  if (!listener) throw Error(listener.error());
  config::Address address = listener.value();
  // No certificate names a wildcard.
  if ((is_remote || best.has_tls) && config::is_wildcard_host(address)) address.host = proxy.host;
  const auto endpoint = cli::listener_endpoint(address, best.has_tls);
  if (!endpoint) throw Error(endpoint.error(), kExitUsage);
  return endpoint.value();
}

bool is_primary(const admin::PoolReply& pool, const admin::BackendReply& backend) {
  if (pool.discovery) return std::ranges::contains(pool.discovery->primaries, backend.address);
  if (pool.shards.empty()) return !pool.replication && !backend.spare && !backend.off_ring;
  return std::ranges::contains(pool.shards, backend.address, &admin::ShardReply::primary);
}

PoolAccess access_by(const admin::StatusReply& status, const Options& options) {
  const admin::PoolReply& pool = pool_named(status.pools, options.pool);
  const admin::PoolReply& entrance = entrance_of(status.pools, pool);
  PoolAccess access{.name = pool.name,
                    .protocol = pool.protocol.name,
                    .series = series_of(status.cluster, pool.name)};
  access.endpoint = {.name = "pool " + access.name,
                     .address = listener_of(entrance, options.admin),
                     .user = options.login.user,
                     .password = password_of(options.login, "QUORATE_PASSWORD"),
                     .login_advice = "log in with --user, and --password-file or QUORATE_PASSWORD",
                     .tls_advice = cli::tls_advice(),
                     .max_value_bytes = max_value_bytes(),
                     .is_pool = true,
                     .is_memcached = access.protocol == "memcached",
                     .is_quorum = pool.replication.has_value()};
  if (!access.endpoint.is_memcached) access.endpoint.connection_name = redis::kCommandLineName;
  access.entrance = entrance.name;
  for (const admin::PrefixReply& rule : entrance.prefixes) {
    access.rules[rule.prefix] = rule.pool.empty() ? access.entrance : rule.pool;
  }
  access.has_single_copies =
      !pool.discovery && pool.settings.consistency == cluster::Consistency::kNone;
  access.awaits_replicas = pool.settings.consistency == cluster::Consistency::kAll;
  access.reads_replicas = pool.reads == "replica" || pool.reads == "nearest";
  // A proxy without a cluster does not tell its interval.
  const auto usual_ms =
      static_cast<uint32_t>(config::PoolSettings{}.probe_interval / std::chrono::milliseconds(1));
  access.probe_interval_ms =
      static_cast<uint32_t>(pool.settings.probe_interval_ms.value_or(usual_ms));
  access.process_id = static_cast<int64_t>(status.pid);
  access.epoch = pool.epoch;
  access.ended_migration = pool.last_migration ? pool.last_migration->id : 0;
  access.is_migrating = pool.migration.has_value();
  access.has_migration_problem = pool.migration && !pool.migration->problem.empty();
  std::set<std::string> versions;
  for (const admin::BackendReply& backend : pool.backends) {
    const std::string& address = backend.address;
    const std::string& version = backend.version;
    if (access.endpoint.is_memcached && !version.empty() &&
        memcached::command_set_of(version) != memcached::CommandSet::kMeta) {
      throw Error("backend " + address + " is older than memcached 1.6.10");
    }
    versions.insert(version);
    if (backend.state == admin::BackendStatus::kEjected) access.absent_backend = address;
    if (!backend.run_id.empty()) access.run_ids[address] = backend.run_id;
    if (is_primary(pool, backend)) access.primaries[address] = backend.state;
  }
  access.failovers = pool.failovers ? pool.failovers->count : 0;
  access.unacknowledged_loss = pool.failovers ? pool.failovers->unacknowledged : 0;
  access.ring_changes = pool.ring_changes;
  access.policies = pool.policies.value_or(admin::PoliciesReply());
  access.has_rollout = !status.cluster.is_alone() && !pool.discovery;
  for (const auto& rule : access.rules) access.policies_by_pool[rule.second] = {};
  for (const admin::PoolReply& one : status.pools) {
    access.policies_by_pool[one.name] = policies_in(one.policies.value_or(admin::PoliciesReply()));
    if (one.replication) access.quorum_pools.insert(one.name);
    if (one.settings.consistency == cluster::Consistency::kByzantine)
      access.byzantine_pools.insert(one.name);
    const bool gets_keys =
        &one == &pool || std::ranges::contains(pool.prefixes, one.name, &admin::PrefixReply::pool);
    if (gets_keys && one.protocol == cluster::Protocol::kRedis && one.settings.are_agreed() &&
        status.cluster.cluster_version.value_or(0) >= 4) {
      access.saving_pools.insert(one.name);
    }
  }
  access.endpoint.is_byzantine = access.byzantine_pools.contains(access.name);
  access.endpoint.has_mixed_versions = versions.size() > 1 || access.entrance != access.name;
  return access;
}

}  // namespace

const std::string& PoolAccess::holder_of(std::string_view key) const {
  const std::string* holder = &entrance;
  for (const auto& [prefix, pool] : rules) {  // a longer prefix of the key comes later
    if (key.starts_with(prefix)) holder = &pool;
  }
  return *holder;
}

std::string leased_keys_line(uint64_t count) {
  return "left out " + keys_text(count) + " under lease_prefixes, which only a reader may fill";
}

cluster::KeyPolicies policies_in(const admin::PoliciesReply& reply) {
  using cluster::RolloutStage;
  cluster::KeyPolicies policies{.lease_prefixes = reply.lease_prefixes,
                                .near_cache_prefixes = reply.near_cache_prefixes,
                                .compress_except = reply.compress_except,
                                .encrypt_except = reply.encrypt_except,
                                .lease_except = reply.lease_except};
  const auto add = [&](cluster::Feature feature, const admin::ListedPrefixReply& listed) {
    RolloutStage stage = RolloutStage::kWrite;  // compression calls it "on"
    for (const RolloutStage other : {RolloutStage::kRead, RolloutStage::kStrict}) {
      if (listed.stage == to_string(other)) stage = other;
    }
    policies.prefixes.push_back({feature, listed.prefix, stage});
  };
  for (const auto& listed : reply.compress) add(cluster::Feature::kCompress, listed);
  for (const auto& listed : reply.encrypt) add(cluster::Feature::kEncrypt, listed);
  for (const std::string& id : reply.key_ids) {
    policies.key_ids.push_back(config::parse_key_id(id).value_or(cluster::KeyId{}));
  }
  return policies;
}

PoolAccess find_pool(const Options& options) {
  const cli::AdminAnswer answer = cli::admin_get(options.admin, "/api/v1/status");
  if (answer.is_usable()) return access_by(cli::reply_in<admin::StatusReply>(answer), options);
  throw Error(cli::failure_of(answer), answer.has_reply() ? kExitFailed : answer.exit_code);
}

std::string password_of(const LoginOptions& login, const char* variable) {
  constexpr size_t kLongest = size_t{64} << 10;
  if (login.password_file.empty()) {
    const char* value = std::getenv(variable);
    return value == nullptr ? login.default_password : value;
  }
  const auto text = config::read_file(login.password_file, kLongest);
  if (!text) throw Error(login.password_file + ": " + text.error(), kExitUsage);
  return text.value().substr(0, text.value().find_last_not_of("\r\n") + 1);
}

}  // namespace quorate::backup
