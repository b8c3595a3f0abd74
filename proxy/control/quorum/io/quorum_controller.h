// QuorumController: drives the control thread's periodic work for quorum pools.
//
//   SlotRequests       proposes the changes that the coordinators need
//   AdmissionDriver    admits the servers that may hold replicas
//   SlotMover          moves slots to the backends where they belong
//   CopyAlarms         reports failed copies and lost keys
//   faulty_servers.h   records evidence against a server, and drains that server
//
// Runs on the control loop. A component of Process.
#pragma once

#include <uv.h>

#include "proxy/control/health/health.h"
#include "proxy/control/io/component.h"
#include "proxy/control/io/worker_queries.h"
#include "proxy/control/phase.h"
#include "proxy/control/plan/io/topology.h"
#include "proxy/control/quorum/copy_alarms.h"
#include "proxy/control/quorum/io/admission_driver.h"
#include "proxy/control/quorum/io/slot_mover.h"
#include "proxy/control/quorum/io/slot_requests.h"

namespace quorate::control {

/// The references must outlive the QuorumController.
struct QuorumControllerDependencies {
  const Phase& phase_;
  const config::Settings& settings_;
  const Topology& topology_;
  const Health& health_;
  WorkerQueries& queries_;
};

class QuorumController final : public Component, QuorumControllerDependencies {
 public:
  QuorumController(const QuorumControllerDependencies& dependencies, uv_loop_t* loop,
                   io::ReadBuffer& buffer)
      : QuorumControllerDependencies(dependencies), admission_(loop, buffer, topology_) {}

  void set_membership(member::Membership& membership) override { membership_ = &membership; }
  void on_tick(const Tick& tick) override;
  void close() override { admission_.close(); }

  SlotRequests& slot_requests() { return slot_requests_; }
  const ReplicaAdmission& admission() const { return admission_.admission(); }
  CopyAlarms& copy_alarms() { return copy_alarms_; }

 private:
  void watch_copies(base::Instant now);
  void admit_and_move(base::Instant now);
  void note_evidence(const std::vector<relay::WorkerReport>& reports,
                     const cluster::ClusterMap& map);

  member::Membership* membership_ = nullptr;
  AdmissionDriver admission_;
  SlotMover mover_;
  SlotRequests slot_requests_{topology_, mover_};
  CopyAlarms copy_alarms_;
  base::Instant next_drains_{};
};

}  // namespace quorate::control
