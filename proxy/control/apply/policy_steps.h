// The safe order in which key policies change. In a cluster, `quorate apply` takes these steps.
// Where the file applies at once, the operator does, and a reload checks each step. Pure.
//
//   before the prefix rules change:  new keys; the first key; new prefixes to read, then to write
//   afterwards:                      strict; lower stages; the end of prefixes and of old keys
//
// So a key that the file encrypts is never stored as plaintext because a rule has moved it.
// New exceptions come first, and old ones go last. So no step lists a key that stays exempt.
#pragma once

#include <optional>
#include <string>

#include "consensus/cluster/cluster_map.h"
#include "proxy/control/changes/operator_request.h"

namespace quorate::control {

inline constexpr const char* kReencryptAction = "pool reencrypt";

/// Returns the next command on the way to `wanted`, or nullopt if there is none for now.
std::optional<OperatorRequest> next_policy_step(const cluster::Pool& pool,
                                                const cluster::KeyPolicies& wanted,
                                                bool are_rules_set);

/// The same for the lists without stages. A prefix comes as early as the pool's mode allows, and
/// leaves as late. So keys that both lists cover, or that a rule moves, never lack their leases.
std::optional<OperatorRequest> next_list_step(const cluster::PoolSpec& current,
                                              const cluster::PoolSpec& wanted, bool are_rules_set);

/// Returns true if the pool has several keys, and values may still have another than the first.
bool has_unfinished_rotation(const cluster::Pool& pool);

/// What it means to replace the policies of a pool at once.
struct PolicyReplacement {
  std::string refusal{};       ///< with the steps to take instead; empty if it is one stage
  bool needs_rewrite = false;  ///< `pool reencrypt` must have run before
  bool stores_plaintext = false;
};

PolicyReplacement judge_replacement(const std::string& pool, const cluster::KeyPolicies& before,
                                    const cluster::KeyPolicies& after);

}  // namespace quorate::control
