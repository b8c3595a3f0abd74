// PersistenceCheck: decides what the cluster records about the persistence of one Redis server.
//
// The record tells what the server's files can hold. So a new append-only file counts only when its
// first rewrite has finished, and a log counts as synced only while its writes succeed. The replies
// may be hostile. Pure; PersistenceWatch does the I/O.
#pragma once

#include <optional>
#include <span>
#include <string>

#include "backends/redis/pipeline.h"
#include "consensus/base/time.h"
#include "consensus/cluster/cluster_change.h"

namespace quorate::control {

/// Returns the commands of one look at a server.
redis::Pipeline ask_for_persistence(const redis::CommandNames& names);

/// Returns what the server's settings say. REQUIRES: `replies` has one for each of these commands.
cluster::Persistence configured_persistence(std::span<const std::string> replies);

class PersistenceCheck {
 public:
  /// Returns what the leader should record now, or nullopt.
  /// REQUIRES: `replies` begins with one reply for each command of ask_for_persistence().
  std::optional<cluster::NotePersistence::Server> on_look(const cluster::ClusterMap& map,
                                                          const cluster::Backend& backend,
                                                          std::span<const std::string> replies,
                                                          base::Instant now);
  /// Returns the next Backend::busy_threshold_ms, or nullopt. `reply` is that of CONFIG GET.
  std::optional<uint32_t> on_busy_threshold(const cluster::Backend& backend,
                                            const std::string& reply, base::Instant now);
  /// Returns true if the server has refused to tell its settings at the last look.
  bool is_refused() const { return is_refused_; }
  /// Returns true if a BGSAVE should follow the next look. After a failed one, Redis refuses writes
  /// until a save succeeds, but tries again only when a `save` rule is due. That can take an hour.
  bool repeats_save(base::Instant now);

 private:
  bool is_refused_ = false;
  bool has_failed_save_ = false;
  base::Instant next_save_{};
  base::Instant thresholds_paid_until_{};
  base::Duration save_backoff_{};      // zero until a save is repeated, and after one has succeeded
  base::Instant raises_paid_until_{};  // each raise adds kTimePerRaise
};

}  // namespace quorate::control
