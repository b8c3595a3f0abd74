// The oracle checks the safety properties, independently of the code under test. It compares the
// actions of each process with other processes at the same index, with the true state of the
// backends, and with the outcomes reported to clients.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "consensus/cluster/cluster_change.h"
#include "consensus/raft/configuration.h"
#include "consensus/raft/entry.h"
#include "tests/simulation/group/backends.h"

namespace quorate::group_simulation {

using cluster::ClusterMap;

class Oracle {
 public:
  Oracle(World& world, Backends& backends, const Setting& setting)
      : world_(world), backends_(backends), setting_(setting) {}

  /// Checks a published map: all maps at one index are equal, and an epoch always names the same
  /// view. `before` is the process's previous map, or nullptr.
  void saw_map(const std::string& who, const ClusterMap* before, const ClusterMap& map);
  /// Checks an entry that a voter has applied to `before`, with the result `after`.
  void saw_applied(const raft::Entry& entry, const ClusterMap& before, const ClusterMap& after);
  /// Checks a change at the moment when the leader proposes it.
  void saw_proposed(MemberId leader, const raft::Configuration& configuration,
                    const cluster::Change& change, const ClusterMap& map);

  // ---- Clients. A change's bytes identify its request.

  void asked(uint64_t request, const std::string& bytes) { asked_[request] = bytes; }
  void ended(uint64_t request, const group::Outcome& outcome);
  size_t open_requests() const { return asked_.size(); }
  /// Checks at the end that changes reported as done were applied, and refused changes were not.
  void check_answers() const;

  Index last_applied() const { return committed_.empty() ? 0 : committed_.rbegin()->first; }

 private:
  void check_epochs(const std::string& who, const ClusterMap* before, const ClusterMap& map);
  void check_sessions(const ClusterMap& before, const ClusterMap& after);
  void check_change(const cluster::Change& change, const ClusterMap& before,
                    const ClusterMap& after);
  void check_ejection(const cluster::EjectBackend& change, const ClusterMap& before,
                      const ClusterMap& after);
  void check_readmission(const cluster::Backend& backend) const;
  void count(const cluster::Change& change, const ClusterMap& before, const ClusterMap& after);
  bool quorum_saw(const raft::Configuration& configuration, BackendSerial backend,
                  bool (*enough)(const Seen&, const cluster::DetectionSpec&, Instant now),
                  const cluster::DetectionSpec& spec);

  World& world_;
  Backends& backends_;
  Setting setting_;

  std::map<Index, uint64_t> maps_;  ///< digests
  struct Named {
    cluster::PoolSerial pool{};
    uint64_t view = 0;
  };
  std::map<uint64_t, Named> epochs_;
  std::map<cluster::SessionId, cluster::Nonce> sessions_;
  uint32_t last_session_ = 0;
  std::map<Index, std::string> committed_;  ///< the bytes of each change
  std::map<std::string, std::vector<Index>> indexes_;
  std::set<Index> rejected_;
  std::map<BackendSerial, Instant> ejected_;

  std::map<uint64_t, std::string> asked_;
  std::map<Index, std::string> done_;
  std::set<std::string> certainly_not_;
};

}  // namespace quorate::group_simulation
