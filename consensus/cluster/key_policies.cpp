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

size_t number_of_longest_prefix(const std::vector<std::string>& ascending, std::string_view key) {
  if (key.starts_with(kReservedKeyPrefix)) return 0;
  size_t number = ascending.size();
  while (number != 0 && !key.starts_with(ascending[number - 1])) --number;
  return number;
}

/// REQUIRES: `key` begins with `prefix`.
bool is_cancelled(std::string_view prefix, const std::vector<std::string>& exceptions,
                  std::string_view key) {
  return std::ranges::any_of(exceptions, [&](const std::string& exception) {
    return exception.size() > prefix.size() && key.starts_with(exception);
  });
}

}  // namespace

size_t KeyPolicies::lease_prefix_number(std::string_view key) const {
  const size_t number = number_of_longest_prefix(lease_prefixes, key);
  return number != 0 && is_cancelled(lease_prefixes[number - 1], lease_except, key) ? 0 : number;
}

bool KeyPolicies::is_in_near_cache_list(std::string_view key) const {
  return number_of_longest_prefix(near_cache_prefixes, key) != 0;
}

bool KeyPolicies::has(Feature feature) const {
  return std::ranges::contains(prefixes, feature, &ListedPrefix::feature);
}

bool KeyPolicies::has_same_exceptions(const KeyPolicies& other) const {
  return std::ranges::all_of(
      kExceptionLists, [&](const ExceptionList& list) { return list.in(*this) == list.in(other); });
}

KeyPolicy KeyPolicies::of(std::string_view key) const {
  KeyPolicy policy;
  if (key.starts_with(kReservedKeyPrefix)) return policy;
  for (const ListedPrefix& listed : prefixes) {
    if (key.starts_with(listed.prefix) &&
        !is_cancelled(listed.prefix, exceptions(listed.feature), key))
      include_in(policy, listed);
  }
  return policy;
}

KeyPolicy KeyPolicies::of_any_key(std::string_view start) const {
  KeyPolicy policy = of(start);
  for (const ListedPrefix& listed : prefixes) {
    if (listed.prefix.starts_with(start)) include_in(policy, listed);
  }
  return policy;
}

void KeyPolicies::sort() {
  std::ranges::sort(prefixes, {},
                    [](const ListedPrefix& one) { return std::tie(one.feature, one.prefix); });
  std::ranges::sort(lease_prefixes);
  std::ranges::sort(near_cache_prefixes);
  for (const ExceptionList& list : kExceptionLists) std::ranges::sort(this->*list.prefixes);
}

std::set<std::string> boundaries(const KeyPolicies& one, const KeyPolicies& other) {
  std::set<std::string> all;
  for (const KeyPolicies* policies : {&one, &other}) {
    for (const ListedPrefix& listed : policies->prefixes) all.insert(listed.prefix);
    all.insert(policies->compress_except.begin(), policies->compress_except.end());
    all.insert(policies->encrypt_except.begin(), policies->encrypt_except.end());
  }
  return all;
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
