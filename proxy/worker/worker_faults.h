// WorkerFaults: applies a drill's FaultTable in one worker: to its connections to backends, to the
// requests of its relay, and to its client connections.
#pragma once

#include <uv.h>

#include <memory>

#include "backends/io/fault_injector.h"
#include "proxy/relay/core.h"

namespace quorate::worker {

class WorkerFaults {
 public:
  /// `core` must outlive this object.
  WorkerFaults(uv_loop_t* loop, relay::Core& core) : injector_(loop, true), core_(core) {}

  /// REQUIRES: the call is an event of the relay (Relay::handle()).
  void set_table(std::shared_ptr<const link::FaultTable> table);
  /// Gives the backends of a new plan their faults.
  void on_plan();
  /// Gives a client's connection the proxy's own fault.
  void on_client(relay::Session& session) const;

 private:
  /// Makes the worker try its backends at once, as a proxy does after a restart.
  void forget_failures();

  io::FaultInjector injector_;
  relay::Core& core_;
};

}  // namespace quorate::worker
