#include "consensus/failover/election.h"

#include <algorithm>
#include <utility>

#include "consensus/base/error.h"

namespace quorate::failover {
namespace {

/// The time that the servers have to answer, and a replica to apply what it has received.
constexpr std::chrono::milliseconds kChoosingTime{300};

/// Returns true if keep_servers() is about to make a replica show its mark.
bool shows_mark_soon(const ShardServers& servers, cluster::BackendSerial backend,
                     const ServerState& seen) {
  const cluster::BackendState state = servers.state_of(backend);
  const bool leaves =
      backend != servers.shard().primary.backend &&
      (state == cluster::BackendState::kDraining || state == cluster::BackendState::kRemoved);
  return seen.is_replica && seen.hides_view && !seen.settings.limits.serves_stale &&
         !seen.is_foreign && !leaves && seen.first_error.empty() &&
         servers.poll_status(backend).refusal.empty() &&
         servers.shard().find_managed(backend) != nullptr &&
         !cluster::has_unread_writes(servers.pool(), {backend, seen.run_id});
}

}  // namespace

bool Election::is_outdated(const ShardServers& servers) const {
  return servers.backends() != backends_ || servers.shard().given_up.size() > given_up_ ||
         std::ranges::any_of(backends_, [&](cluster::BackendSerial one) {
           return servers.poll_status(one).restarted > began_;
         });
}

bool Election::has_time(const ShardServers& servers) const {
  return servers.now() - began_at_ < kChoosingTime;
}

bool Election::has_seen_all(ShardServers& servers) const {
  bool has_seen = true;
  for (const cluster::BackendSerial backend : servers.backends()) {
    const PollStatus& poll_status = servers.poll_status(backend);
    if (poll_status.asked < began_) {
      servers.hurry(backend);
      if (has_time(servers)) has_seen = false;
    } else if (poll_status.seen) {
      const bool matters = backend == servers.shard().primary.backend ||
                           !servers.shard().is_open() ||
                           servers.shard().find_managed(backend) != nullptr;
      const ServerState& seen = *poll_status.seen;
      if (matters &&
          (seen.is_loading || seen.is_switching_over || shows_mark_soon(servers, backend, seen)))
        has_seen = false;
    } else if (!poll_status.miss) {
      has_seen = false;  // a command is on its way
    }
  }
  return has_seen;
}

bool Election::reserve_view(ShardServers& servers, const cluster::ShardServer& choice) {
  const cluster::Shard& shard = servers.shard();
  if (std::exchange(choice_, choice) != choice && shard.has_pending_rollback() && shard.mark_key &&
      servers.seen(choice.backend)->view <= shard.view) {
    used_view_ = shard.view + 1;
  }
  if (shard.view >= used_view_) return true;
  cluster::Shard next = shard;
  next.view = used_view_;
  servers.propose(std::move(next));
  return false;
}

void Election::wait_for(const ShardServers& servers, cluster::BackendSerial backend,
                        std::string words) {
  const bool can_give_up = servers.map().cluster_version >= 4;
  block(backend,
        can_give_up ? base::text_of(base::ErrorKind::kIsWaitedFor, {words}) : std::move(words));
}

void Election::wait_for_all(const ShardServers& servers) {
  if (servers.map().cluster_version < 4) return;
  for (const cluster::BackendSerial backend : servers.backends()) {
    const bool may_have_data = servers.shard().find_managed(backend) != nullptr ||
                               backend == servers.shard().primary.backend;
    if (may_have_data && servers.poll_status(backend).miss)
      wait_for(servers, backend, kMayHaveNewestData);
  }
}

std::optional<std::string> Election::refusal_of(cluster::BackendSerial backend) const {
  const auto found = refusals_.find(backend);
  if (found == refusals_.end()) return std::nullopt;
  return found->second;
}

bool is_given_up(const cluster::Shard& shard, cluster::BackendSerial backend) {
  return std::ranges::contains(shard.given_up, backend);
}

}  // namespace quorate::failover
