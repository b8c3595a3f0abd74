// Upgrader: replaces this process by the program that now lies at its path, for SIGUSR2 and for
// POST /api/v1/upgrade. It starts that program (successor.h), passes the clients to it, and then
// ends this process. The other side is Takeover. A process can be on both sides at once: clients
// that come from an older process are then passed on. A component of Process.
#pragma once

#include <uv.h>

#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "proxy/control/io/component.h"
#include "proxy/process/admin_port.h"
#include "proxy/process/listeners.h"
#include "proxy/process/membership_driver.h"
#include "proxy/process/service/service_manager.h"
#include "proxy/process/upgrade/client_transfer.h"
#include "proxy/process/upgrade/state_transfer.h"
#include "proxy/process/upgrade/successor.h"
#include "proxy/process/upgrade/takeover.h"

namespace quorate::process {

struct UpgraderDependencies {
  common::Mailbox& mailbox_;
  const std::vector<std::string>& command_;  ///< starts the new program
  const control::Phase& phase_;
  const config::Settings& settings_;
  const control::Workers& workers_;
  common::ListeningSockets& sockets_;
  Listeners& listeners_;
  AdminPort& admin_port_;
  MembershipDriver& membership_;
  ServiceManager& service_;
  StateTransfer& state_;
  Takeover& takeover_;
};

class Upgrader final : public control::Component, UpgraderDependencies {
 public:
  using Answer = std::function<void(int status, std::string json)>;
  struct Upcalls {
    /// Returns the running work that an upgrade must wait for, as a refusal; or nullopt.
    std::function<std::optional<std::string>()> refusal;
    /// Returns group::Readiness::since_ms. Tells the other proxies of the upgrade.
    std::function<uint64_t()> announce_upgrade;
    std::function<void()> renew_ready_file;
    /// Ends the process when its last clients have left, or after `timeout`.
    std::function<void(base::Duration timeout)> drain;
  };

  Upgrader(const UpgraderDependencies& dependencies, uv_loop_t* loop, Upcalls upcalls)
      : UpgraderDependencies(dependencies), upcalls_(std::move(upcalls)), channel_(loop) {}

  /// `body` is empty, or a timeout in milliseconds.
  void begin(const std::string& body, Answer answer);
  /// Ends an upgrade whose new process does not serve yet.
  void give_up(const std::string& problem) { successor_.give_up(problem); }
  /// Ends this process now. REQUIRES: is_replaced().
  void leave() { leave(settings_.drain_timeout); }
  /// Gives a client of an older process to a worker, or to the process that has replaced this one.
  void take_client(worker::TransferredClient client);
  /// See Worker::stop_expecting().
  void stop_expecting(std::optional<uint64_t> client_id);
  void on_tick(const control::Tick& tick) override;
  void close() override { channel_.close(); }

  /// Returns true in both processes, until the new one serves.
  bool is_upgrading() const { return successor_.is_starting() || takeover_.is_taking_over(); }
  bool is_replaced() const { return client_transfer_.has_value(); }
  /// Returns why the state of this process must not change now, or nullopt. A new process has
  /// copied that state, and would miss the change.
  std::optional<std::string> refusal_for_changes() const;
  /// Returns true if a SIGHUP must wait. The process that serves after the upgrade then gets it.
  bool postpones_reload();

 private:
  upgrade::Successor::Upcalls successor_upcalls();
  std::optional<std::string> refusal_for_upgrade() const;
  std::optional<std::string> send_offer();  ///< returns a problem, or nullopt
  void on_failed();
  void on_replaced();
  void send_answer();
  void leave(base::Duration timeout);

  const Upcalls upcalls_;
  upgrade::Channel channel_;  ///< to the new process
  upgrade::Successor successor_{channel_, successor_upcalls()};
  std::optional<upgrade::ClientTransfer> client_transfer_;  ///< once the new process serves
  upgrade::Outcome outcome_;
  Answer answer_;
  base::Instant replaced_at_{};
  bool has_postponed_reload_ = false;
};

}  // namespace quorate::process
