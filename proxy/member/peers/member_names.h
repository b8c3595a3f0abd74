// MemberNames: the names of the members, by their ids. The map has these names, but after a restart
// the map is empty until an entry is committed. So the names also come from the data directory,
// and from `bootstrap`. Pure. Called by Voter.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "consensus/cluster/cluster_map.h"
#include "consensus/raft/entry.h"
#include "proxy/config/settings.h"

namespace quorate::member {

/// Returns the members whose names are in a data directory, committed or not.
std::map<raft::MemberId, std::string> named_in(const raft::Durable& durable);

class MemberNames {
 public:
  /// `founders` are in the order of their ids.
  explicit MemberNames(std::vector<config::BootstrapMember> founders)
      : founders_(std::move(founders)) {}

  void read(const raft::Durable& durable) { stored_ = named_in(durable); }
  /// Returns the name in the map or on the disk. A founder announces its name only after it has the
  /// cluster's id on disk. So a peer with such a name but no cluster id has lost its disk.
  std::optional<std::string> announced(raft::MemberId id, const cluster::ClusterMap& map) const;
  /// Returns nullopt for a member that has joined in a part of the log that this member lacks.
  /// Trusts no peer. `group` is nullptr until this member has a log.
  std::optional<std::string> agreed(raft::MemberId id, const cluster::ClusterMap& map,
                                    const raft::Configuration* group) const;
  /// Returns a name for operators. `claimed` is the name in the member's own hello, or nullptr.
  std::string shown(raft::MemberId id, const cluster::ClusterMap& map,
                    const raft::Configuration* group, const std::string* claimed) const;

 private:
  const config::BootstrapMember* founder(raft::MemberId id) const;

  const std::vector<config::BootstrapMember> founders_;
  std::map<raft::MemberId, std::string> stored_;  ///< names that were on disk at the start
};

}  // namespace quorate::member
