// The incident list and the timeline as JSON, for the admin port. Pure.
#pragma once

#include <cstdint>
#include <string>

#include <nlohmann/json_fwd.hpp>

#include "proxy/control/incidents/backend_tracker.h"
#include "proxy/control/incidents/error_rate_monitor.h"
#include "proxy/control/incidents/incident.h"
#include "proxy/control/incidents/timeline.h"
#include "proxy/control/incidents/worker_symptoms.h"
#include "proxy/member/membership.h"

namespace quorate::process {

/// Adds "client_data", or else "client_data_hidden". Adds nothing if `data` is empty.
void add_client_data(nlohmann::ordered_json& json, const std::string& data, bool is_shown);

/// The parts of the status page that speak from the incident list.
struct IncidentPages {
  const control::IncidentList& incidents;
  const control::BackendTracker& backends;
  const control::WorkerSymptoms& workers;
  const control::ErrorRateMonitor& failures;
  uint64_t now_ms;

  nlohmann::ordered_json json(bool shows_client_data) const;
  /// Returns true if every backend of the pool is in use, and every copy is in place.
  bool is_healthy(const relay::PoolPlan& pool) const;
  /// Adds "in_use", "reason" and "since_ms" to the object of a backend.
  void describe(cluster::BackendId backend, nlohmann::ordered_json& json) const;
};

/// Sets `down_seconds` in the rows of the members that the incident list names as down.
void mark_members_down(const control::IncidentList& incidents, uint64_t now_ms,
                       member::MemberTable& table);

/// Returns the page /api/v1/timeline.
std::string timeline_json(const control::Timeline& timeline, uint64_t since_ms, uint64_t now_ms);

}  // namespace quorate::process
