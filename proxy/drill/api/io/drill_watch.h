// DrillWatch: runs Docket on the control loop, on every proxy. It exchanges bulletins, hands
// the faults to the FaultKeeper and to the peer port, and logs each drill's beginning and end.
//
//   map, bulletins, DrillDesk ──► Docket ──► FaultKeeper ──► workers, peer port
//
// The leader removes from the map what has ended by its own count. So a new leader does not count a
// lease from the beginning, and a proxy that is alone needs no other expiry. The leader also ends a
// drill whose command is silent.
//
// After a start the maps come from the disk or from the replayed log, and may have a drill that is
// long over. So at first the proxy believes in a running drill only if a bulletin confirms it.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include "proxy/control/faults/io/fault_keeper.h"
#include "proxy/control/incidents/timeline.h"
#include "proxy/control/plan/io/topology.h"
#include "proxy/drill/api/docket.h"

namespace quorate::drill {

class DrillWatch {
 public:
  /// The arguments must outlive this object.
  DrillWatch(const control::Topology& topology, control::FaultKeeper& faults,
             control::Timeline& timeline)
      : topology_(topology), faults_(faults), timeline_(timeline) {}
  DrillWatch(const DrillWatch&) = delete;
  DrillWatch& operator=(const DrillWatch&) = delete;

  void set_membership(member::Membership& membership);

  /// Called after each map, and ten times a second.
  void update();
  void on_note(const member::DrillNote& note);
  /// Tells a proxy to which a drill line has just opened.
  void on_line(const std::string& proxy);

  // The orders of this proxy's operator. They concern the running drill, and need no quorum.
  void alive();
  void lift();
  void end(const std::string& ending);

  const Docket& docket() const { return docket_; }
  const control::FaultKeeper& faults() const { return faults_; }
  /// Returns the proxies that the map knows, and this one.
  std::vector<control::KnownProxy> proxies() const;
  /// Adds "drill", and the zone and the proxies of "cluster", to the page /api/v1/status.
  void describe(nlohmann::ordered_json& status) const;
  std::string metrics() const;

 private:
  bool trusts_map(const member::Standing& standing, base::Instant now);
  void carry_out();
  void tell(const std::string& proxy, bool is_alive);
  void record(const Docket::Event& event);
  void record(const control::FaultEvent& event);
  void keep_lines(base::Instant now);
  void clear_map(bool leads);
  void propose(cluster::LeaseId lease, const cluster::Change& change);
  member::PeerFaults peer_faults() const;

  const control::Topology& topology_;
  control::FaultKeeper& faults_;
  control::Timeline& timeline_;
  member::Membership* membership_ = nullptr;
  Docket docket_;
  std::optional<base::Instant> caught_up_;  ///< when the map first seemed to be current
  bool is_member_ = false;
  base::Instant followed_{};     ///< the last time at which this proxy did not lead
  base::Instant lines_until_{};  ///< the drill lines are kept until then
  uint64_t ended_here_ = 0;      ///< the last drill that this proxy has ended
  std::set<cluster::LeaseId> removing_;
};

}  // namespace quorate::drill
