// AdmissionClient: connects to a backend of a quorum pool, identifies the server process, and on
// request makes the server an acceptor. Each task uses one connection and has one result.
//
//   dial ─► HELLO 3, INFO, scripts ─► read the marker and the mark ─► the task's action
//
// ReplicaAdmission gives the tasks and acts on the results. A result describes the process at the
// other end of that one connection. Runs on the control loop.
#pragma once

#include <uv.h>

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "backends/io/stream.h"
#include "backends/redis/identity.h"
#include "consensus/cluster/cluster_map.h"
#include "proxy/client/async_client.h"
#include "proxy/relay/shared/serving_plan.h"

namespace quorate::control {

struct AdmitTask {
  enum class Action : uint8_t {
    kRead,
    kTry,       ///< tries the commands that the pool needs (backends/redis/requirements.h)
    kAdmit,     ///< deletes all keys unless `keeps`, and writes the marker `next`
    kMark,      ///< writes `mark`
    kTakeOver,  ///< gives the fence of an adopted server to this pool, and writes `mark`
  };

  std::shared_ptr<const relay::BackendPlan> backend;
  cluster::PoolSerial pool{};
  cluster::Nonce cluster;
  Action action = Action::kRead;
  /// The last three actions run only at this process (redis::Identity), while it has this origin.
  std::string process;
  cluster::Origin origin;
  cluster::Nonce next;
  bool keeps = false;
  cluster::DataMark mark;
  cluster::Claim claim;  ///< is written with the mark, if the server allows that
  base::Duration timeout{};
};

struct AdmitResult {
  cluster::BackendSerial backend{};
  std::string failure;  ///< why the check got no answer, or empty
  std::string refusal;  ///< why the server cannot hold replicas, or empty
  redis::Identity who;
  std::string marker;  ///< the marker in the server's fence, in hexadecimal, or empty
  bool is_being_emptied = false;
  bool has_migration_fence = false;
  cluster::DataMark mark;  ///< as it was before the action
  bool admitted = false;
};

class AdmissionClient {
 public:
  using OnResult = std::function<void(const AdmitResult&)>;

  AdmissionClient(uv_loop_t* loop, io::ReadBuffer& buffer, OnResult on_result);

  /// Returns false if the backend has a task in progress. Otherwise calls OnResult once, later.
  bool ask(AdmitTask task);
  bool is_asking(cluster::BackendSerial backend) const { return exchanges_.contains(backend); }
  void close() { async_client_.close(); }

 private:
  /// A task in progress.
  struct Exchange {
    AdmitTask task;
    AdmitResult result;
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
