// AdmissionDriver: carries out what ReplicaAdmission decides. It takes the tasks to the backends of
// quorum pools, and the proposals to the group. Each task uses one connection and has one result:
//
//   dial ─► HELLO 3, INFO, scripts ─► read the marker and the mark ─► the task's action
//
// A result describes the process at the other end of that one connection. Runs on the control loop.
// Called by QuorumController.
#pragma once

#include <uv.h>

#include <map>
#include <string>
#include <string_view>

#include "proxy/client/async_client.h"
#include "proxy/control/plan/io/topology.h"
#include "proxy/control/quorum/replica_admission.h"
#include "proxy/member/membership.h"

namespace quorate::control {

class AdmissionDriver {
 public:
  /// `topology` must outlive this object.
  AdmissionDriver(uv_loop_t* loop, io::ReadBuffer& buffer, const Topology& topology);

  void on_tick(member::Membership& membership, base::Instant now);
  void close() { async_client_.close(); }

  const ReplicaAdmission& admission() const { return admission_; }

 private:
  /// A task in progress.
  struct Exchange {
    AdmitTask task;
    AdmitResult result;
    bool has_password = false;
    client::ConnectionId visit{};
  };

  /// Returns nullptr if this proxy does not serve the backend's pool.
  const relay::BackendPlan* plan_of(cluster::BackendSerial backend) const;
  ReplicaAdmission::Input input_for(const cluster::ClusterMap& map, base::Instant now) const;
  /// REQUIRES: the backend is served, and has no task in progress.
  void ask(AdmitTask task);
  void take_greeting(Exchange& exchange, uint32_t replies_left, std::string_view reply);
  void take_marks(Exchange& exchange, const client::AsyncClient::Replies& replies);
  void try_commands(Exchange& exchange);
  void write_mark(Exchange& exchange);
  void admit(Exchange& exchange);
  /// Ends the task with the server's error reply as the refusal.
  void refuse(Exchange& exchange, std::string_view what, std::string_view reply);
  void take_admission(Exchange& exchange, std::string_view reply);
  void end(Exchange& exchange, std::string failure);
  void on_result(const AdmitResult& result);

  const Topology& topology_;
  member::Membership* membership_ = nullptr;
  ReplicaAdmission admission_;
  client::AsyncClient async_client_;
  std::map<cluster::BackendSerial, Exchange> exchanges_;
};

}  // namespace quorate::control
