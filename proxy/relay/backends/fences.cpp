#include "proxy/relay/backends/fences.h"

#include <chrono>
#include <utility>

namespace quorate::relay {

using link::Backend;
using link::Fence;
using link::FenceForm;
using link::FencePurpose;
using link::Link;
using link::LinkState;

namespace {

/// The guarantee is 100 ms, and timers fire late.
constexpr std::chrono::milliseconds kFenceInterval{90};

bool has_unfenced_requests(const Link& link) { return link.pushed() != link.fences.last_position; }

}  // namespace

void Fences::add(Link& link, FencePurpose purpose) {
  if (!has_unfenced_requests(link)) return;
  if (purpose == FencePurpose::kCommand) link.pendings().back().needs_fences = true;
  if (link.is_lent()) {
    link.fences.ran_unknown = true;
    return;
  }
  const uint32_t requests = link.pushed() - link.fences.last_position;
  Fence& fence = queue(link, purpose, form_for(link, purpose));
  if (purpose != FencePurpose::kCheck) fence.held = requests;
  turn_.attend(link);
}

Fence& Fences::queue(Link& link, FencePurpose purpose, FenceForm form) {
  turn_.copy_borrowed(link, chunks_);
  Fence& fence = link.fences.in_flight.push_back(
      {.begin = link.requests().end(), .position = link.pushed(), .purpose = purpose});
  fence.choose(form, nonces_.next());
  scratch_.clear();
  fence.append_request(scratch_);
  link.requests().append(chunks_, scratch_);
  fence.end = link.requests().end();
  link.fences.last_position = fence.position;
  return fence;
}

void Fences::on_given_back(Link& lent) {
  if (!has_unfenced_requests(lent)) return;
  Fence& fence = queue(lent, FencePurpose::kReuse, form_for(lent, FencePurpose::kReuse));
  fence.client = lent.owner;
  fence.follows_unknown = std::exchange(lent.fences.ran_unknown, false);
  if (fence.follows_unknown) return turn_.attend(lent);
  start_interval();
}

void Fences::add_answered(Link& link, base::SlabId client) {
  if (link.user == link::kNoUser) return link.fences.answered.add(client);
  link.fences.answered.add_sparse(client);
}

void Fences::start_interval() {
  if (std::exchange(is_timed_, true)) return;
  due_ = turn_.now() + kFenceInterval;
  turn_.wake_at(due_);
}

FenceForm Fences::form_for(const Link& link, FencePurpose purpose) const {
  if (link.speaks_resp()) {
    const Backend& backend = backends_.of(link);
    // A refused kReuse fence closes the link, which may have its next client by then.
    const bool is_at_risk = purpose == FencePurpose::kReuse && link.fences.ran_unknown &&
                            turn_.now() < backend.may_refuse_echo_until;
    return backend.refuses_echo || is_at_risk ? FenceForm::kUnknownCommand : FenceForm::kEcho;
  }
  if (link.flavor() == link::Flavor::kMemcachedBinary) return FenceForm::kNoop;
  return purpose == FencePurpose::kCommand ? FenceForm::kManyVersions : FenceForm::kVersion;
}

void Fences::start_interval_for(const Link& link) {
  if (link.kind() == link::LinkKind::kMain && has_unfenced_requests(link)) start_interval();
}

bool Fences::on_time() {
  if (!is_timed_) return false;
  if (turn_.now() < due_) {
    turn_.wake_at(due_);
    return false;
  }
  is_timed_ = false;
  backends_.for_each([this](Backend& backend) {
    backend.for_each_link([this](Link& link) {
      if (link.state() < LinkState::kReady) return;
      if (link.kind() == link::LinkKind::kMain) add(link, FencePurpose::kCheck);
      if (link.unsent() > 0) turn_.attend(link);
    });
  });
  return true;
}

}  // namespace quorate::relay
