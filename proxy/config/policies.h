// What the file, its checks and the operator's commands share about key policies. Pure.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/cluster/key_policies.h"
#include "consensus/cluster/prefix_rule.h"

namespace quorate::config {

/// An entry of `encrypt_keys` that begins with this names a key by its id, and lacks the key.
inline constexpr std::string_view kKeyIdMark = "id:";

/// Returns nullopt unless `text` is eight hexadecimal digits.
std::optional<cluster::KeyId> parse_key_id(std::string_view text);
/// Returns the id of an entry of `encrypt_keys`, or nullopt if the entry is not valid.
std::optional<cluster::KeyId> id_of_entry(std::string_view entry);
/// Returns the ids of the valid entries.
std::vector<cluster::KeyId> ids_of_entries(std::span<const std::string> entries);
/// Returns "1a2b3c4d,5e6f7a8b".
std::string ids_text(std::span<const cluster::KeyId> ids);

/// Returns "compress" or "encrypt": the key of the file that has the stage.
std::string stage_key(cluster::Feature feature);
/// Returns the stage as the file and the command line spell it; "off" for nullopt.
std::string stage_word(cluster::Feature feature, std::optional<cluster::RolloutStage> stage);
/// Returns the stage of exactly this prefix, or nullopt if it is not listed.
std::optional<cluster::RolloutStage> stage_of(const cluster::KeyPolicies& policies,
                                              cluster::Feature feature, std::string_view prefix);
/// Adds, changes or removes the entry of this prefix.
void set_stage(cluster::KeyPolicies& policies, cluster::Feature feature, const std::string& prefix,
               std::optional<cluster::RolloutStage> stage);
/// Adds an exception. Its keys keep their stage, by an entry of their own that can then be lowered.
void add_exception(cluster::KeyPolicies& policies, const cluster::ExceptionList& list,
                   const std::string& prefix);
/// Removes an exception, and also the entry of its keys if they have their stage without it.
void remove_exception(cluster::KeyPolicies& policies, const cluster::ExceptionList& list,
                      const std::string& prefix);

/// Returns the start of keys that `before` encrypts and `after` does not. Looks only at the keys
/// for which the longest of `rules` has the prefix `start`, or at all keys if `start` is empty.
std::optional<std::string> newly_plain_keys(const cluster::KeyPolicies& before,
                                            const cluster::KeyPolicies& after,
                                            const std::vector<cluster::PrefixRule>& rules = {},
                                            const std::string& start = {});
/// Returns true if `after` makes the servers get plaintext of keys that `before` protects: by new
/// writes, or by the `pool reencrypt` that must come before the end of a prefix.
bool ends_encryption(const cluster::KeyPolicies& before, const cluster::KeyPolicies& after);

}  // namespace quorate::config
