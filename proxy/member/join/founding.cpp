#include "proxy/member/join/founding.h"

#include <algorithm>
#include <utility>

namespace quorate::member {

namespace {

constexpr size_t kMaxAskedMembers = 32;

/// Returns why the answer does not show an empty disk, or "". `founder` is empty for a caller.
std::string doubt_about(const std::string& founder,
                        const base::Result<FounderState, std::string>& answer) {
  if (!answer) return answer.error();
  if (founder.empty()) return {};
  if (answer.value().name != founder) return "member " + answer.value().name + " answers there";
  return answer.value().disk == 0 ? "its file has no `bootstrap`" : "";
}

}  // namespace

void Founding::on_caller(const std::string& address) {
  if (asked_.size() < kMaxAskedMembers) asked_.try_emplace(address);
}

std::vector<std::string> Founding::begin_round() {
  answers_.clear();
  for (const auto& [address, name] : asked_) open_.insert(address);
  return {open_.begin(), open_.end()};
}

void Founding::on_answer(const std::string& address,
                         base::Result<FounderState, std::string> answer) {
  if (open_.erase(address) != 0) answers_.emplace(address, std::move(answer));
}

Founding::Decision Founding::end_round(const FounderState& own) {
  const FounderDisks before = std::exchange(last_round_, {});
  Decision decision;
  std::vector<const FounderState*> founders = {&own};
  for (const auto& [address, answer] : answers_) {
    const std::string& name = asked_.at(address);
    if (answer && answer.value().has_log) {
      const FounderDisks& disks = answer.value().founded_with;
      const auto listed = disks.find(own.name);
      if (listed != disks.end() && listed->second == own.disk) return {.found_with = disks};
      decision.join_through.push_back(address);
    } else if (const std::string doubt = doubt_about(name, answer); !doubt.empty()) {
      if (!decision.problem) decision.problem = base::error_of(base::ErrorKind::kAwaitsFounders);
      decision.problem->text.append("; ").append(name.empty() ? "a member" : name);
      decision.problem->text.append(" at ").append(address).append(": ").append(doubt);
    } else if (!name.empty()) {
      founders.push_back(&answer.value());
    }
  }
  if (!decision.join_through.empty()) return {.join_through = std::move(decision.join_through)};
  if (decision.problem || answers_.size() != asked_.size()) return decision;

  for (const FounderState* one : founders) last_round_[one->name] = one->disk;
  if (std::ranges::none_of(founders, &FounderState::ignores_marks)) {
    for (const FounderState* one : founders) {
      if (one->mark.empty()) continue;
      return {.problem = base::error_of(base::ErrorKind::kServersAreMarked, {one->mark})};
    }
    if (!std::ranges::all_of(founders, &FounderState::has_searched)) return {};
  }
  // The answers of one round come at different times. Two equal rounds prove that all disks were
  // empty at one moment between them.
  if (founders.size() > 1 && last_round_ != before) return {};
  return {.found_with = last_round_};
}

}  // namespace quorate::member
