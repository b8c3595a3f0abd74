// StatusPoller: asks the playground's proxies for their state and their timeline.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "proxy/admin/replies.h"
#include "proxy/cli/playground/local_cluster.h"
#include "proxy/cli/playground/scene.h"

namespace quorate::cli::playground {

class StatusPoller {
 public:
  /// `local_cluster` must outlive the poller.
  explicit StatusPoller(LocalCluster& local_cluster) : local_cluster_(local_cluster) {}

  /// Returns the scene without its load. `cut_off` is the proxy that the playground's drill hits.
  Scene look(std::optional<size_t> cut_off);
  /// Returns the events of the last seconds.
  std::vector<admin::EventReply> recent_events();
  /// Returns true if every proxy serves all its pools.
  bool are_all_ready() const;
  /// Returns the zone, and the admin address, of the proxy whose incident list the last scene
  /// shows.
  size_t source() const { return source_; }
  std::string admin() const { return loopback(local_cluster_.proxies()[source_].admin); }

 private:
  void read_sessions(const admin::StatusReply& status, Scene& scene);

  LocalCluster& local_cluster_;
  size_t source_ = 0;
  int64_t asked_ms_ = 0;
  /// The run_id of each server's last dead process. The proxies may not know yet that it has ended.
  std::array<std::string, LocalCluster::kServers> ended_runs_;
};

}  // namespace quorate::cli::playground
