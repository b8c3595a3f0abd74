// SimulatedServer: a backend in the simulator. It consists of an AcceptorModel, which the checks
// inspect, and optionally a ScriptedServer. With both, the real scripts give the answers, and any
// difference from the model is a violation.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "tests/simulation/kit/event_queue.h"
#include "tests/simulation/quorum/acceptor_model.h"
#include "tests/simulation/quorum/scripted_server.h"

namespace quorate::quorum_simulation {

using kit::Violation;

class SimulatedServer {
 public:
  explicit SimulatedServer(bool runs_scripts) {
    if (runs_scripts) scripts_.emplace();
  }

  /// The answer's views are valid until the next call. May throw a Violation.
  redis::acceptor::Answer handle(const redis::acceptor::Request& request);

  void flush();
  void evict(std::string_view key);
  void set_out_of_memory(bool is);
  void refuse_in_effects(const std::string& command);

  const test::AcceptorModel& model() const { return model_; }

 private:
  test::AcceptorModel model_;
  std::optional<test::ScriptedServer> scripts_;
  std::string replies_;
};

}  // namespace quorate::quorum_simulation
