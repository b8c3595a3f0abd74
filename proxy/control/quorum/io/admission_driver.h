// AdmissionDriver: carries out what ReplicaAdmission decides. It gives the tasks to
// AdmissionClient, and the proposals to the group. Runs on the control loop. Called by
// QuorumController.
#pragma once

#include "proxy/control/plan/io/topology.h"
#include "proxy/control/quorum/io/admission_client.h"
#include "proxy/control/quorum/replica_admission.h"
#include "proxy/member/membership.h"

namespace quorate::control {

class AdmissionDriver {
 public:
  /// `topology` must outlive this object.
  AdmissionDriver(uv_loop_t* loop, io::ReadBuffer& buffer, const Topology& topology);

  void on_tick(member::Membership& membership, base::Instant now);
  void close() { client_.close(); }

  const ReplicaAdmission& admission() const { return admission_; }

 private:
  /// Returns nullptr if this proxy does not serve the backend's pool.
  const relay::BackendPlan* plan_of(cluster::BackendSerial backend) const;
  ReplicaAdmission::Input input_for(const cluster::ClusterMap& map, base::Instant now) const;
  void on_result(const AdmitResult& result);

  const Topology& topology_;
  member::Membership* membership_ = nullptr;
  ReplicaAdmission admission_;
  AdmissionClient client_;
};

}  // namespace quorate::control
