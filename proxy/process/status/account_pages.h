// The account and the timeline as JSON, for the admin port. Pure.
#pragma once

#include <cstdint>
#include <string>

#include <nlohmann/json_fwd.hpp>

#include "proxy/control/incidents/backend_book.h"
#include "proxy/control/incidents/failure_watch.h"
#include "proxy/control/incidents/incident.h"
#include "proxy/control/incidents/timeline.h"
#include "proxy/control/incidents/worker_signs.h"
#include "proxy/member/membership.h"

namespace quorate::process {

/// The parts of the status page that speak from the account.
struct AccountPages {
  const control::Account& account;
  const control::BackendBook& backends;
  const control::WorkerSigns& workers;
  const control::FailureWatch& failures;
  uint64_t now_ms;

  nlohmann::ordered_json json() const;
  /// Returns true if every backend of the pool is in use, and every copy is in place.
  bool is_whole(const relay::PoolPlan& pool) const;
  /// Adds "in_use", "reason" and "since_ms" to the object of a backend.
  void describe(cluster::BackendId backend, nlohmann::ordered_json& json) const;
};

/// Sets `down_seconds` in the rows of the members that the account names as down.
void mark_members_down(const control::Account& account, uint64_t now_ms,
                       member::MemberTable& table);

/// Returns the page /api/v1/timeline.
std::string timeline_json(const control::Timeline& timeline, uint64_t since_ms, uint64_t now_ms);

}  // namespace quorate::process
