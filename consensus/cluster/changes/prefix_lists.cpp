#include "consensus/cluster/changes/prefix_lists.h"

#include <algorithm>

namespace quorate::cluster {

bool PrefixList::covers(const KeyPolicies& policies, std::string_view name) const {
  return std::ranges::any_of(
      in(policies), [name](const std::string& prefix) { return name.starts_with(prefix); });
}

std::optional<std::string> PrefixList::refusal_for(const PoolSpec& spec) const {
  if (spec.protocol != Protocol::kRedis) return "needs a Redis pool";
  if (spec.is_quorum() || (spec.consistency == Consistency::kAll && !allows_all)) {
    return std::string("needs consistency ") +
           (allows_all ? R"("none", "async" or "all")" : R"("none" or "async")") + ", not \"" +
           to_string(spec.consistency) + '"';
  }
  if (spec.placement.distribution == ring::Distribution::kRandom)
    return R"(needs one server for each key, not distribution "random")";
  return std::nullopt;
}

std::optional<std::string> refusal_of_lists(const PoolSpec& spec, const KeyPolicies& policies) {
  for (const PrefixList& list : kPrefixLists) {
    if (list.in(policies).empty()) continue;
    if (const auto why = list.refusal_for(spec))
      return std::string(list.key) + " of pool " + spec.name + " " + *why;
  }
  return std::nullopt;
}

}  // namespace quorate::cluster
