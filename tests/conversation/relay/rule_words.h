// The prefix rules of a conversation's pool:
//
//   rule=s:=all     keys that begin with "s:" have this consistency
//   rule=m:>CD      keys that begin with "m:" live in the pool "other", whose backends are C and D
//   rule=none       the pool has no rules any more
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/relay/shared/serving_plan.h"

namespace quorate::conversation {

class RuleWords {
 public:
  void read(std::string_view word);
  /// Returns `plan` with the rules in its only pool, and with the pool "other" if a rule had it.
  std::shared_ptr<const relay::ServingPlan> add_to(const relay::ServingPlan& plan) const;

 private:
  std::vector<cluster::PrefixRule> rules_;
  std::string other_backends_;
};

}  // namespace quorate::conversation
