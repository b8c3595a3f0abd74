// A group of several releases (cluster/cluster_version.h): the leader raises the cluster version,
// and a member that is too old for it becomes *outdated*.
//
//   leader: ReportRequest ──► member: VersionReport ──► VersionTracker ──► RaiseVersion
//
// The leader never raises the version above a member. But a member can be downgraded after its last
// VersionReport. Such a member cannot skip the changes that it does not know, because its map would
// then differ from the other maps at the same index. So its map stays as it is, and it gives up its
// session, its observers and the leadership. It still votes and stores the log, so that the group
// keeps its majority. After an upgrade, the member applies the rest of its log.
#include "consensus/group/group.h"
#include "consensus/group/mutation.h"

namespace quorate::group {
namespace {

/// An outdated member stores as many entries as lie between this many snapshots.
constexpr Index kSnapshotsMissed = 8;

std::string listed(const std::vector<std::string>& texts) {
  std::string list;
  for (const std::string& text : texts) list += (list.empty() ? "" : ", ") + text;
  return list;
}

}  // namespace

// ---- Raising the cluster version.

VersionReport Group::make_version_report(int64_t stamp) const {
  return {term_, stamp, outdated_.has_value(), feed_.observer_groups()};
}

void Group::handle(MemberId from, const VersionReport& message) {
  if (!answers_own_report_request(message.term, message.stamp)) return;
  versions_.on_version_report(from, message, Instant(Duration(message.stamp)));
}

void Group::watch_version() {
  if (!map_.cluster || map_.cluster_version >= process_.program.cluster_version) return;
  const auto due = versions_.due(map_.cluster_version, raft_.configuration(), now_);
  if (due && may_start_own() && own_.insert(Own::kClusterVersion).second) {
    start(Own::kClusterVersion, cluster::RaiseVersion{*due});
  }
  if (now_ < next_version_note_) return;
  next_version_note_ = now_ + options_.version_delay;
  const std::string waits = listed(versions_.waits_for(map_, raft_.configuration(), now_));
  if (std::exchange(noted_waits_, waits) == waits || waits.empty()) return;
  note(EventKind::kVersionHeld, "the cluster stays at version " +
                                    std::to_string(map_.cluster_version) + " because of " + waits);
}

std::optional<Refused> Group::refusal_of(const cluster::RaiseVersion& raise) const {
  const auto without =
      versions_.members_without(raise.cluster_version, map_, raft_.configuration(), now_);
  if (without.empty() || mutated(Mutation::kRaiseOnRequest)) return std::nullopt;
  return Refused{Refused::Reason::kInvalid, "every member must know cluster version " +
                                                std::to_string(raise.cluster_version) +
                                                " first: " + listed(without)};
}

// ---- Proxies that are too old.

std::optional<std::string> Group::refusal_for(MemberId member,
                                              const cluster::Program& program) const {
  if (program.cluster_version >= map_.cluster_version || mutated(Mutation::kAdmitTooOld))
    return std::nullopt;
  // An outdated voter still counts for the majority.
  if (raft_.configuration().is_voter(member)) return std::nullopt;
  return cluster::too_old(program, map_.cluster_version);
}

void Group::become_outdated(std::string why) {
  if (!outdated_) note(EventKind::kUpgradeNeeded, why);
  outdated_ = std::move(why);
  map_changed_ = true;  // the caller must learn that the session is gone
}

void Group::hand_over() {
  const auto successor = versions_.successor(raft_.configuration(), now_);
  if (!successor || mutated(Mutation::kLeadThoughOutdated)) return;
  // A refusal means that a transfer is under way. The next ReportRequest tries again.
  static_cast<void>(raft_.transfer_leadership(*successor, now_));
}

/// An outdated member cannot take a snapshot, so only the leader's snapshot can shorten its log.
/// The leader sends one when it has dropped the entries that this member lacks.
bool Group::has_room_for_entries() const {
  const Index max = snapshot_index_ + kSnapshotsMissed * options_.snapshot_every;
  return !outdated_ || raft_.log().last_index() < max;
}

}  // namespace quorate::group
