// ReadyProxies: the proxies to which Sentinel clients and cluster clients are sent.
//
// Each member floods its group::Readiness in its link state, so the list needs no leader. The proxy
// that has been ready longest comes first. So all proxies agree, and a proxy that returns takes no
// clients from another. The list is only advice, because every proxy serves every key. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "consensus/base/time.h"
#include "consensus/cluster/cluster_map.h"
#include "consensus/group/connectivity.h"

namespace quorate::control {

struct ProxyList {
  std::vector<std::string> ready{};  ///< the names of members, and perhaps of this proxy
  bool is_impaired = false;          ///< this proxy refuses commands that another one may serve

  bool operator==(const ProxyList&) const = default;
};

class ReadyProxies {
 public:
  struct Facts {
    const cluster::ClusterMap& map;
    const group::Connectivity& connectivity;
    std::map<std::string, std::string> unreached{};  ///< see Membership::unreached_members()
    bool has_leader = true;
    // This proxy.
    std::string name{};
    cluster::SessionId session{};
    bool is_ready = true;
    bool is_impaired = false;  ///< at this moment; see ProxyList
    bool is_upgrading = false;
    uint64_t cluster_time_ms = 0;
  };

  /// Returns the ready proxies, in their order. A new process lists none until it knows the others.
  ProxyList update(const Facts& facts, base::Instant now);
  /// Notes that the connection to a member has ended, which is the first sign of its death.
  void on_member_lost(cluster::MemberId member);
  /// Continues the readiness of the process that this one replaces.
  void inherit(uint64_t since_ms) { own_.since_ms = since_ms; }
  /// Returns what this proxy tells the others.
  const group::Readiness& own() const { return own_; }

 private:
  struct Peer {
    group::Readiness readiness;
    base::Instant heard{};
    bool is_lost = false;
    /// The link state of a dead process may outlast a quick restart. It is known by its `since_ms`.
    uint64_t dead_since_ms = 0;
    uint64_t connected_since_ms = 0;  ///< the `since_ms` of the process that was last connected
    base::Instant dead_until{};
  };

  void update_own(const Facts& facts, bool is_ready);
  /// Returns true if the member is ready.
  bool update_peer(const Facts& facts, const cluster::Member& member, base::Instant now);

  group::Readiness own_;
  base::Instant impaired_at_ = base::kNever;  ///< when the present impairment begins to count
  base::Instant lists_at_ = base::kNever;     ///< the end of the wait for the first link states
  std::map<cluster::MemberId, Peer> peers_;
};

}  // namespace quorate::control
