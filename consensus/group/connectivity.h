// Connectivity: which proxy reaches which members and backends, as far as this proxy knows now.
//
// Each member describes its own links in a LinkState, and floods it (link_states.h). So a proxy
// learns the state of a member that it cannot reach, as long as any path exists. An observer gets
// the table of its voter.
//
// The table is advice: it chooses who holds a role, and what a proxy reports about itself. No
// guarantee of consistency depends on it. The table is empty until the cluster uses version 3.
#pragma once

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "consensus/cluster/cluster_map.h"
#include "consensus/raft/configuration.h"

namespace quorate::group {

inline constexpr size_t kMaxSummaryIncidents = 8;
inline constexpr size_t kMaxSummaryTextBytes = 512;
inline constexpr size_t kMaxSummaryObservers = 8;

/// IncidentSummary::what of a proxy that its host does not run in time. All releases say it so.
inline constexpr const char* kRunsLate = "runs late";

/// An incident of one proxy, in the words of its own status.
struct IncidentSummary {
  std::string pool{};  ///< empty if the incident concerns the proxy itself
  bool is_down = false;
  std::string what{};
  std::string why{};
  std::string next{};

  bool is_overload() const { return !is_down && what == kRunsLate; }
  bool operator==(const IncidentSummary&) const = default;
};

/// Whether clients should be sent to a proxy. Empty unless one of its pools lists the proxies.
struct Readiness {
  uint64_t since_ms = 0;  ///< the cluster's time since which it is ready; 0 if it is not
  cluster::SessionId session{};
  bool is_upgrading = false;  ///< it serves clients even while it has no link and no session

  bool operator==(const Readiness&) const = default;
};

/// What a proxy tells the other proxies about its service.
struct HealthSummary {
  std::vector<std::string> pools{};  ///< the pools of its file, sorted; none while it starts
  std::vector<IncidentSummary> incidents{};  ///< the worst first
  Readiness readiness{};

  bool operator==(const HealthSummary&) const = default;
};

struct ObserverHealth {
  std::string name;
  HealthSummary health;

  bool operator==(const ObserverHealth&) const = default;
};

/// What one member reaches. All lists of numbers are sorted. Only voters check the backends.
struct LinkState {
  std::vector<raft::MemberId> unreached_members{};           ///< it has no link to these
  std::vector<cluster::BackendSerial> unreached_backends{};  ///< these fail its health checks
  std::vector<cluster::BackendSerial> silent_backends{};     ///< these have missed its last check
  HealthSummary health{};
  /// Some of its observers with incidents, and one without.
  std::vector<ObserverHealth> observers{};
  /// ClusterMap::next_backend of its map, which may be old. It checks no backend from this serial
  /// on.
  uint32_t next_backend = 0;

  bool reaches(raft::MemberId member) const {
    return !std::ranges::binary_search(unreached_members, member);
  }
  bool reaches(cluster::BackendSerial backend) const {
    return !std::ranges::binary_search(unreached_backends, backend);
  }
  bool operator==(const LinkState&) const = default;
};

/// Returns false if the member's link state says nothing about the pool's servers.
bool checks_servers(const cluster::ClusterMap& map, raft::MemberId id, const cluster::Pool& pool);

struct Connectivity {
  /// The members whose link state is fresh, including this proxy if it is a member.
  std::map<raft::MemberId, LinkState> members;

  /// Returns nullptr if no fresh link state of `member` has arrived on any path.
  const LinkState* find(raft::MemberId member) const {
    const auto found = members.find(member);
    return found != members.end() ? &found->second : nullptr;
  }
  /// Returns false if either member reports that it does not reach the other.
  bool are_linked(raft::MemberId one, raft::MemberId other) const {
    const LinkState* first = find(one);
    const LinkState* second = find(other);
    return (first == nullptr || first->reaches(other)) &&
           (second == nullptr || second->reaches(one));
  }
  /// Returns the voters, other than `except`, whose last check the backend has answered.
  std::vector<raft::MemberId> voters_answered_by(const cluster::ClusterMap& map,
                                                 const cluster::Backend& backend,
                                                 raft::MemberId except) const;
  /// Returns voters_answered_by() for each backend that has answered a voter other than `self`.
  cluster::MembersByBackend answering_others(const cluster::ClusterMap& map,
                                             raft::MemberId self) const;
  /// Returns the sorted names of some observers that their hosts do not run in time.
  std::vector<std::string> overloaded_observers() const;
  bool operator==(const Connectivity&) const = default;
};

}  // namespace quorate::group
