// IncidentDebouncer: turns the findings into incidents. It knows since when each lasts, and decides
// when one goes into the log and the timeline. Pure.
//
// The incident list shows a finding at once. The log waits a moment for one that may pass, and
// longer while a proxy or a pool starts. An end is logged when the finding has been absent for a
// moment.
//
// The proxies, servers and DNS names of a new cluster come up one by one. So during a first start,
// the incidents that this causes are logged as info. The first start ends when all is well for the
// first time, when a pool fails that has served or is refused, or after kFirstStartMs. What is
// still wrong then is logged again, at its own level.
//
// Invariant: an incident has either no line, or one at its beginning and one at its end. It has one
// more line when it first is down after it began as degraded, and one if it outlasts a first start.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "proxy/control/incidents/incident.h"
#include "proxy/control/incidents/situation.h"
#include "proxy/control/timeline/event_batch.h"

namespace quorate::control {

/// Returns true if a healthy start can cause such an incident for a while.
bool is_usual_at_start(IncidentKind kind);

class IncidentDebouncer {
 public:
  static constexpr uint64_t kSeenWaitMs = 1000;
  static constexpr uint64_t kPassingWaitMs = 2000;
  static constexpr uint64_t kStartWaitMs = 10'000;
  static constexpr uint64_t kEndWaitMs = 500;
  static constexpr uint64_t kFirstStartMs = 90'000;

  void begin_first_start() { is_first_start_ = true; }
  void end_first_start() { is_first_start_ = false; }
  bool is_first_start() const { return is_first_start_; }

  /// Takes all that is wrong now. With `is_history`, the map may be an old one.
  void on_findings(std::vector<Finding> findings, bool is_history, uint64_t now_ms,
                   EventBatch& batch);

  const IncidentList& incidents() const { return incidents_; }

 private:
  struct Entry {
    Incident incident;
    uint64_t seen_ms = 0;       ///< when the first finding came
    uint64_t ended_ms = 0;      ///< 0 while the findings go on
    uint64_t last_sign_ms = 0;  ///< of the last finding
    bool is_told = false;
    bool is_told_as_info = false;
    Severity told = Severity::kDegraded;  ///< the worst that a line has said
  };

  void note(Finding finding, bool is_history, uint64_t now_ms, EventBatch& batch);
  bool is_due(const Entry& entry, Certainty certainty, bool is_history, uint64_t now_ms) const;

  std::map<std::string, Entry> entries_;  ///< by id
  uint64_t started_ms_ = 0;
  bool is_first_start_ = false;
  /// The pools, and the cluster as "", that have had findings without a break since the start.
  std::set<std::string> starting_;
  IncidentList incidents_;
};

}  // namespace quorate::control
