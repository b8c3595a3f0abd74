// ServiceManager: tells systemd the state of this process, by the protocol of sd_notify(3): one
// datagram for each message, to the socket that $NOTIFY_SOCKET names. Without that variable, every
// call does nothing. No call blocks. Runs on the control loop.
//
// Only a process that serves speaks. So neither a new program that fails to start nor an old
// program that finishes its clients after an upgrade changes the state of the service.
#pragma once

#include <sys/types.h>

#include <memory>
#include <string>
#include <string_view>

#include "consensus/base/time.h"
#include "proxy/common/descriptor.h"
#include "proxy/control/incidents/io/incident_tracker.h"
#include "proxy/control/io/component.h"
#include "proxy/control/io/worker_queries.h"

namespace quorate::process {

class ServiceManager final : public control::Component {
 public:
  /// Reads the environment and leaves it as it is, for the next program.
  ServiceManager(const control::Workers& workers, const control::IncidentTracker& incident_tracker);

  /// Says that clients are accepted.
  void ready();
  /// These two enclose a reload.
  void reloading() const;
  void reloaded() const;
  void stopping();
  /// Makes `successor` the main process of the service. This process then says nothing more.
  void hand_over(pid_t successor);
  /// Keeps the line in `systemctl status` true. Feeds the watchdog, but only while every worker
  /// answers: systemd restarts a process in which one thread hangs.
  void on_tick(const control::Tick& tick) override;

 private:
  enum class State { kStarting, kServing, kStopping, kHandedOver };

  void feed_watchdog(base::Instant now);
  /// Returns false if the message was not sent.
  bool say(std::string_view message) const;

  const control::Workers& workers_;
  const control::IncidentTracker& incident_tracker_;
  std::string socket_;
  common::Descriptor descriptor_;
  base::Duration feeding_interval_{};  ///< zero without a watchdog
  State state_ = State::kStarting;
  std::string status_;
  base::Instant next_status_{};
  base::Instant next_feeding_{};
  std::weak_ptr<bool> question_;  ///< lives until the last worker has answered
};

}  // namespace quorate::process
