// Takeover: the start of a process that an upgrade has started. It acts on the messages of the old
// process (predecessor.h), and holds the ports back until that process commits. In any other start
// it does nothing. A component of Process.
#pragma once

#include <uv.h>

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "proxy/control/io/component.h"
#include "proxy/process/admin_port.h"
#include "proxy/process/listeners.h"
#include "proxy/process/membership_driver.h"
#include "proxy/process/upgrade/predecessor.h"
#include "proxy/process/upgrade/state_transfer.h"

namespace quorate::process {

struct TakeoverDependencies {
  common::ListeningSockets& sockets_;
  Listeners& listeners_;
  AdminPort& admin_port_;
  MembershipDriver& membership_;
  StateTransfer& state_;
};

class Takeover final : public control::Component, TakeoverDependencies {
 public:
  struct Upcalls {
    /// Returns false if that has failed, and the process has stopped. Opens the admin port and
    /// writes the ready file.
    std::function<bool()> open_ports;
    std::function<void()> publish_plan;
    /// The old process stops accepting.
    std::function<void()> on_serving;
    std::function<void(worker::TransferredClient)> on_client;
    /// Stops the process. `why` may be empty.
    std::function<void(std::string_view event, const std::string& why)> fail;
  };

  Takeover(const TakeoverDependencies& dependencies, uv_loop_t* loop, Upcalls upcalls)
      : TakeoverDependencies(dependencies),
        upcalls_(std::move(upcalls)),
        predecessor_(loop, predecessor_upcalls()) {}

  /// Returns an error text, or nullopt. Blocks until the old process has sent its sockets and its
  /// offer.
  std::optional<std::string> await_offer(common::Descriptor channel);
  /// Takes the old process's place in the cluster. REQUIRES: the workers run.
  void begin();
  void on_tick(const control::Tick& tick) override;
  void close() override { predecessor_.close(); }

  const upgrade::Predecessor& predecessor() const { return predecessor_; }

 private:
  upgrade::Predecessor::Upcalls predecessor_upcalls();
  bool on_commit(const upgrade::Commit& commit);

  const Upcalls upcalls_;
  upgrade::Predecessor predecessor_;
};

}  // namespace quorate::process
