#include "proxy/relay/backends/sync_markers.h"

#include <chrono>
#include <utility>

namespace quorate::relay {

using link::Backend;
using link::Link;
using link::LinkState;
using link::SyncForm;
using link::SyncMarker;
using link::SyncPurpose;

namespace {

/// The guarantee is 100 ms, and timers fire late.
constexpr std::chrono::milliseconds kSyncInterval{90};

bool has_unchecked_requests(const Link& link) { return link.pushed() != link.sync.last_position; }

}  // namespace

void SyncMarkers::add(Link& link, SyncPurpose purpose) {
  if (!has_unchecked_requests(link)) return;
  if (purpose == SyncPurpose::kCommand) link.pendings().back().needs_sync = true;
  if (link.is_lent()) {
    link.sync.ran_unknown = true;
    return;
  }
  const uint32_t requests = link.pushed() - link.sync.last_position;
  SyncMarker& marker = queue(link, purpose, form_for(link, purpose));
  if (purpose != SyncPurpose::kCheck) marker.held = requests;
  turn_.attend(link);
}

SyncMarker& SyncMarkers::queue(Link& link, SyncPurpose purpose, SyncForm form) {
  turn_.copy_borrowed(link, chunks_);
  SyncMarker& marker = link.sync.in_flight.push_back(
      {.begin = link.requests().end(), .position = link.pushed(), .purpose = purpose});
  marker.choose(form, nonces_.next());
  scratch_.clear();
  marker.append_request(scratch_);
  link.requests().append(chunks_, scratch_);
  marker.end = link.requests().end();
  link.sync.last_position = marker.position;
  return marker;
}

void SyncMarkers::on_given_back(Link& lent) {
  if (!has_unchecked_requests(lent)) return;
  SyncMarker& marker = queue(lent, SyncPurpose::kReuse, form_for(lent, SyncPurpose::kReuse));
  marker.client = lent.owner;
  marker.follows_unknown = std::exchange(lent.sync.ran_unknown, false);
  if (marker.follows_unknown) return turn_.attend(lent);
  start_interval();
}

void SyncMarkers::add_answered(Link& link, base::SlabId client) {
  if (link.user == link::kNoUser) return link.sync.answered.add(client);
  link.sync.answered.add_sparse(client);
}

void SyncMarkers::start_interval() {
  if (std::exchange(is_timed_, true)) return;
  due_ = turn_.now() + kSyncInterval;
  turn_.wake_at(due_);
}

SyncForm SyncMarkers::form_for(const Link& link, SyncPurpose purpose) const {
  if (link.speaks_resp()) {
    const Backend& backend = backends_.of(link);
    // A refused kReuse sync marker closes the link, which may have its next client by then.
    const bool is_at_risk = purpose == SyncPurpose::kReuse && link.sync.ran_unknown &&
                            turn_.now() < backend.may_refuse_echo_until;
    return backend.refuses_echo || is_at_risk ? SyncForm::kUnknownCommand : SyncForm::kEcho;
  }
  if (link.flavor() == link::Flavor::kMemcachedBinary) return SyncForm::kNoop;
  return purpose == SyncPurpose::kCommand ? SyncForm::kManyVersions : SyncForm::kVersion;
}

void SyncMarkers::start_interval_for(const Link& link) {
  if (link.kind() == link::LinkKind::kMain && has_unchecked_requests(link)) start_interval();
}

bool SyncMarkers::on_time() {
  if (!is_timed_) return false;
  if (turn_.now() < due_) {
    turn_.wake_at(due_);
    return false;
  }
  is_timed_ = false;
  backends_.for_each([this](Backend& backend) {
    backend.for_each_link([this](Link& link) {
      if (link.state() < LinkState::kReady) return;
      if (link.kind() == link::LinkKind::kMain) add(link, SyncPurpose::kCheck);
      if (link.unsent() > 0) turn_.attend(link);
    });
  });
  return true;
}

}  // namespace quorate::relay
