#include "proxy/cli/kubernetes/server_state.h"

#include <utility>

namespace quorate::cli::kubernetes {

namespace {

using admin::BackendReply;
using admin::PoolReply;

struct PoolServer {
  const PoolReply* pool = nullptr;
  const BackendReply* server = nullptr;
};

PoolServer locate(const admin::StatusReply& status, const std::string& address) {
  for (const PoolReply& pool : status.pools) {
    for (const BackendReply& server : pool.backends) {
      if (server.address == address && server.state != admin::BackendStatus::kRemoved)
        return {&pool, &server};
    }
  }
  return {};
}

bool has_copies(const PoolReply& pool) {
  return pool.settings.consistency != cluster::Consistency::kNone;
}
bool has_shard_data(const BackendReply& server) {
  return server.role == admin::ShardRole::kPrimary || server.role == admin::ShardRole::kInSync;
}

std::optional<std::string> why_no_copy(const PoolReply& pool, const BackendReply& server) {
  if (server.state != admin::BackendStatus::kUp) return server.address + " is " + server.state.name;
  if (pool.replication) {
    const bool has_all = server.slots && server.slots->held >= server.slots->wanted;
    if (has_all) return std::nullopt;
    return server.address + " lacks some of its slots";
  }
  if (!has_copies(pool) || has_shard_data(server)) return std::nullopt;
  return server.address + " is not in sync";
}

/// A restart empties the server, so all others must have their slots.
StopStep step_in_quorum_pool(const PoolReply& pool, const BackendReply& server) {
  if (server.state != admin::BackendStatus::kUp) return {};
  for (const BackendReply& other : pool.backends) {
    if (&other == &server || other.drained || other.state == admin::BackendStatus::kRemoved)
      continue;
    if (auto why = why_no_copy(pool, other)) return {StopStep::Action::kWait, std::move(*why)};
  }
  return {};
}

StopStep step_in_shard(const PoolReply& pool, const BackendReply& server) {
  if (server.drained) return {};
  if (server.state == admin::BackendStatus::kDraining)
    return {StopStep::Action::kWait, "the drain has not ended"};
  if (server.state == admin::BackendStatus::kEjected || !has_shard_data(server)) return {};
  bool is_alone = true;
  for (const BackendReply& other : pool.backends) {
    if (&other == &server || other.shard != server.shard ||
        other.state == admin::BackendStatus::kRemoved)
      continue;
    if (!why_no_copy(pool, other)) return {StopStep::Action::kDrain};
    is_alone = false;
  }
  if (is_alone) return {};
  return {StopStep::Action::kWait, "no other server of the shard is in sync"};
}

}  // namespace

bool has_drain_to_end(const admin::StatusReply& status, const std::string& address) {
  const auto [pool, server] = locate(status, address);
  return server != nullptr && has_copies(*pool) && server->state == admin::BackendStatus::kDraining;
}

std::optional<std::string> why_unready(const admin::StatusReply& status, const std::string& address,
                                       const std::string& run_id) {
  const auto [pool, server] = locate(status, address);
  if (server == nullptr) return std::nullopt;
  auto why = why_no_copy(*pool, *server);
  if (!why && has_copies(*pool) && !server->run_id.starts_with(run_id))
    return "the cluster has not noticed that " + address + " has restarted";
  return why;
}

std::optional<std::string> why_any_unready(const admin::StatusReply& status) {
  for (const PoolReply& pool : status.pools) {
    if (pool.backends.empty()) return "pool " + pool.name + " has not started";
    for (const BackendReply& server : pool.backends) {
      if (auto why = why_unready(status, server.address, "")) return why;
    }
  }
  return std::nullopt;
}

StopStep next_stop_step(const admin::StatusReply& status, const std::string& address) {
  const auto [pool, server] = locate(status, address);
  if (server == nullptr || !has_copies(*pool)) return {};
  return pool->replication ? step_in_quorum_pool(*pool, *server) : step_in_shard(*pool, *server);
}

}  // namespace quorate::cli::kubernetes
