#include "proxy/control/timeline/timeline.h"

#include <algorithm>
#include <utility>

namespace quorate::control {

const char* to_string(EventKind kind) {
  switch (kind) {
    case EventKind::kNoticed: return "noticed";
    case EventKind::kEjected: return "ejected";
    case EventKind::kRingChanged: return "ring_changed";
    case EventKind::kConnected: return "connected";
    case EventKind::kFilling: return "filling";
    case EventKind::kInUse: return "in_use";
    case EventKind::kPrimaryChanged: return "primary_changed";
    case EventKind::kAddressChanged: return "address_changed";
    case EventKind::kWritesLost: return "writes_lost";
    case EventKind::kLeader: return "leader";
    case EventKind::kMemberDown: return "member_down";
    case EventKind::kMemberUp: return "member_up";
    case EventKind::kIncidentBegan: return "incident_began";
    case EventKind::kIncidentEnded: return "incident_ended";
    case EventKind::kDrillBegan: return "drill_began";
    case EventKind::kFaultBegan: return "fault_began";
    case EventKind::kFaultEnded: return "fault_ended";
    case EventKind::kDrillEnded: return "drill_ended";
    case EventKind::kOperatorChange: return "operator_change";
    case EventKind::kClientCommand: return "client_command";
  }
  return "?";
}

const char* to_string(EventLevel level) {
  switch (level) {
    case EventLevel::kInfo: return "info";
    case EventLevel::kWarn: return "warn";
    case EventLevel::kError: return "error";
  }
  return "?";
}

void Timeline::add(TimelineEvent event) {
  if (event.text.size() > kMaxTextBytes) event.text.resize(kMaxTextBytes);
  const auto place = std::ranges::upper_bound(events_, event.time_ms, {}, &TimelineEvent::time_ms);
  const EventKind kind = events_.insert(place, std::move(event))->kind;
  if (kind == EventKind::kClientCommand &&
      std::cmp_greater(std::ranges::count(events_, kind, &TimelineEvent::kind),
                       kMaxClientCommands)) {
    events_.erase(std::ranges::find(events_, kind, &TimelineEvent::kind));
  }
  if (events_.size() <= kMaxEvents) return;
  forgotten_until_ms_ = std::max(forgotten_until_ms_, events_.front().time_ms);
  events_.pop_front();
}

std::vector<TimelineEvent> Timeline::since(uint64_t time_ms) const {
  return {std::ranges::lower_bound(events_, time_ms, {}, &TimelineEvent::time_ms), events_.end()};
}

}  // namespace quorate::control
