// FilePools: records in the map which pools this member's file has. A leader whose file lacks a
// pool that it would have to manage transfers its leadership. See consensus/cluster/pool_access.h.
//
// Runs on the control loop. Process calls on_tick() ten times a second.
#pragma once

#include "consensus/base/time.h"
#include "proxy/config/settings.h"
#include "proxy/member/membership.h"

namespace quorate::control {

class FilePools {
 public:
  void on_tick(member::Membership& membership, const config::Settings& settings, base::Instant now);

 private:
  void request(member::Membership& membership, group::Request request);

  bool is_requesting_ = false;
  base::Instant next_transfer_{};
};

}  // namespace quorate::control
