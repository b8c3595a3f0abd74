// PersistenceWatch: asks each Redis server of the cluster's pools for its persistence once a
// second, and records the changes in the map (Backend::persistence). Only the leader does so, from
// cluster version 4 on. PersistenceCheck decides. Runs on the control loop. A component of Process.
// In a pool with replicas, it does the same for Backend::busy_threshold_ms.
#pragma once

#include <uv.h>

#include <map>
#include <string>

#include "proxy/client/async_client.h"
#include "proxy/config/settings.h"
#include "proxy/control/io/component.h"
#include "proxy/control/persistence/persistence_check.h"
#include "proxy/control/plan/io/topology.h"

namespace quorate::control {

class PersistenceWatch final : public Component {
 public:
  /// All arguments must outlive this object.
  PersistenceWatch(uv_loop_t* loop, io::ReadBuffer& buffer, const config::Settings& settings,
                   const Topology& topology)
      : settings_(settings), topology_(topology), async_client_(loop, buffer) {}

  void on_tick(const Tick& tick) override;
  void close() override { async_client_.close(); }

 private:
  struct Server {
    std::string address;
    std::string run_id;        // by the map; a new process gets its look at once
    bool is_admitted = false;  // likewise
    client::ConnectionId connection{};
    base::Instant next_look{};
    PersistenceCheck check{};
  };

  void visit(const cluster::Backend& backend, Server& server, base::Instant now);
  void rest(Server& server);
  void propose(member::Membership& membership);

  const config::Settings& settings_;
  const Topology& topology_;
  client::AsyncClient async_client_;
  std::map<cluster::BackendSerial, Server> servers_;  // a connection ends before its entry
  std::map<cluster::BackendSerial, cluster::NotePersistence::Server> notes_;  // not yet proposed
  std::map<cluster::BackendSerial, uint32_t> busy_thresholds_;                // likewise
  bool is_proposing_ = false;
};

}  // namespace quorate::control
