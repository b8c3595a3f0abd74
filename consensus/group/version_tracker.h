// VersionTracker: knows which program each member and each observer runs, and tells the leader when
// the cluster version may rise (cluster/cluster_version.h). The class is pure.
//
//  - Every member must know the new version: voters, learners, and both sides of a joint
//    configuration. A member counts only with a fresh VersionReport, because a member that is down
//    may return as any release.
//  - The leader also waits for the connected observers, because a raise cuts off the observers that
//    are too old. An operator's raise does not wait for them, so an observer cannot block it.
//  - The leader raises the version when all this has held for version_delay. So an observer that is
//    just changing its voter is not overlooked. A new cluster has no such observer, and no delay.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "consensus/group/messages.h"
#include "consensus/group/options.h"
#include "consensus/raft/configuration.h"

namespace quorate::group {

class VersionTracker {
 public:
  explicit VersionTracker(const Options& options) : options_(options) {}

  // ---- On every member.

  /// Notes the program that has sent a message.
  void on_message(MemberId from, const cluster::Program& program);
  /// Forgets the members that have left.
  void keep_only(const raft::Configuration& configuration, MemberId self);
  /// Returns the program that sent the member's last message, or nullptr.
  const cluster::Program* program_of(MemberId member) const;

  // ---- On the leader.

  /// Restarts the delay when this member becomes the leader.
  void begin();
  /// Drops the delay, until a proxy turns out to be older than the others.
  void on_founded() { is_new_cluster_ = true; }
  /// REQUIRES: on_message() has seen the report, which answers a ReportRequest of this leadership.
  void on_version_report(MemberId from, const VersionReport& version_report, Instant stamp);

  /// Returns the version to which the leader should raise the cluster now, or nullopt.
  std::optional<cluster::ClusterVersion> due(cluster::ClusterVersion used,
                                             const raft::Configuration& configuration, Instant now);
  /// Returns a text for each member that may not know `cluster_version`.
  std::vector<std::string> members_without(cluster::ClusterVersion cluster_version,
                                           const cluster::ClusterMap& map,
                                           const raft::Configuration& configuration,
                                           Instant now) const;
  /// Returns a text for each proxy that keeps the cluster from the newest version of any member.
  std::vector<std::string> waits_for(const cluster::ClusterMap& map,
                                     const raft::Configuration& configuration, Instant now) const;
  /// Returns a voter that can take over from a leader that has stopped applying changes.
  std::optional<MemberId> successor(const raft::Configuration& configuration, Instant now) const;

  std::map<MemberId, cluster::Program> members() const;
  std::map<SessionId, cluster::Program> observers(Instant now) const;

 private:
  struct Counted {
    cluster::Program program;
    std::optional<Instant>
        answered;  ///< the time of the last ReportRequest that this program answered
    bool outdated = false;
    std::vector<ObserverGroup> observers;
  };

  /// Returns nullptr unless the member has sent a fresh VersionReport.
  const Counted* fresh(MemberId member, Instant now) const;

  Options options_;
  std::map<MemberId, Counted> members_;
  cluster::ClusterVersion common_ = 0;  ///< the newest version that all proxies know
  Instant common_since_{};
  bool is_new_cluster_ = false;
};

}  // namespace quorate::group
