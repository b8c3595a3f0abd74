#include "consensus/group/version_tracker.h"

#include <algorithm>

#include "consensus/base/error.h"
#include "consensus/group/mutation.h"

namespace quorate::group {
namespace {

using cluster::ClusterVersion;

/// A VersionReport is fresh for this many report intervals after its ReportRequest.
constexpr int kFreshIntervals = 5;

std::vector<MemberId> asked_members(const raft::Configuration& configuration) {
  return mutated(Mutation::kRaiseWithoutLearners) ? configuration.voters : configuration.members();
}

std::string observer_group_text(const ObserverGroup& observer_group) {
  const std::string others =
      observer_group.count > 1 ? " and " + std::to_string(observer_group.count - 1) + " more" : "";
  return base::text_of(base::ErrorKind::kOldObserver, {observer_group.name + others + " (" +
                                                       to_string(observer_group.program) + ")"});
}

}  // namespace

void VersionTracker::on_message(MemberId from, const cluster::Program& program) {
  Counted& member = members_[from];
  if (member.program == program) return;
  if (member.answered && mutated(Mutation::kMissDowngrade)) return;
  member = {.program = program};
}

void VersionTracker::keep_only(const raft::Configuration& configuration, MemberId self) {
  std::erase_if(members_, [&](const auto& one) {
    return one.first != self && !configuration.contains(one.first);
  });
}

const cluster::Program* VersionTracker::program_of(MemberId member) const {
  const auto found = members_.find(member);
  return found == members_.end() ? nullptr : &found->second.program;
}

void VersionTracker::begin() {
  common_ = 0;
  is_new_cluster_ = false;
}

void VersionTracker::on_version_report(MemberId from, const VersionReport& version_report,
                                       Instant stamp) {
  Counted& member = members_.at(from);
  if (member.answered && stamp < *member.answered) return;
  member.answered = stamp;
  member.outdated = version_report.outdated;
  member.observers = version_report.observers;
}

const VersionTracker::Counted* VersionTracker::fresh(MemberId member, Instant now) const {
  const auto found = members_.find(member);
  if (found == members_.end() || !found->second.answered) return nullptr;
  const bool is_old = now - *found->second.answered > kFreshIntervals * options_.report_interval;
  return is_old && !mutated(Mutation::kTrustSilentMembers) ? nullptr : &found->second;
}

std::optional<ClusterVersion> VersionTracker::due(ClusterVersion used,
                                                  const raft::Configuration& configuration,
                                                  Instant now) {
  ClusterVersion common = UINT16_MAX;
  bool all_answer = true;
  for (const MemberId id : asked_members(configuration)) {
    if (const cluster::Program* program = program_of(id))
      common = std::min(common, program->cluster_version);
    const Counted* member = fresh(id, now);
    all_answer = all_answer && member != nullptr;
    if (member == nullptr || mutated(Mutation::kRaiseWithoutObservers)) continue;
    for (const ObserverGroup& one : member->observers)
      common = std::min(common, one.program.cluster_version);
  }
  if (common <= used) is_new_cluster_ = false;
  if (!all_answer) common = used;
  if (std::exchange(common_, common) != common) common_since_ = now;
  const bool waited = is_new_cluster_ || now - common_since_ >= options_.version_delay;
  return common > used && waited ? std::optional(common) : std::nullopt;
}

std::vector<std::string> VersionTracker::members_without(ClusterVersion cluster_version,
                                                         const cluster::ClusterMap& map,
                                                         const raft::Configuration& configuration,
                                                         Instant now) const {
  std::vector<std::string> texts;
  for (const MemberId id : asked_members(configuration)) {
    const cluster::Program* program = program_of(id);
    if (program != nullptr && program->cluster_version < cluster_version) {
      texts.push_back("member " + name_of(map, id) + " (" + to_string(*program) + ")");
    } else if (fresh(id, now) == nullptr) {
      texts.push_back("member " + name_of(map, id) + " (does not answer)");
    }
  }
  return texts;
}

std::vector<std::string> VersionTracker::waits_for(const cluster::ClusterMap& map,
                                                   const raft::Configuration& configuration,
                                                   Instant now) const {
  ClusterVersion newest = map.cluster_version;
  for (const MemberId id : configuration.members()) {
    if (const cluster::Program* program = program_of(id))
      newest = std::max(newest, program->cluster_version);
  }
  if (newest == map.cluster_version) return {};
  std::vector<std::string> texts = members_without(newest, map, configuration, now);
  for (const MemberId id : configuration.members()) {
    const Counted* member = fresh(id, now);
    if (member == nullptr) continue;
    for (const ObserverGroup& observer_group : member->observers) {
      if (observer_group.program.cluster_version < newest)
        texts.push_back(observer_group_text(observer_group));
    }
  }
  return texts;
}

std::optional<MemberId> VersionTracker::successor(const raft::Configuration& configuration,
                                                  Instant now) const {
  for (const MemberId id : configuration.voters) {
    const Counted* member = fresh(id, now);
    if (member != nullptr && !member->outdated) return id;
  }
  return std::nullopt;
}

std::map<MemberId, cluster::Program> VersionTracker::members() const {
  std::map<MemberId, cluster::Program> programs;
  for (const auto& [id, member] : members_) programs[id] = member.program;
  return programs;
}

std::map<SessionId, cluster::Program> VersionTracker::observers(Instant now) const {
  std::map<SessionId, cluster::Program> programs;
  for (const auto& [id, member] : members_) {
    if (fresh(id, now) == nullptr) continue;
    for (const ObserverGroup& observer_group : member.observers) {
      for (const SessionId session : observer_group.sessions)
        programs[session] = observer_group.program;
    }
  }
  return programs;
}

}  // namespace quorate::group
