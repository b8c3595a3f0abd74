// ProgressWatch: asks each Redis server of a shard for INFO in rounds, and keeps the answers in a
// ProgressTable. Every proxy does so: each can then show the lag, and a member that becomes the
// leader can estimate a loss that happened before.
//
// A server has one connection, and at most one unanswered poll. Runs on the control loop.
#pragma once

#include <uv.h>

#include <map>

#include "proxy/client/async_client.h"
#include "proxy/control/plan/io/topology.h"
#include "proxy/control/shards/progress_table.h"

namespace quorate::control {

class ProgressWatch {
 public:
  ProgressWatch(uv_loop_t* loop, io::ReadBuffer& buffer) : async_client_(loop, buffer) {}

  /// Begins a round if the last one is `interval` old. Many servers make the interval longer.
  void on_tick(const Topology& topology, base::Duration interval, base::Instant now);
  void close() { async_client_.close(); }

  const ProgressTable& table() const { return table_; }

 private:
  struct Watched {
    client::ConnectionId connection{};
    bool is_asked = false;
    base::Instant next_dial{};
    std::string address{};  ///< `pool adopt` may give the backend another one
  };

  void poll(const relay::BackendPlan& server, Watched& watched, base::Instant now);

  client::AsyncClient async_client_;
  ProgressTable table_;
  std::map<cluster::BackendSerial, Watched> watched_;
  base::Instant last_round_{};
};

}  // namespace quorate::control
