// PoolAccess: what a proxy's status says about a pool: where a client reaches it, and which keys
// there are its own. A pool without `listen` is reached through the pool whose prefix rules name
// it.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "consensus/cluster/key_policies.h"
#include "proxy/admin/replies.h"
#include "proxy/cli/backup/commands.h"
#include "proxy/cli/backup/key_types.h"

namespace quorate::backup {

struct PoolAccess {
  std::string name;
  std::string protocol;
  std::string series;  ///< of its scheduled backups; see retention.h
  Endpoint endpoint;
  std::string entrance;                      ///< the pool that listens at the endpoint
  std::map<std::string, std::string> rules;  ///< of the entrance: the pool of each prefix

  /// Each key has one server, which nothing replaces with its data.
  bool has_single_copies = false;
  bool awaits_replicas = false;  ///< so a failover loses no write
  bool reads_replicas = false;
  int64_t process_id = 0;  ///< of the proxy
  uint64_t epoch = 0;
  uint64_t ended_migration = 0;  ///< the id of the last one
  bool is_migrating = false;
  bool has_migration_problem = false;
  uint32_t probe_interval_ms = 0;
  std::string absent_backend;                  ///< a backend that has failed, or ""
  std::map<std::string, std::string> run_ids;  ///< by address, as far as they are known
  /// The state of each server that has keys of its own, by address. Empty for a quorum pool.
  std::map<std::string, common::OpenEnum<admin::BackendStatus>> primaries;
  uint64_t failovers = 0;
  uint64_t unacknowledged_loss = 0;  ///< the number of the newest one
  uint64_t ring_changes = 0;

  admin::PoliciesReply policies;
  bool has_rollout = false;  ///< the policies are those of a cluster, and not of the proxy's file
  std::map<std::string, cluster::KeyPolicies> policies_by_pool;
  std::set<std::string> quorum_pools;
  std::set<std::string> byzantine_pools;
  /// This pool and those that its rules name, as far as `pool save` works for them.
  std::set<std::string> saving_pools;

  /// Returns the pool that has the key, for a client of the endpoint.
  const std::string& holder_of(std::string_view key) const;
  const cluster::KeyPolicies& policies_for(std::string_view key) const {
    return policies_by_pool.at(holder_of(key));
  }
  bool has_lease(std::string_view key) const {
    return policies_for(key).lease_prefix_number(key) != 0;
  }
};

/// Returns the line that tells of the keys under lease_prefixes that a copy has left out.
std::string leased_keys_line(uint64_t count);

cluster::KeyPolicies policies_in(const admin::PoliciesReply& reply);

PoolAccess find_pool(const Options& options);

/// Returns the password in the login's file, or else in the environment's `variable`, or else its
/// default.
std::string password_of(const LoginOptions& login, const char* variable);

}  // namespace quorate::backup
