// Admitter: connects to a backend of a replicated pool, identifies the server process, and on
// request makes the server an acceptor. Each order uses one connection and has one result.
//
//   dial ─► HELLO 3, INFO, scripts ─► read the marker ─► (Admit: delete all keys, write a marker)
//
// Admission gives the orders and acts on the results. A result describes the process at the other
// end of that one connection. Runs on the control loop.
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
#include "proxy/process/visitor.h"
#include "proxy/relay/serving_plan.h"

namespace quorate::process {

struct AdmitOrder {
  std::shared_ptr<const relay::BackendPlan> backend;
  cluster::PoolSerial pool{};
  cluster::Nonce cluster;
  std::string process;  ///< the only process that may be admitted (redis::Identity)
  cluster::Nonce next;  ///< the marker to write; none for a read-only check
  bool keeps = false;   ///< true if the server keeps its data
  base::Duration timeout{};
};

struct AdmitResult {
  cluster::BackendSerial backend{};
  std::string failure;    ///< why the check failed, or empty
  std::string objection;  ///< why the server cannot hold replicas, or empty
  redis::Identity who;
  std::string marker;  ///< the marker in the server's fence, in hexadecimal, or empty
  bool admitted = false;
};

class Admitter {
 public:
  using OnResult = std::function<void(const AdmitResult&)>;

  Admitter(uv_loop_t* loop, io::ReadBuffer& buffer, OnResult on_result);

  /// Returns false if the backend has an order in progress. Otherwise calls OnResult once, later.
  bool ask(AdmitOrder order);
  bool is_asking(cluster::BackendSerial backend) const { return errands_.contains(backend); }
  void close() { visitor_.close(); }

 private:
  /// An order in progress.
  struct Errand {
    AdmitOrder order;
    AdmitResult result;
    VisitId visit{};
  };

  void take_greeting(Errand& errand, uint32_t replies_left, std::string_view reply);
  void take_marker(Errand& errand, std::string_view reply);
  void take_admission(Errand& errand, std::string_view reply);
  void end(Errand& errand, std::string failure);

  Visitor visitor_;
  OnResult on_result_;
  std::map<cluster::BackendSerial, Errand> errands_;
};

}  // namespace quorate::process
