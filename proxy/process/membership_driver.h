// MembershipDriver: creates the kind of Membership that the configuration asks for, and keeps what
// belongs to it: the peer port, the cluster's clock, the saved map and the Handover. It tells the
// workers the state of the group. A component of Process.
#pragma once

#include <uv.h>

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "proxy/common/listening_sockets.h"
#include "proxy/control/incidents/io/incident_tracker.h"
#include "proxy/control/io/component.h"
#include "proxy/member/clock_sync.h"
#include "proxy/member/last_map.h"
#include "proxy/member/standalone.h"
#include "proxy/process/upgrade/handover.h"

namespace quorate::process {

struct MembershipDriverDependencies {
  uv_loop_t* loop_;
  io::ReadBuffer& buffer_;
  common::Mailbox& mailbox_;
  const config::Settings& settings_;
  relay::ProcessFacts& facts_;
  const control::Topology& topology_;
  const control::Workers& workers_;
  const control::IncidentTracker& incident_tracker_;
};

class MembershipDriver final : public control::Component, MembershipDriverDependencies {
 public:
  struct Upcalls {
    /// Gets each map that the process must serve, from the membership or from the disk.
    std::function<void(std::shared_ptr<const cluster::ClusterMap>)> on_map;
    std::function<void()> publish_plan;
    /// Called when the map from the disk is known, and before any pool is defined. Returns why
    /// the process must not start, or nullopt.
    std::function<std::optional<std::string>()> check_new_pools;
  };

  MembershipDriver(const MembershipDriverDependencies& dependencies, Upcalls upcalls)
      : MembershipDriverDependencies(dependencies), upcalls_(std::move(upcalls)) {}

  /// Returns an error text, or nullopt. Only a member with a log has a peer port.
  std::optional<std::string> bind(common::ListeningSockets& sockets);
  /// Returns an error text, or nullopt. Fills in `on_stopped`, `search_marks` and `clock_sync` of
  /// `upcalls`. With `succeeds`, the old process of an upgrade still has the log.
  std::optional<std::string> start(member::Upcalls upcalls, bool succeeds);
  /// Names the file's pools to the membership. start() does that itself, but only in a cluster.
  void define_pools();
  /// Takes a map of the membership.
  void on_agreed(std::shared_ptr<const cluster::ClusterMap> map);
  /// Shares the state of the group with the workers.
  void publish_facts();
  void on_tick(const control::Tick& tick) override;
  void close() override;

  /// These two REQUIRE that start() has succeeded.
  member::Membership& get() const { return *membership_; }
  Handover& handover() { return *handover_; }
  /// Returns nullptr in a cluster.
  member::Standalone* standalone() const { return standalone_; }
  /// Returns nullptr without a peer port.
  const common::ListeningSocket* peer_socket() const { return peer_socket_; }
  const std::optional<member::ClockSync>& clock_sync() const { return clock_sync_; }
  /// Returns the session that the workers may use, or 0.
  cluster::SessionId session() const;
  /// Returns true if this member has become outdated and has given up the session of the plan,
  /// though its old map still has it.
  bool has_given_up_session() const;

 private:
  const Upcalls upcalls_;
  const common::ListeningSocket* peer_socket_ = nullptr;
  std::optional<member::ClockSync> clock_sync_;  ///< only in a cluster
  std::unique_ptr<member::Membership> membership_;
  member::Standalone* standalone_ = nullptr;  ///< membership_, if there is no cluster
  std::optional<member::LastMap> last_map_;   ///< only with a data directory
  std::optional<Handover> handover_;          ///< set with membership_
};

}  // namespace quorate::process
