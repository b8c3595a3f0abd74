// AdmissionClient: connects to a backend of a quorum pool, identifies the server process, and on
// request makes the server an acceptor. Each task uses one connection and has one result.
//
//   dial ─► HELLO 3, INFO, scripts ─► read the marker and the mark ─► the task's action
//
// AdmissionDriver gives the tasks and takes the results. A result describes the process at the
// other end of that one connection. Runs on the control loop.
#pragma once

#include <uv.h>

#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "backends/io/stream.h"
#include "proxy/client/async_client.h"
#include "proxy/control/quorum/replica_admission.h"
#include "proxy/relay/shared/serving_plan.h"

namespace quorate::control {

class AdmissionClient {
 public:
  using OnResult = std::function<void(const AdmitResult&)>;

  AdmissionClient(uv_loop_t* loop, io::ReadBuffer& buffer, OnResult on_result);

  /// Calls OnResult once, later. REQUIRES: the backend has no task in progress.
  void ask(const relay::BackendPlan& plan, AdmitTask task);
  void close() { async_client_.close(); }

 private:
  /// A task in progress.
  struct Exchange {
    AdmitTask task;
    AdmitResult result;
    bool has_password = false;
    client::ConnectionId visit{};
  };

  void take_greeting(Exchange& exchange, uint32_t replies_left, std::string_view reply);
  void take_marks(Exchange& exchange, const client::AsyncClient::Replies& replies);
  void try_commands(Exchange& exchange);
  void write_mark(Exchange& exchange);
  void admit(Exchange& exchange);
  /// Ends the task with the server's error reply as the refusal.
  void refuse(Exchange& exchange, std::string_view what, std::string_view reply);
  void take_admission(Exchange& exchange, std::string_view reply);
  void end(Exchange& exchange, std::string failure);

  client::AsyncClient async_client_;
  OnResult on_result_;
  std::map<cluster::BackendSerial, Exchange> exchanges_;
};

}  // namespace quorate::control
