// MemberAddresses: where a Voter dials the other members. The Raft configuration keeps a member's
// first address for good, so the address of a member that has moved comes from its own hello, or
// else from the map. Pure.
#pragma once

#include <map>
#include <set>
#include <string>

#include "consensus/base/time.h"
#include "consensus/cluster/cluster_map.h"
#include "proxy/config/settings.h"

namespace quorate::member {

class MemberAddresses {
 public:
  using ByMember = std::map<raft::MemberId, std::string>;

  explicit MemberAddresses(const config::ClusterSettings& settings);

  /// Returns the peers, at their newest addresses.
  const ByMember& dialed() const { return dialed_; }
  /// Takes the peers of a new Raft configuration.
  void on_peers(ByMember peers);
  void on_hello(raft::MemberId from, const std::string& address);
  void on_map(const cluster::ClusterMap& before, const cluster::ClusterMap& map);
  /// Tries a newer address for each of the keys of `unreached`.
  void on_unreached(const ByMember& unreached, const cluster::ClusterMap& map);
  /// Returns, once a second, the file's addresses at which no reached member is. A member there
  /// learns the caller's address from the hello and dials back, which tells its own address.
  std::set<std::string> take_search(const ByMember& unreached, base::Instant now);

 private:
  std::set<std::string> in_file_;
  ByMember dialed_;
  ByMember heard_;  ///< the addresses in the members' own hellos
  base::Instant next_search_{};
};

}  // namespace quorate::member
