// Decides from a proxy's status whether the pod of a server is ready, and whether it may stop.
// Pure. A server is known by its address in the pool.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "proxy/admin/replies.h"

namespace quorate::cli::kubernetes {

/// Returns true if the server has a drain that its pod ends at the start. In a pool without copies,
/// only an operator drains.
bool has_drain_to_end(const admin::StatusReply& status, const std::string& address);

/// Returns why the server is no full copy of its keys, or nullopt. A server that no pool has is
/// ready, because Helm adds it only then. `run_id` is that of the running Redis, or empty if
/// unknown.
std::optional<std::string> why_unready(const admin::StatusReply& status, const std::string& address,
                                       const std::string& run_id);
/// Returns the same for the first server of any pool that is not ready.
std::optional<std::string> why_any_unready(const admin::StatusReply& status);

struct StopStep {
  enum class Action : uint8_t { kStop, kDrain, kWait };
  Action action = Action::kStop;
  std::string reason{};  ///< for kWait
};

/// Returns what must happen next before the server stops.
StopStep next_stop_step(const admin::StatusReply& status, const std::string& address);

}  // namespace quorate::cli::kubernetes
