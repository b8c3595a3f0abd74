#include "proxy/config/policies.h"

#include <algorithm>
#include <charconv>

#include "backends/codec/keyring.h"

namespace quorate::config {

std::optional<cluster::KeyId> parse_key_id(std::string_view text) {
  uint32_t number = 0;
  const char* end = text.data() + text.size();
  if (text.size() != 8 || std::from_chars(text.data(), end, number, 16).ptr != end)
    return std::nullopt;
  return cluster::KeyId{number};
}

std::optional<cluster::KeyId> id_of_entry(std::string_view entry) {
  if (entry.starts_with(kKeyIdMark)) return parse_key_id(entry.substr(kKeyIdMark.size()));
  const auto key = codec::parse_key(entry);
  return key ? std::optional(key->id) : std::nullopt;
}

std::vector<cluster::KeyId> ids_of_entries(std::span<const std::string> entries) {
  std::vector<cluster::KeyId> ids;
  for (const std::string& entry : entries) {
    if (const auto id = id_of_entry(entry)) ids.push_back(*id);
  }
  return ids;
}

std::string ids_text(std::span<const cluster::KeyId> ids) {
  std::string text;
  for (const cluster::KeyId id : ids) text += (text.empty() ? "" : ",") + to_string(id);
  return text;
}

std::string stage_key(cluster::Feature feature) {
  return feature == cluster::Feature::kEncrypt ? "encrypt" : "compress";
}

std::string stage_word(cluster::Feature feature, std::optional<cluster::RolloutStage> stage) {
  if (!stage) return "off";
  const bool is_on =
      feature == cluster::Feature::kCompress && stage == cluster::RolloutStage::kWrite;
  return is_on ? "on" : to_string(*stage);
}

std::optional<cluster::RolloutStage> stage_of(const cluster::KeyPolicies& policies,
                                              cluster::Feature feature, std::string_view prefix) {
  for (const cluster::ListedPrefix& listed : policies.prefixes) {
    if (listed.feature == feature && listed.prefix == prefix) return listed.stage;
  }
  return std::nullopt;
}

void set_stage(cluster::KeyPolicies& policies, cluster::Feature feature, const std::string& prefix,
               std::optional<cluster::RolloutStage> stage) {
  std::erase_if(policies.prefixes, [&](const cluster::ListedPrefix& listed) {
    return listed.feature == feature && listed.prefix == prefix;
  });
  if (stage) policies.prefixes.push_back({feature, prefix, *stage});
  policies.sort();
}

void add_exception(cluster::KeyPolicies& policies, const cluster::ExceptionList& list,
                   const std::string& prefix) {
  if (std::ranges::contains(list.in(policies), prefix)) return;
  if (list.feature)
    set_stage(policies, *list.feature, prefix, policies.of(prefix).stage(*list.feature));
  (policies.*list.prefixes).push_back(prefix);
  policies.sort();
}

void remove_exception(cluster::KeyPolicies& policies, const cluster::ExceptionList& list,
                      const std::string& prefix) {
  if (std::erase(policies.*list.prefixes, prefix) == 0 || !list.feature) return;
  const auto own = stage_of(policies, *list.feature, prefix);
  set_stage(policies, *list.feature, prefix, std::nullopt);
  if (policies.of(prefix).stage(*list.feature) < own)
    set_stage(policies, *list.feature, prefix, own);
}

std::optional<std::string> newly_plain_keys(const cluster::KeyPolicies& before,
                                            const cluster::KeyPolicies& after,
                                            const std::vector<cluster::PrefixRule>& rules,
                                            const std::string& start) {
  for (const std::string& prefix : boundaries(before, after)) {
    const std::string& key = prefix.starts_with(start) ? prefix : start;
    const cluster::PrefixRule* rule = cluster::rule_for(rules, key);
    if (rule != nullptr && rule->prefix.size() > start.size()) continue;
    if (before.of(key).encrypts() && !after.of(key).encrypts()) return key;
  }
  return std::nullopt;
}

bool ends_encryption(const cluster::KeyPolicies& before, const cluster::KeyPolicies& after) {
  const auto ends = [&](const std::string& key) {
    return before.of(key).encrypt && !after.of(key).encrypt;
  };
  return newly_plain_keys(before, after) || std::ranges::any_of(boundaries(before, after), ends);
}

}  // namespace quorate::config
