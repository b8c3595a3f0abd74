// Health: decides from probe results which backends are ejected. Pure. The process has one
// instance, on the control thread.
//
// A backend is ejected after `probe_failures` failed probes in a row (outage.h defines a failure),
// unless fewer than `min_up` backends of its pool would be left. A backend is readmitted after
// `readmit_after` answered probes in a row. Errors that workers see only make probes come sooner.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "consensus/base/time.h"
#include "consensus/cluster/topology.h"
#include "proxy/config/settings.h"

namespace quorate::control {

struct HealthOptions {
  uint32_t probe_failures = 3;  ///< zero disables ejection
  uint32_t readmit_after = 2;
  uint32_t min_up = 1;
};

/// Health ejects only without a cluster: in a cluster the voters decide.
HealthOptions health_options(const config::PoolSettings& pool, bool alone);

struct HealthChange {
  cluster::BackendId backend;
  bool ejected;
  uint32_t failures;  ///< failed probes in a row before the ejection
  bool operator==(const HealthChange&) const = default;
};

class Health {
 public:
  /// Sets the pool's options and backends. Backends that stay keep their state.
  void set_pool(cluster::PoolId pool, const HealthOptions& options,
                const std::vector<cluster::BackendId>& backends);
  void remove_pool(cluster::PoolId pool);

  /// Multiplies `probe_failures` while this process is slow itself (group/local_health.h).
  void set_multiplier(uint32_t multiplier) { multiplier_ = multiplier; }
  void on_probe(cluster::BackendId backend, bool answered);
  /// Records an unanswered probe that is no failure yet. `outage` is the length of the silence.
  void on_undecided(cluster::BackendId backend, base::Duration outage);

  const std::set<cluster::BackendId>& ejected() const { return ejected_; }
  bool was_probed(cluster::BackendId backend) const;
  bool answers(cluster::BackendId backend) const;  ///< true if the last probe was answered
  bool fails(cluster::BackendId backend) const;    ///< true if the last probe failed
  /// Returns true if the next probe should not wait for its interval: the backend has just begun
  /// to fail, or to answer again.
  bool in_doubt(cluster::BackendId backend) const;
  /// Returns true if the last `readmit_after` probes were answered.
  bool steady(cluster::BackendId backend) const;
  /// Takes back an ejection that the map refused. The next failure proposes the ejection again.
  void forget_ejection(cluster::BackendId backend) { ejected_.erase(backend); }
  std::vector<HealthChange> take_changes() { return std::exchange(changes_, {}); }

 private:
  struct Backend {
    cluster::PoolId pool{};
    uint32_t failures = 0;  // probes in a row
    uint32_t answers = 0;   // probes in a row
    bool probed = false;
  };
  struct Pool {
    HealthOptions options;
    std::vector<cluster::BackendId> backends;
  };

  void consider_ejecting(cluster::BackendId id, uint32_t failures);

  std::map<cluster::PoolId, Pool> pools_;
  std::map<cluster::BackendId, Backend> backends_;
  std::set<cluster::BackendId> ejected_;
  std::vector<HealthChange> changes_;
  uint32_t multiplier_ = 1;
};

}  // namespace quorate::control
