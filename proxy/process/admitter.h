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

#include "backends/io/dialer.h"
#include "backends/io/stream.h"
#include "backends/redis/identity.h"
#include "consensus/base/byte_chain.h"
#include "consensus/cluster/cluster_map.h"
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

class Admitter : public io::Stream::Listener {
 public:
  using OnResult = std::function<void(const AdmitResult&)>;

  Admitter(uv_loop_t* loop, io::ReadBuffer& buffer, OnResult on_result);
  ~Admitter() override;

  /// Returns false if the backend has an order in progress. Otherwise calls OnResult once, later.
  bool ask(AdmitOrder order);
  bool is_asking(cluster::BackendSerial backend) const { return visits_.contains(backend); }
  void close();

  void on_connected(io::Stream&, int) override {}
  void on_read(io::Stream& stream, const char* bytes, size_t count) override;
  void on_end(io::Stream& stream, int status) override;
  void on_written(io::Stream&, size_t) override {}

 private:
  struct Visit;

  void on_dialed(cluster::BackendSerial backend, uint64_t number, io::Stream* stream);
  void send(Visit& visit, std::string_view bytes);
  void take(Visit& visit, std::string_view reply);
  void take_greeting(Visit& visit, std::string_view reply);
  void end(Visit& visit, std::string failure);

  uv_loop_t* loop_;
  io::Dialer dialer_;
  base::ChunkPool chunks_;
  OnResult on_result_;
  std::map<cluster::BackendSerial, Visit*> visits_;
  uint64_t last_number_ = 0;
};

}  // namespace quorate::process
