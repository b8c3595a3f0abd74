#include "consensus/failover/election.h"

#include <algorithm>
#include <utility>

#include "consensus/base/error.h"

namespace quorate::failover {
namespace {

/// The time that the servers have to answer, and a replica to apply what it has received.
constexpr std::chrono::milliseconds kChoosingTime{300};

}  // namespace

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
      if (matters && (poll_status.seen->is_loading || poll_status.seen->is_switching_over))
        has_seen = false;
    } else if (!poll_status.miss) {
      has_seen = false;  // a command is on its way
    }
  }
  return has_seen;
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
  return std::ranges::count(shard.given_up, backend) != 0;
}

}  // namespace quorate::failover
