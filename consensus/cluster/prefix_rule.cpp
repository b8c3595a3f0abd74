#include "consensus/cluster/prefix_rule.h"

#include <algorithm>

namespace quorate::cluster {

void sort_by_prefix(std::vector<PrefixRule>& rules) {
  std::ranges::sort(rules, {}, &PrefixRule::prefix);
}

std::optional<std::string> prefix_problem(std::string_view prefix) {
  if (prefix.empty()) return "cannot be empty";
  if (prefix.size() > kMaxPrefixBytes) return "must have at most 255 bytes";
  // Prefixes end up in logs and error replies.
  const auto is_control = [](unsigned char byte) { return byte < 0x20 || byte == 0x7F; };
  if (std::ranges::any_of(prefix, is_control)) return "cannot contain control characters";
  if (prefix.starts_with(kReservedKeyPrefix) || kReservedKeyPrefix.starts_with(prefix)) {
    return "cannot cover keys that begin with \"~q:\", which are the proxy's own";
  }
  return std::nullopt;
}

std::string to_string(const PrefixRule& rule) {
  return '"' + rule.prefix + '"' +
         (rule.pool.empty() ? std::string(" with consistency ") + to_string(rule.consistency)
                            : " in pool " + rule.pool);
}

}  // namespace quorate::cluster
