// PrefixRule: an exception for the keys of a pool that begin with a prefix. These keys get another
// consistency on the same servers, or they live in another pool.
//
// The rule with the longest prefix of the raw key applies, and hash tags play no part. A pool's
// rules are sorted by prefix, so that the order in a file does not matter. Pure.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/cluster/consistency.h"

namespace quorate::cluster {

/// The proxies' own keys at the servers begin with this prefix.
inline constexpr std::string_view kReservedKeyPrefix = "~q:";
inline constexpr size_t kMaxPrefixRules = 64;  ///< in one pool
inline constexpr size_t kMaxPrefixBytes = 255;

struct PrefixRule {
  std::string prefix{};
  Consistency consistency = Consistency::kNone;  ///< kAsync or kAll; kNone if `pool` is set
  std::string pool{};                            ///< the name of the pool that has the keys

  bool operator==(const PrefixRule&) const = default;
};

/// Returns the element of `rules` whose `prefix` is the longest prefix of `key`, or nullptr.
template <class Rule>
const Rule* rule_for(const std::vector<Rule>& rules, std::string_view key) {
  const Rule* longest = nullptr;
  for (const Rule& rule : rules) {
    if (!key.starts_with(rule.prefix)) continue;
    if (longest == nullptr || rule.prefix.size() > longest->prefix.size()) longest = &rule;
  }
  return longest;
}

void sort_by_prefix(std::vector<PrefixRule>& rules);

/// Returns why no rule can have this prefix, as the end of a sentence about the prefix.
std::optional<std::string> prefix_problem(std::string_view prefix);

/// Returns the rule for a message: "money:" in pool ledger
std::string to_string(const PrefixRule& rule);

}  // namespace quorate::cluster
