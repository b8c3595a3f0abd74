// Standalone: a group of one member, in memory. The map is built from the configuration at every
// start, but not in an upgrade. Requests are decided at once, without an election or a log.
#pragma once

#include <vector>

#include "consensus/cluster/cluster_change.h"
#include "proxy/member/membership.h"

namespace quorate::member {

class Standalone final : public Membership {
 public:
  /// Starts with a map that has no pools.
  Standalone(cluster::Nonce cluster, Upcalls upcalls);

  /// Defines the file's pools, at the start and at each reload. A pool whose seed has changed is
  /// recreated with the next epoch and all backends up, and loses the operators' changes.
  void define(const std::vector<cluster::DefinePool>& seeds) override;
  const std::vector<cluster::DefinePool>& seeds() const { return seeds_; }
  /// Continues the map of the process that this one replaces. define() must follow.
  void resume(cluster::ClusterMap map, std::vector<cluster::DefinePool> seeds);

  /// Records that the servers of a pool may have orphaned keys. Only the last process knew its
  /// ring.
  void suspect_orphans(const std::string& pool);

  void request(group::Request request, Answer answer) override;
  void request_all(const std::vector<cluster::Change>& changes) override;
  std::shared_ptr<const cluster::ClusterMap> map() const override { return published_; }
  MemberStatus member_status() const override;
  void list_members(std::function<void(MemberTable)> answer) override;
  void close() override { upcalls_ = {}; }

 private:
  group::Outcome decide(const cluster::Change& change);
  void publish();

  Upcalls upcalls_;
  cluster::ClusterMap map_;
  std::shared_ptr<const cluster::ClusterMap> published_;
  std::vector<cluster::DefinePool> seeds_;
};

}  // namespace quorate::member
