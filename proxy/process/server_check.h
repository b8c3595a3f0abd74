// ServerCheck: probes the servers that an operator's command would add, before the command runs.
//
// It uses the health check, with this proxy's login and TLS, and changes nothing at a server.
// Runs on the control loop. Called by Process.
#pragma once

#include <uv.h>

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "consensus/cluster/cluster_map.h"
#include "proxy/config/settings.h"
#include "proxy/process/prober.h"

namespace quorate::process {

class ServerCheck {
 public:
  struct Failure {
    std::string text;          ///< names the server and the reason
    bool is_mismatch = false;  ///< the server runs, and its login, protocol or TLS does not fit
  };
  using OnDone = std::function<void(const std::vector<Failure>&)>;

  ServerCheck(uv_loop_t* loop, io::ReadBuffer& buffer);

  /// Probes the addresses that only `after` has. Calls `on_done` once, unless close() comes first.
  void check(const config::Settings& settings, const cluster::ClusterMap& before,
             const cluster::ClusterMap& after, OnDone on_done);
  void close();

 private:
  struct Check {
    size_t servers_left = 0;
    std::vector<Failure> failures;
    OnDone on_done;
  };
  struct Server {
    ProbeTarget target;
    std::string address;
    std::shared_ptr<Check> check;
    std::string first_failure;
  };

  void on_result(const ProbeResult& result);
  void update_targets();

  Prober prober_;
  std::map<cluster::BackendId, Server> servers_;
  cluster::BackendId next_id_ = 0;
};

}  // namespace quorate::process
