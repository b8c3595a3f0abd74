#include "consensus/group/census.h"

#include <algorithm>

#include "consensus/group/mutation.h"

namespace quorate::group {
namespace {

using cluster::RulesVersion;

/// A Roster is fresh for this many report intervals after its Pulse.
constexpr int kFreshIntervals = 5;

std::vector<MemberId> asked_members(const raft::Configuration& configuration) {
  return mutated(Mutation::kRaiseWithoutLearners) ? configuration.voters : configuration.members();
}

std::string member_text(const cluster::ClusterMap& map, MemberId id) {
  const auto member = map.members.find(id);
  const bool named = member != map.members.end() && !member->second.name.empty();
  return "member " + (named ? member->second.name : std::to_string(raft::number(id)));
}

std::string cohort_text(const Cohort& cohort) {
  const std::string others =
      cohort.count > 1 ? " and " + std::to_string(cohort.count - 1) + " more" : "";
  return "observer " + cohort.name + others + " (" + to_string(cohort.program) + ")";
}

}  // namespace

void Census::on_message(MemberId from, const cluster::Program& program) {
  Counted& member = members_[from];
  if (member.program == program) return;
  if (member.answered && mutated(Mutation::kMissDowngrade)) return;
  member = {.program = program};
}

void Census::keep_only(const raft::Configuration& configuration, MemberId self) {
  std::erase_if(members_, [&](const auto& one) {
    return one.first != self && !configuration.contains(one.first);
  });
}

const cluster::Program* Census::program_of(MemberId member) const {
  const auto found = members_.find(member);
  return found == members_.end() ? nullptr : &found->second.program;
}

void Census::begin() {
  common_ = 0;
  is_new_cluster_ = false;
}

void Census::on_roster(MemberId from, const Roster& roster, Instant stamp) {
  Counted& member = members_.at(from);
  if (member.answered && stamp < *member.answered) return;
  member.answered = stamp;
  member.outdated = roster.outdated;
  member.observers = roster.observers;
}

const Census::Counted* Census::fresh(MemberId member, Instant now) const {
  const auto found = members_.find(member);
  if (found == members_.end() || !found->second.answered) return nullptr;
  const bool is_old = now - *found->second.answered > kFreshIntervals * options_.report_interval;
  return is_old && !mutated(Mutation::kTrustSilentMembers) ? nullptr : &found->second;
}

std::optional<RulesVersion> Census::due(RulesVersion used, const raft::Configuration& configuration,
                                        Instant now) {
  RulesVersion common = UINT16_MAX;
  bool all_answer = true;
  for (const MemberId id : asked_members(configuration)) {
    if (const cluster::Program* program = program_of(id)) common = std::min(common, program->rules);
    const Counted* member = fresh(id, now);
    all_answer = all_answer && member != nullptr;
    if (member == nullptr || mutated(Mutation::kRaiseWithoutObservers)) continue;
    for (const Cohort& one : member->observers) common = std::min(common, one.program.rules);
  }
  if (common <= used) is_new_cluster_ = false;
  if (!all_answer) common = used;
  if (std::exchange(common_, common) != common) common_since_ = now;
  const bool waited = is_new_cluster_ || now - common_since_ >= options_.rules_delay;
  return common > used && waited ? std::optional(common) : std::nullopt;
}

std::vector<std::string> Census::members_without(RulesVersion rules, const cluster::ClusterMap& map,
                                                 const raft::Configuration& configuration,
                                                 Instant now) const {
  std::vector<std::string> texts;
  for (const MemberId id : asked_members(configuration)) {
    const cluster::Program* program = program_of(id);
    if (program != nullptr && program->rules < rules) {
      texts.push_back(member_text(map, id) + " (" + to_string(*program) + ")");
    } else if (fresh(id, now) == nullptr) {
      texts.push_back(member_text(map, id) + " (does not answer)");
    }
  }
  return texts;
}

std::vector<std::string> Census::waits_for(const cluster::ClusterMap& map,
                                           const raft::Configuration& configuration,
                                           Instant now) const {
  RulesVersion newest = map.rules;
  for (const MemberId id : configuration.members()) {
    if (const cluster::Program* program = program_of(id)) newest = std::max(newest, program->rules);
  }
  if (newest == map.rules) return {};
  std::vector<std::string> texts = members_without(newest, map, configuration, now);
  for (const MemberId id : configuration.members()) {
    const Counted* member = fresh(id, now);
    if (member == nullptr) continue;
    for (const Cohort& cohort : member->observers) {
      if (cohort.program.rules < newest) texts.push_back(cohort_text(cohort));
    }
  }
  return texts;
}

std::optional<MemberId> Census::successor(const raft::Configuration& configuration,
                                          Instant now) const {
  for (const MemberId id : configuration.voters) {
    const Counted* member = fresh(id, now);
    if (member != nullptr && !member->outdated) return id;
  }
  return std::nullopt;
}

std::map<MemberId, cluster::Program> Census::members() const {
  std::map<MemberId, cluster::Program> programs;
  for (const auto& [id, member] : members_) programs[id] = member.program;
  return programs;
}

std::map<SessionId, cluster::Program> Census::observers(Instant now) const {
  std::map<SessionId, cluster::Program> programs;
  for (const auto& [id, member] : members_) {
    if (fresh(id, now) == nullptr) continue;
    for (const Cohort& cohort : member.observers) {
      for (const SessionId session : cohort.sessions) programs[session] = cohort.program;
    }
  }
  return programs;
}

}  // namespace quorate::group
