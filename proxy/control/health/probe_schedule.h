// ProbeSchedule: decides when an observer probes one backend. Pure. Called by HealthChecker.
//
// A cluster may have thousands of observers, so they take the health of a server from the link
// states of the voters. An observer probes by itself only in these cases:
//
//   a doubt: its start, a new server, or an error of its own    until two probes in a row pass
//   no voter tells about the server                             at the interval; rarely while idle
//   the server fails for the voters, but clients may need it    likewise
//
// Probes that get no answer back off, with jitter. They stop while the server does not answer the
// voters either, if it is ejected or its pool is idle.
#pragma once

#include <cstdint>
#include <optional>

#include "consensus/base/random.h"
#include "consensus/base/time.h"
#include "consensus/group/connectivity.h"
#include "proxy/control/health/backend_tracker.h"

namespace quorate::control {

/// Returns what the health checks of most voters say, or kUnknown if no voter tells.
Reachability reach_for_voters(const cluster::ClusterMap& map, const group::Connectivity& table,
                              cluster::BackendSerial backend);

class ProbeSchedule {
 public:
  struct Facts {
    Reachability for_voters = Reachability::kUnknown;
    bool is_ejected = false;
    bool is_idle = false;  ///< its pool has had no request, waiter or subscriber for a minute
    base::Duration interval{};
    base::Duration backoff{};
    base::Duration backoff_max{};
  };
  struct Next {
    base::Instant probe = base::kNever;  ///< kNever while the voters' checks count
    bool keeps_connection = false;       ///< until then
  };

  /// A new schedule begins with a doubt.
  ProbeSchedule(uint64_t seed, base::Instant now);

  const Facts& facts() const { return facts_; }
  void set_facts(const Facts& facts, base::Instant now);
  /// Brings the next probe forward, unless the probes are backing off.
  void on_doubt(base::Instant now);
  /// Ends the backoff, because the server may be back.
  void on_good_sign(base::Instant now);
  /// `is_other_process` means that the map names another run of the server.
  void on_result(CheckResult::End end, bool is_other_process, base::Instant now);

  Next next() const;
  /// Returns what the voters see if that must be recorded in place of a probe, or nullopt.
  std::optional<Reachability> take_check_of_voters();

 private:
  bool is_gone_for_voters() const;
  void start_pause(base::Instant now);

  Facts facts_;
  base::Random random_;
  base::Instant pause_began_;
  int64_t jitter_ = 0;    // the share of a pause that is left out, in thousandths
  uint32_t answers_ = 0;  // in a row, since the last doubt
  uint32_t misses_ = 0;   // in a row
  bool has_probed_ = false;
  bool is_undecided_ = false;
  bool is_other_process_ = false;
  uint32_t recorded_ = 0;  // times that the present check of the voters was taken
};

}  // namespace quorate::control
