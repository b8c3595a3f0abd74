// The events that members and observers share.
#include <utility>

#include "consensus/group/output.h"

namespace quorate::group {

namespace {

template <class... Kinds>
bool is_one_of(const cluster::Change& change) {
  return (std::holds_alternative<Kinds>(change) || ...);
}

/// Returns true if the change alters what the cluster consists of, or what it guarantees.
bool is_structural(const cluster::Change& change) {
  return is_one_of<cluster::FoundCluster, cluster::AddMember, cluster::RemoveMember,
                   cluster::DefinePool, cluster::RemovePool, cluster::ReleasePool,
                   cluster::AddBackend, cluster::RemoveShard, cluster::DismissBackend,
                   cluster::ThawSlots, cluster::Recover, cluster::RaiseVersion,
                   cluster::ExcludeOwners, cluster::SetDistantVoters>(change);
}

}  // namespace

Event event_of_change(EventKind kind, std::string text, const cluster::Change& change) {
  // Several members may propose the same change, and all but the first are rejected.
  Event event{.kind = kind,
              .text = std::move(text),
              .is_routine = kind == EventKind::kRejected || !is_structural(change)};
  const auto* ejection = std::get_if<cluster::EjectBackend>(&change);
  if (ejection != nullptr && kind == EventKind::kApplied) {
    event.ejected = ejection->backend;
    event.agreeing_voters = ejection->agreeing_voters;
  }
  const auto* end = std::get_if<cluster::EndSession>(&change);
  if (end != nullptr && kind == EventKind::kApplied && end->cause == cluster::SessionEnd::kLeft) {
    event.left = end->session;
  }
  return event;
}

Event event_of_session(SessionId before, SessionId now) {
  return {.kind = EventKind::kSession,
          .text = now == SessionId{} ? "session " + std::to_string(number(before)) + " has ended"
                                     : "session " + std::to_string(number(now)) + " has begun",
          .is_routine = true};
}

}  // namespace quorate::group
