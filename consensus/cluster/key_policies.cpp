#include "consensus/cluster/key_policies.h"

#include <algorithm>
#include <cstdio>
#include <tuple>

#include "consensus/cluster/prefix_rule.h"

namespace quorate::cluster {

namespace {

void include_in(KeyPolicy& policy, const ListedPrefix& listed) {
  auto& stage = listed.feature == Feature::kEncrypt ? policy.encrypt : policy.compress;
  stage = std::max(stage.value_or(listed.stage), listed.stage);
}

}  // namespace

bool KeyPolicies::has(Feature feature) const {
  return std::ranges::count(prefixes, feature, &ListedPrefix::feature) != 0;
}

KeyPolicy KeyPolicies::of(std::string_view key) const {
  KeyPolicy policy;
  if (key.starts_with(kReservedKeyPrefix)) return policy;
  for (const ListedPrefix& listed : prefixes) {
    if (key.starts_with(listed.prefix)) include_in(policy, listed);
  }
  return policy;
}

KeyPolicy KeyPolicies::of_any_key(std::string_view start) const {
  KeyPolicy policy;
  for (const ListedPrefix& listed : prefixes) {
    if (start.starts_with(listed.prefix) || listed.prefix.starts_with(start))
      include_in(policy, listed);
  }
  return policy;
}

void KeyPolicies::sort() {
  std::ranges::sort(prefixes, {},
                    [](const ListedPrefix& one) { return std::tie(one.feature, one.prefix); });
}

std::string to_string(KeyId id) {
  char digits[9];
  std::snprintf(digits, sizeof digits, "%08x", static_cast<unsigned>(id));
  return digits;
}

const char* to_string(RolloutStage stage) {
  switch (stage) {
    case RolloutStage::kRead: return "read";
    case RolloutStage::kWrite: return "write";
    case RolloutStage::kStrict: return "strict";
  }
  return "?";
}

}  // namespace quorate::cluster
