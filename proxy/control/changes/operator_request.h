// OperatorRequest: the body of POST /api/v1/change, parsed but not yet checked against the map.
//
//   {"do":"backend eject","pool":"cache","name":"a","force":false,"dry_run":true}
//
// A field that is missing or has the wrong type keeps its default. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "consensus/cluster/key_policies.h"

namespace quorate::control {

struct OperatorRequest {
  std::string action;  ///< the field "do", such as "backend eject"
  std::string pool;
  std::string name;  ///< name of the backend or member
  std::string address;
  std::string new_name;
  std::string zone;
  std::string shard;  ///< the shard that a new server joins, or one of its servers
  std::string replicate_from;
  std::string on_eject;
  std::string consistency;
  std::string prefix;
  std::string to_pool;                       ///< the pool that a new rule names
  std::vector<std::string> shard_replicas;   ///< addresses of further new servers of the same shard
  std::vector<std::string> without;          ///< backends that "pool recover" gives up
  std::vector<std::string> listed_prefixes;  ///< those that "pool rollout" changes
  std::map<std::string, uint32_t> numbers;  ///< all unsigned fields by key: "weight", "min_up", …
  std::map<std::string, std::string> texts;  ///< the object "set": "hash", "zone", …
  /// If not empty, the pools must have this fingerprint (control/apply/drift.h), and each new
  /// server must answer.
  std::string fingerprint;
  std::optional<std::string> error;  ///< describes a field with an invalid value
  std::optional<bool> bounded_loss;
  bool spare = false;
  bool whole_shard = false;
  bool no_migrate = false;
  bool keeps_orphans = false;
  bool deletes_orphans = false;  ///< the command line does that before the change
  bool skips_check = false;      ///< new servers are not inspected first
  bool rewrites = true;          ///< "pool release" sends CONFIG REWRITE
  bool force = false;
  bool dry_run = false;

  // From the file of the proxy that plans, not from the body.
  bool is_alone = false;                              ///< it has no [cluster]
  std::set<std::string> dns_pools;                    ///< those with `resolve = "all"`
  std::map<std::string, uint32_t> default_pauses_ms;  ///< by pool: of a migration
  /// By pool. They have the key ids also if no prefix is encrypted.
  std::map<std::string, cluster::KeyPolicies> file_policies;

  uint32_t number_or(const std::string& key, uint32_t fallback) const;
};

/// Returns nullopt if `json` is not a JSON object.
std::optional<OperatorRequest> parse_operator_request(const std::string& json);

/// Returns true if the request changes members, pools or shards, which only a cluster can do.
bool needs_cluster(const OperatorRequest& request);

}  // namespace quorate::control
