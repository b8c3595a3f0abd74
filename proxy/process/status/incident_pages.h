// The incident list and the timeline, for the admin port. Pure.
#pragma once

#include <cstdint>
#include <string>

#include "proxy/admin/status_reply.h"
#include "proxy/control/health/backend_tracker.h"
#include "proxy/control/incidents/error_rate_monitor.h"
#include "proxy/control/incidents/incident.h"
#include "proxy/control/incidents/worker_symptoms.h"
#include "proxy/control/timeline/timeline.h"
#include "proxy/member/membership.h"

namespace quorate::process {

/// Sets `client_data` of an incident or a backend, or else `client_data_hidden` if there is any.
void set_client_data(auto& reply, const std::string& data, bool is_shown) {
  reply.client_data = is_shown ? data : "";
  reply.client_data_hidden = !is_shown && !data.empty();
}

/// The parts of the status page that speak from the incident list.
struct IncidentPages {
  const control::IncidentList& incidents;
  const control::BackendTracker& backends;
  const control::WorkerSymptoms& workers;
  const control::ErrorRateMonitor& failures;
  uint64_t now_ms;

  admin::IncidentsReply list(bool shows_client_data) const;
  /// Returns true if every backend of the pool is in use, and every copy is in place.
  bool is_healthy(const relay::PoolPlan& pool) const;
  /// Sets `in_use`, `connected`, `reason` and `since_ms`.
  void describe(cluster::BackendId backend, admin::BackendReply& reply) const;
};

/// Sets `down_seconds` in the rows of the members that the incident list names as down.
void mark_members_down(const control::IncidentList& incidents, uint64_t now_ms,
                       member::MemberTable& table);

/// Returns the page /api/v1/timeline.
std::string timeline_json(const control::Timeline& timeline, uint64_t since_ms, uint64_t now_ms);

}  // namespace quorate::process
