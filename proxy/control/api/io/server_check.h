// ServerCheck: checks the servers that an operator's command would add, before the command runs.
//
// A thread inspects each server as `quorate check --online` does, with this proxy's login and TLS.
// It changes nothing at a server. The other members tell whether their files give the server its
// password. Runs on the control loop. Called by ChangeApi.
#pragma once

#include <uv.h>

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "consensus/cluster/cluster_map.h"
#include "proxy/config/settings.h"
#include "proxy/member/membership.h"

namespace quorate::control {

class ServerCheck {
 public:
  struct Failure {
    std::string text;         ///< names the server and the reason
    bool is_absent = false;   ///< the server does not answer, and may fit the pool once it runs
    bool is_warning = false;  ///< the server fits the pool, but one feature fails
    bool is_final = false;    ///< --skip-check is no way out
  };
  /// A further check, which may block.
  using Survey = std::function<std::vector<Failure>()>;
  using OnDone = std::function<void(const std::vector<Failure>&)>;

  explicit ServerCheck(uv_loop_t* loop) : loop_(loop) {}

  /// Checks the addresses that only `after` has, and runs `survey` if it is set. Calls `on_done`
  /// once, unless close() comes first.
  void check(const config::Settings& settings, member::Membership& membership,
             const cluster::ClusterMap& before, cluster::ClusterMap after, Survey survey,
             OnDone on_done);
  /// The loop must keep running until the inspections have ended.
  void close() { *is_closed_ = true; }

 private:
  uv_loop_t* loop_;
  const std::shared_ptr<bool> is_closed_ = std::make_shared<bool>(false);
};

}  // namespace quorate::control
