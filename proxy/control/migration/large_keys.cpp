#include "proxy/control/migration/large_keys.h"

#include <algorithm>

namespace quorate::control {

bool LargeKeys::on_change(const Name& name, Change change) {
  const auto found = keys_.find(name);
  if (found == keys_.end()) return false;
  found->second.change = std::max(found->second.change, change);
  return true;
}

void LargeKeys::begin_round() {
  round_.clear();
  for (auto& [name, state] : keys_) {
    state.is_of_this_round = false;
    if (state.change != Change::kNone) round_.push_back(name);
  }
}

std::optional<LargeKeys::Task> LargeKeys::next(base::Instant now, base::Instant deadline) {
  while (!round_.empty()) {
    State& state = keys_.at(round_.front());
    Task task{round_.front(), state.bytes, state.change == Change::kGroups};
    if (task.is_comparison) {
      state.change = Change::kNone;
      return task;
    }
    round_.pop_front();
    if (state.change == Change::kValue && now + state.last.took < deadline) return task;
  }
  return std::nullopt;
}

void LargeKeys::on_compared(const Name& name, std::optional<Groups> groups) {
  if (groups != keys_.at(name).last.groups) on_change(name, Change::kValue);
}

void LargeKeys::on_copy_begun(const Name& name, uint64_t bytes) {
  keys_.at(name) = {.change = Change::kNone, .is_of_this_round = true, .bytes = bytes};
}

void LargeKeys::on_copied(const Name& name, const Copy& copy) {
  keys_.at(name).last = copy;
  if (copy.has_changed) on_change(name, Change::kValue);
}

std::optional<LargeKeys::Task> LargeKeys::late_key(
    const std::function<bool(const std::string&)>& is_in_feed) const {
  for (const auto& [name, state] : keys_) {
    // A client that bypasses the proxies can write in a pause. A field that expires tears nothing.
    const bool may_be_torn =
        state.is_of_this_round && !state.last.has_expiring_fields && is_in_feed(name.second);
    if (state.change == Change::kValue || may_be_torn) return Task{name, state.bytes};
  }
  return std::nullopt;
}

}  // namespace quorate::control
