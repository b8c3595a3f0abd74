// DrillPoller: sends a drill's heartbeats, polls the fleet's health, and polls the stats of the
// real clients. Each of the three tasks has a thread, so that a proxy that hangs delays neither the
// others nor the end of a fault.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "proxy/cli/drill/admin_ports.h"
#include "proxy/drill/plan/abort_condition.h"
#include "proxy/drill/plan/fleet_snapshot.h"

namespace quorate::cli {

struct PollResult {
  std::string stopped;       ///< why the drill does not run any more; or empty
  std::string out_of_reach;  ///< why no proxy has answered within the heartbeat timeout
  std::map<std::string, drill::TrafficReading> clients;  ///< by pool
  std::optional<base::Instant> polled_at;                ///< when the last poll of the fleet ended
  std::string missing;                                   ///< what was not healthy at that poll
};

class DrillPoller {
 public:
  /// `before` is the fleet that counts as healthy. `ports` must outlive this object.
  DrillPoller(AdminPorts& ports, uint64_t number, drill::FleetSnapshot before);
  ~DrillPoller();

  /// A poll of a large fleet costs the proxy much, so the polls are off until they are needed.
  void watch_fleet(bool on) { watches_fleet_ = on; }
  PollResult last_poll() const;

 private:
  void repeat(base::Duration pause, void (DrillPoller::*task)());
  void send_alive();
  void read_clients();
  void poll_fleet();

  AdminPorts& ports_;
  const uint64_t number_;
  const drill::FleetSnapshot before_;
  std::atomic<bool> watches_fleet_ = false;
  base::Instant last_contact_;  // only for send_alive()

  mutable std::mutex mutex_;
  std::condition_variable ending_;
  bool ends_ = false;
  PollResult last_poll_;
  std::vector<std::thread> threads_;
};

}  // namespace quorate::cli
