// TargetSaver: the copier's step that lets one server save. It blocks. Failures are thrown as
// keys::Error.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "backends/redis/persistence/save_barrier.h"
#include "proxy/client/keys/keyspace.h"
#include "proxy/control/migration/copier_task.h"

namespace quorate::control {

/// Asks the server for its settings. `config_command` is the name under which it knows CONFIG.
cluster::Persistence persistence_at(keys::Keyspace& server, const std::string& config_command);

class TargetSaver {
 public:
  /// `idle` is called while the step waits.
  TargetSaver(std::string config_command, std::function<void()> idle)
      : config_command_(std::move(config_command)), idle_(std::move(idle)) {}

  /// Carries out CopierStep::kSave. `server` is connected to CopierTask::target.
  CopierResult save(const CopierTask& task, keys::Keyspace& server);

 private:
  const std::string config_command_;
  const std::function<void()> idle_;
  // A save takes many tasks.
  cluster::ShardServer target_;
  cluster::Persistence persistence_{};
  std::optional<redis::SaveBarrier> barrier_;
};

}  // namespace quorate::control
