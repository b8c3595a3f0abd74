// ServerCheck: checks what an operator's plan needs of the servers, before its first step.
//
// A thread inspects each new server as `quorate check --online` does, with this proxy's login and
// TLS. Another runs check_needs(). That changes nothing at a server. The other members tell whether
// their files give the server its password. Runs on the control loop. Called by ChangeApi.
#pragma once

#include <uv.h>

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "consensus/cluster/cluster_map.h"
#include "proxy/config/settings.h"
#include "proxy/control/inspection/io/check_needs.h"
#include "proxy/member/membership.h"

namespace quorate::control {

class ServerCheck {
 public:
  struct Failure {
    std::string text;           ///< names the server and the reason
    bool is_absent = false;     ///< the server does not answer, and may fit the pool once it runs
    bool is_warning = false;    ///< the server fits the pool, but one feature fails
    bool is_final = false;      ///< --skip-check is no way out
    bool is_unknown = false;    ///< a warning that says what was not checked
    bool is_of_member = false;  ///< another proxy's file lacks the server's password
  };
  static constexpr const char* kWayOut = " (--skip-check changes it anyway)";
  /// A further check, which may block.
  using Survey = std::function<std::vector<Failure>()>;
  using OnDone = std::function<void(const std::vector<Failure>&)>;

  explicit ServerCheck(uv_loop_t* loop) : loop_(loop) {}

  /// Checks `needs`, and runs those of `surveys` that are set. Calls `on_done`
  /// once, unless close() comes first.
  void check(const config::Settings& settings, member::Membership& membership, PlanNeeds needs,
             CheckScope scope, std::vector<Survey> surveys, OnDone on_done);
  /// The loop must keep running until the inspections have ended.
  void close() { *is_closed_ = true; }

 private:
  uv_loop_t* loop_;
  const std::shared_ptr<bool> is_closed_ = std::make_shared<bool>(false);
};

}  // namespace quorate::control
