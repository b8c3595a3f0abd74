#include "proxy/control/discovery/name_history.h"

#include <algorithm>

namespace quorate::control {

void NameHistory::on_lookup(const Lookup& lookup) {
  if (!lookup.ok()) {
    problem_ = "does not resolve: " + lookup.error();
  } else if (lookup.value().empty()) {
    problem_ = "has no address";
  } else if (lookup.value().size() > kMaxAddresses) {
    problem_ = "has more than " + std::to_string(kMaxAddresses) + " addresses";
  } else {
    problem_.reset();
    answers_.emplace_back(lookup.value().begin(), lookup.value().end());
    if (answers_.size() > kAnswersToLeave) answers_.pop_front();
  }
}

std::set<std::string> NameHistory::addresses() const {
  return answers_.empty() ? std::set<std::string>() : answers_.back();
}

bool NameHistory::is_gone(const std::string& address) const {
  return answers_.size() == kAnswersToLeave &&
         std::ranges::none_of(answers_,
                              [&](const auto& answer) { return answer.contains(address); });
}

}  // namespace quorate::control
