// DrillAgent: runs DrillState on the control loop, on every proxy. It exchanges gossip messages,
// hands the faults to the FaultTracker and to the peer port, and logs each drill's beginning and
// end.
//
//   map, gossip messages, DrillApi ──► DrillState ──► FaultTracker ──► workers, peer port
//
// The leader removes from the map what has ended by its own count. So a new leader does not count a
// lease from the beginning, and a proxy that is alone needs no other expiry. The leader also ends a
// drill whose command is silent.
//
// After a start the maps come from the disk or from the replayed log, and may have a drill that is
// long over. So at first the proxy believes in a running drill only if a gossip message confirms
// it.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "proxy/admin/status_reply.h"
#include "proxy/control/faults/io/fault_tracker.h"
#include "proxy/control/plan/io/topology.h"
#include "proxy/control/timeline/timeline.h"
#include "proxy/drill/api/drill_state.h"

namespace quorate::drill {

class DrillAgent {
 public:
  /// The arguments must outlive this object.
  DrillAgent(const control::Topology& topology, control::FaultTracker& faults,
             control::Timeline& timeline)
      : topology_(topology), faults_(faults), timeline_(timeline) {}
  DrillAgent(const DrillAgent&) = delete;
  DrillAgent& operator=(const DrillAgent&) = delete;

  void set_membership(member::Membership& membership);

  /// Called after each map, and ten times a second.
  void update();
  void on_message(const member::DrillMessage& message);
  /// Sends the gossip to a proxy to which a drill link has just opened.
  void on_link(const std::string& proxy);

  // The requests of this proxy's operator. They concern the running drill, and need no majority.
  void alive();
  void lift();
  void end(const std::string& ending);

  const DrillState& drill_state() const { return drill_state_; }
  const control::FaultTracker& faults() const { return faults_; }
  /// Returns the proxies that the map knows, and this one.
  std::vector<control::KnownProxy> proxies() const;
  /// Sets the drill, and the zone and the proxies of the cluster.
  void describe(admin::StatusReply& status) const;
  std::string metrics() const;

 private:
  bool trusts_map(const member::MemberStatus& member_status, base::Instant now);
  void carry_out();
  void tell(const std::string& proxy, bool is_alive);
  void record(const DrillState::Event& event);
  void record(const control::FaultEvent& event);
  void keep_links(base::Instant now);
  void clear_map(bool leads);
  void propose(cluster::LeaseId lease, const cluster::Change& change);
  member::PeerFaults peer_faults() const;

  const control::Topology& topology_;
  control::FaultTracker& faults_;
  control::Timeline& timeline_;
  member::Membership* membership_ = nullptr;
  DrillState drill_state_;
  std::optional<base::Instant> caught_up_;  ///< when the map first seemed to be current
  bool is_member_ = false;
  base::Instant last_not_leader_{};  ///< the last time at which this proxy was not the leader
  base::Instant links_until_{};      ///< the drill links are kept until then
  uint64_t ended_here_ = 0;          ///< the last drill that this proxy has ended
  std::set<cluster::LeaseId> removing_;
};

}  // namespace quorate::drill
