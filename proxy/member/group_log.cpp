#include "proxy/member/group_log.h"

#include "proxy/common/log.h"

namespace quorate::member {

namespace {

std::string_view name_of(const group::Event& event) {
  switch (event.kind) {
    case group::EventKind::kLeader: return "leader";
    case group::EventKind::kApplied: return "change applied";
    case group::EventKind::kRejected: return "change rejected";
    case group::EventKind::kSession: return "session";
    case group::EventKind::kHealthCheck:
      return event.condition == group::Condition::kHealthy ? "backend healthy"
                                                           : "backend unhealthy";
    case group::EventKind::kHeld:
      return event.condition == group::Condition::kResyncing ? "backend resyncing"
                                                             : "backend change refused";
    case group::EventKind::kSubscription: return "subscription";
    case group::EventKind::kMembership: return "members changed";
    case group::EventKind::kProtocol: return "message refused";
    case group::EventKind::kUpgradeNeeded: return "upgrade needed";
    case group::EventKind::kVersionHeld: return "cluster version not raised";
    case group::EventKind::kLeaderTransfer: return "leadership transfer";
  }
  return "?";
}

bool is_warning(group::EventKind kind) {
  return kind == group::EventKind::kProtocol || kind == group::EventKind::kUpgradeNeeded ||
         kind == group::EventKind::kRejected;
}

/// The incident list tells of leaders and of backends in its own lines.
bool is_detail(const group::Event& event, bool is_history) {
  switch (event.kind) {
    case group::EventKind::kLeader:
    case group::EventKind::kHealthCheck: return true;
    case group::EventKind::kHeld: return event.condition == group::Condition::kResyncing;
    case group::EventKind::kApplied:
    case group::EventKind::kRejected:
    case group::EventKind::kMembership: return is_history || event.is_routine;
    default: return event.is_routine;
  }
}

}  // namespace

void log_event(const group::Event& event, bool is_history) {
  const auto log = is_detail(event, is_history)            ? common::log_debug
                   : event.kind == group::EventKind::kHeld ? common::log_warn_after_start
                   : is_warning(event.kind)                ? common::log_warn
                                                           : common::log_info;
  log(name_of(event), {{"what", event.text}});
}

std::string text_of(const group::Outcome& outcome) {
  if (const auto* refused = std::get_if<group::Refused>(&outcome)) {
    return refused->text.empty() ? std::string(to_string(refused->reason)) : refused->text;
  }
  if (std::holds_alternative<group::Unknown>(outcome)) {
    return "timeout: it is not known whether the change was made";
  }
  return "done";
}

}  // namespace quorate::member
