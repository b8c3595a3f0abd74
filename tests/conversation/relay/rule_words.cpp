#include "tests/conversation/relay/rule_words.h"

#include <algorithm>

#include "tests/simulation/relay/plans.h"

namespace quorate::conversation {

void RuleWords::read(std::string_view word) {
  if (word == "none") return rules_.clear();
  const size_t sign = word.find_first_of("=>");
  const std::string_view rest = word.substr(sign + 1);
  cluster::PrefixRule& rule = rules_.emplace_back();
  rule.prefix = word.substr(0, sign);
  if (word[sign] == '>') {
    rule.pool = "other";
    other_backends_ = rest;
  } else {
    rule.consistency = rest == "all" ? cluster::Consistency::kAll : cluster::Consistency::kAsync;
  }
}

std::shared_ptr<const relay::ServingPlan> RuleWords::add_to(const relay::ServingPlan& plan) const {
  constexpr cluster::PoolId kOther = 1;
  auto result = std::make_shared<relay::ServingPlan>(plan);
  auto own = std::make_shared<relay::PoolPlan>(*plan.pools.front());
  for (const cluster::PrefixRule& rule : rules_) {
    own->add_prefix(rule).target_pool = rule.pool.empty() ? own->id : kOther;
  }
  result->pools = {own};
  if (other_backends_.empty()) return result;

  relay::PoolPlan settings = simulation::default_settings(own->protocol);
  settings.id = kOther;
  settings.name = "other";
  std::vector<simulation::BackendSpec> backends;
  for (const char letter : other_backends_) backends.push_back({.letter = letter});
  const auto other = simulation::make_plan(settings, backends);
  result->pools.push_back(other->pools.front());
  result->backends.resize(std::max(plan.backends.size(), other->backends.size()));
  for (const cluster::BackendId id : other->pools.front()->nodes) {
    auto backend = std::make_shared<relay::BackendPlan>(*other->backends[id]);
    backend->pool = kOther;
    result->backends[id] = backend;
  }
  return result;
}

}  // namespace quorate::conversation
