// SaveDriver: takes the questions of SaveRunner to the servers, and its proposals to the group.
// Only the leader does so, or a proxy without a cluster. Runs on the control loop. A component of
// Process.
#pragma once

#include <uv.h>

#include <map>

#include "proxy/client/async_client.h"
#include "proxy/config/settings.h"
#include "proxy/control/io/component.h"
#include "proxy/control/persistence/save_runner.h"
#include "proxy/control/plan/io/topology.h"

namespace quorate::control {

class SaveDriver final : public Component {
 public:
  /// All arguments must outlive this object.
  SaveDriver(uv_loop_t* loop, io::ReadBuffer& buffer, const config::Settings& settings,
             const Topology& topology)
      : settings_(settings), topology_(topology), async_client_(loop, buffer) {}

  void on_tick(const Tick& tick) override;
  void close() override { async_client_.close(); }

 private:
  struct Connection {
    cluster::BackendSerial asked{};
    client::ConnectionId id{};
    bool has_question = false;
  };

  void ask(const SaveRunner::Question& question);
  void take_answer(cluster::BackendSerial saver, const SaveRunner::Answer& answer);

  const config::Settings& settings_;
  const Topology& topology_;
  client::AsyncClient async_client_;
  SaveRunner runner_;
  std::map<cluster::BackendSerial, Connection> connections_;  // by the server that must save
  size_t open_proposals_ = 0;
};

}  // namespace quorate::control
