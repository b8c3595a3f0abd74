// OperatorRequest: the body of POST /api/v1/change, not yet checked against the map. The command
// line writes it, and the proxy reads it.
//
//   {"do":"backend eject","pool":"cache","name":"a","force":false,"dry_run":true}
//
// A field that is missing keeps its default, and so does a text of the wrong type. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "consensus/cluster/key_policies.h"
#include "proxy/common/json_fields.h"
#include "proxy/control/plan/agreed_settings.h"

namespace quorate::control {

struct OperatorRequest {
  std::string action{};  ///< the field "do", such as "backend eject"
  std::string pool{};
  std::string name{};  ///< name of the backend or member
  std::string address{};
  std::string new_name{};
  std::string zone{};
  std::string shard{};     ///< the shard that a new server joins, or one of its servers
  std::string replaces{};  ///< with `shard`: the server that `apply` removes after this addition
  std::string replicate_from{};
  std::string on_eject{};
  std::string consistency{};
  std::string prefix{};
  std::string to_pool{};  ///< the pool that a new rule names
  std::vector<std::string>
      shard_replicas{};                ///< addresses of further new servers of the same shard
  std::vector<std::string> without{};  ///< backends that "pool recover" gives up
  std::vector<std::string> listed_prefixes{};  ///< those that "pool rollout" changes
  std::map<std::string, uint32_t> numbers{};  ///< all unsigned fields by key: "weight", "min_up", …
  std::map<std::string, std::string> texts{};  ///< the object "set": "hash", "zone", …
  /// If not empty, the pools must have this fingerprint (control/apply/drift.h), and each new
  /// server must answer.
  std::string fingerprint{};
  /// The list that an earlier step of `apply` sets. With it, this step can be checked before that
  /// one.
  std::optional<std::vector<std::string>> planned_sharded_prefixes{};
  std::optional<std::string> error{};  ///< describes a field with an invalid value
  std::optional<bool> bounded_loss{};
  bool spare = false;
  bool whole_shard = false;
  bool no_migrate = false;  ///< keys may get other owners without their data
  bool keeps_orphans = false;
  bool deletes_orphans = false;  ///< the command line does that before the change
  bool skips_check = false;      ///< new servers are not inspected first
  bool skips_rewrite = false;    ///< "pool release" sends no CONFIG REWRITE
  bool skips_saves = false;      ///< the step waits for no server's disk
  bool allow_refusals = false;   ///< the change may refuse commands that applications send
  bool is_predicted = false;     ///< the sender has compared its whole plan with the traffic
  bool by_drain_role = false;    ///< the sender has only the role drain
  bool force = false;
  bool dry_run = false;

  // From the file of the proxy that plans, not from the body.
  bool is_alone = false;                                ///< it has no [cluster]
  std::set<std::string> dns_pools{};                    ///< those with `resolve = "all"`
  std::map<std::string, uint32_t> default_pauses_ms{};  ///< by pool: of a migration
  /// By pool. They have the key ids also if no prefix is encrypted.
  std::map<std::string, cluster::KeyPolicies> file_policies{};

  JSON_FIELDS(named("do", action), omit_empty(name), omit_empty(address), omit_empty(pool),
              omit_empty(zone), omit_empty(new_name), flatten(numbers),
              omit_empty(named("set", texts)), omit_empty(fingerprint), omit_empty(on_eject),
              omit_empty(without), omit_empty(shard_replicas), omit_empty(shard),
              omit_empty(replaces), omit_empty(replicate_from), omit_empty(consistency),
              omit_empty(prefix), omit_empty(named("prefixes", listed_prefixes)),
              omit_empty(to_pool), omit_empty(spare), omit_empty(force),
              omit_empty(named("no_rewrite", skips_rewrite)), omit_empty(dry_run),
              omit_empty(whole_shard), omit_empty(named("skip_check", skips_check)),
              omit_empty(no_migrate), omit_empty(named("no_save", skips_saves)),
              omit_empty(named("keep_orphans", keeps_orphans)),
              omit_empty(named("delete_orphans", deletes_orphans)), omit_empty(bounded_loss),
              omit_empty(allow_refusals), omit_empty(named("predicted", is_predicted)),
              omit_empty(named("drain_role", by_drain_role)), omit_empty(planned_sharded_prefixes))
  bool operator==(const OperatorRequest&) const = default;

  uint32_t number_or(const std::string& key, uint32_t fallback) const;
  /// Returns the value that this `pool set` gives an agreed setting, if any.
  std::optional<AgreedSetting::Value> value_of(const AgreedSetting& setting) const;
  void set(const AgreedSetting& setting, const AgreedSetting::Value& value);
  /// Returns true if any setting of this step has a value.
  bool sets(AgreedSetting::Step step) const;
};

/// Returns the agreed setting that has this key in OperatorRequest::texts, or nullptr.
const AgreedSetting* setting_of_text(const std::string& key);

/// Returns nullopt if `json` is not a JSON object, or has more than kMaxJsonFields fields.
std::optional<OperatorRequest> parse_operator_request(const std::string& json);

/// Returns true if the request changes members, pools or shards, which only a cluster can do.
bool needs_cluster(const OperatorRequest& request);

}  // namespace quorate::control
