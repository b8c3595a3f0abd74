// FilePools: records in the map which pools this member's file has. A leader whose file lacks a
// pool that it would have to manage transfers its leadership. See consensus/cluster/pool_access.h.
//
// Runs on the control loop. A component of Process.
#pragma once

#include "consensus/base/time.h"
#include "proxy/config/settings.h"
#include "proxy/control/io/component.h"
#include "proxy/member/membership.h"

namespace quorate::control {

class FilePools final : public Component {
 public:
  explicit FilePools(const config::Settings& settings) : settings_(settings) {}

  void on_tick(const Tick& tick) override;

 private:
  void request(member::Membership& membership, group::Request request);

  const config::Settings& settings_;
  bool is_requesting_ = false;
  base::Instant next_transfer_{};
};

}  // namespace quorate::control
