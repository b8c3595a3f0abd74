#include "proxy/relay/shards/in_doubt_requests.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>

#include "proxy/relay/shards/ack_messages.h"

namespace quorate::relay {

using link::Link;
using link::Pending;
using link::PendingKind;

namespace {

/// A shorter silence says nothing about the scripts on a link.
constexpr base::Duration kSuspiciousSilence = std::chrono::seconds(1);

}  // namespace

InDoubtRequests::~InDoubtRequests() {
  for (InDoubtRequest& request : requests_) request.bytes.clear(core_.chunks);
}

// --- collecting ---

void InDoubtRequests::add(InDoubtRequest request) {
  if (Session* session = core_.joins.session_of(request.pending))
    session->keeps_order = !mutated(SettlementMutation::kNewCommandOvertakes);
  if (bytes_ + request.bytes.size() > core_.held.max_bytes()) request.bytes.clear(core_.chunks);
  bytes_ += request.bytes.size();
  deadline_ = std::min(deadline_, request.deadline);
  requests_.push_back(std::move(request));
}

void InDoubtRequests::take_from(Link& link, LinkLoss loss, const Receiver& markers) {
  if (requests_.size() >= limits::kHeldRequests) return;
  core_.clients.recover_traces(link);
  const link::PoolLimits& limits = core_.backends.of(link).limits();
  const base::Instant suspects_until = end_of_suspects(link, loss);
  const OldestTurn oldest_turn = core_.closer.oldest_turn_of(link, loss);
  const link::RequestQueue& queue = link.requests();
  RequestPlace place{link.opening(), link.front_position(), link.redis.last_marker};
  uint64_t begin = link.front_begin();
  for (uint32_t i = 0, sync = 0; i < link.pendings().size(); ++i, ++place.position) {
    Pending& pending = link.pendings()[i];
    if (pending.end > queue.sent()) break;
    const uint64_t first = link.sync.skip(std::exchange(begin, pending.end), sync);
    if (markers.receives(pending) && pending.opcode == kMarkerOpcode) place.marker = place.position;
    if (pending.is_blocking || pending.is_timed_out || core_.joins.session_of(pending) == nullptr)
      continue;

    const bool has_timeout = limits.request_timeout > base::Duration::zero();
    InDoubtRequest request{
        .pending = pending,
        .place = place,
        .deadline = (has_timeout ? pending.arrival : core_.turn.now()) + limits.wait_limit(),
        .is_whole = i != 0 || !link.partly_delivered(),
        .is_bound = HeldRequests::is_bound(link, pending),
        .is_suspect = (pending.runs_script && pending.arrival < suspects_until) ||
                      core_.closer.is_suspect(link, i, oldest_turn)};
    if (first >= link.redis.whole_from && first >= queue.kept() && !pending.is_upload)
      queue.copy_range(core_.chunks, first, pending.end, request.bytes);
    if (i == 0 && link.is_gated) take_gated_reply(link, request);
    pending.kind = PendingKind::kDiscard;
    add(std::move(request));
  }
}

base::Instant InDoubtRequests::end_of_suspects(const Link& link, LinkLoss loss) const {
  // A script that loops looks like a frozen server until that server answers -BUSY. ScriptGate
  // holds the script for so long. No such answer comes from a server that has died, or that waits
  // longer.
  const bool is_busy_late = core_.backends.plan_of(link.backend())
                                .is_busy_late.value_or(core_.backends.of(link).is_busy_late);
  const bool gets_no_verdict = loss == LinkLoss::kClosed || is_busy_late;
  const bool was_silent = link.silent_since() <= core_.turn.now() - kSuspiciousSilence;
  if (!gets_no_verdict || !was_silent || mutated(SettlementMutation::kResendLoopingScript))
    return {};
  return link.silent_since() + link::kLateReply;
}

void InDoubtRequests::take_gated_reply(Link& link, InDoubtRequest& request) {
  // The link's invalidations are lost, and Dialect::repeat() needs the link.
  const bool is_tracked = core_.joins.session_of(request.pending)->tracking != nullptr;
  if ((is_tracked && !request.pending.is_write) || request.pending.shape == kLeasedGet) return;
  std::string& reply = request.reply.emplace(link.gated_reply.size(), '\0');
  link.gated_reply.copy_out(0, reply.size(), reply.data());
  request.place.round = link.redis.gated_round;
}

// --- ending ---

void InDoubtRequests::settle(link::Backend& primary, const Judge& judge, uint8_t history,
                             bool lacks_copies) {
  std::vector<InDoubtRequest> requests = std::exchange(requests_, {});
  bytes_ = 0;
  deadline_ = base::kNever;
  std::ranges::stable_sort(requests, {}, [this](const InDoubtRequest& one) {
    return core_.joins.commands_before(one.pending);
  });
  std::vector<Applied> outcomes(requests.size());
  std::vector<bool> is_repeatable(requests.size());
  // The sessions with a later write that may be applied, and with one that is applied.
  std::set<const Session*> have_written;
  std::set<const Session*> have_applied;
  for (size_t i = requests.size(); i-- > 0;) {
    const Pending& pending = requests[i].pending;
    const Session* session = core_.joins.session_of(pending);
    // That write may have taken another link, whose markers say nothing about this one.
    const bool is_implied = requests[i].reply && have_applied.contains(session);
    outcomes[i] = is_implied ? Applied::kYes : judge(requests[i]);
    if (pending.is_write && outcomes[i] == Applied::kYes) have_applied.insert(session);
    // A read that ends each of its connections is not sent for ever.
    const bool has_attempts = !pending.is_retry || core_.primaries.has_other_primary(primary);
    is_repeatable[i] = outcomes[i] == Applied::kNo ||
                       (!pending.is_write && has_attempts && !have_written.contains(session));
    if (pending.is_write && outcomes[i] != Applied::kNo) have_written.insert(session);
  }
  std::set<const Session*> have_resent;
  for (size_t i = 0; i < requests.size(); ++i) {
    InDoubtRequest& request = requests[i];
    const Session* session = core_.joins.session_of(request.pending);
    // The reply of this read would be older than that of an earlier request which runs again.
    const bool is_stale = !request.pending.is_write && have_resent.contains(session);
    const bool is_applied = (outcomes[i] == Applied::kYes && !is_stale) ||
                            mutated(SettlementMutation::kReleaseFirstReply);
    const bool needs_copies = request.pending.is_write && !request.pending.needs_no_acks;
    if (is_applied && request.reply && needs_copies && lacks_copies) {
      keep(primary, request);
    } else if (is_applied && request.reply && !mutated(SettlementMutation::kResendAnswered)) {
      ++primary.counters.settled;
      deliver(request);
    } else if (is_repeatable[i] || (is_applied && request.reply)) {
      drop_reply(request);
      if (request.pending.is_write) request.pending.missing_from = history;
      have_resent.insert(session);
      resend(primary, request);
    } else {
      drop_reply(request);
      fail(primary, request,
           request.pending.is_write ? RequestEnd::kUnknown : RequestEnd::kNotExecuted);
    }
    request.bytes.clear(core_.chunks);
  }
}

void InDoubtRequests::give_up(link::Backend& primary) {
  for (InDoubtRequest& request : requests_) {
    const Session* session = core_.joins.session_of(request.pending);
    if (session != nullptr && session->has_write_after(*core_.joins.slot_of(request.pending)))
      request.bytes.clear(core_.chunks);
  }
  settle(primary, [](const InDoubtRequest&) { return Applied::kUnknown; }, 0, false);
}

void InDoubtRequests::expire(link::Backend& primary) {
  if (core_.turn.now() < deadline_) return;
  bytes_ = 0;
  deadline_ = base::kNever;
  for (InDoubtRequest& request : std::exchange(requests_, {})) {
    if (core_.turn.now() < request.deadline) {
      add(std::move(request));
      continue;
    }
    request.bytes.clear(core_.chunks);
    drop_reply(request);
    fail(primary, request, request.pending.is_write ? RequestEnd::kUnknown : RequestEnd::kTimedOut);
  }
}

void InDoubtRequests::keep(const link::Backend& primary, InDoubtRequest& request) {
  request.bytes.clear(core_.chunks);
  add({.pending = request.pending,
       .place = request.place,
       .deadline = std::min(request.deadline, core_.turn.now() + primary.limits().wait_limit()),
       .reply = std::move(request.reply),
       .is_whole = request.is_whole});
}

void InDoubtRequests::deliver(const InDoubtRequest& request) {
  core_.turn.allow_borrowing(false);
  core_.delivery.complete(request.pending, *request.reply, request.is_whole);
}

void InDoubtRequests::resend(link::Backend& primary, InDoubtRequest& request) {
  Pending& pending = request.pending;
  // After the nil of a watched EXEC, its client would repeat a suspect transaction.
  if (request.is_bound && !request.is_suspect && core_.held.substitute_reply(pending)) {
    ++primary.counters.settled;
  } else if (request.is_suspect || request.is_bound || request.bytes.empty()) {
    fail(primary, request, RequestEnd::kNotExecuted);
  } else {
    ++primary.counters.settled;
    core_.held.hold_unapplied(primary, pending, std::move(request.bytes));
  }
}

void InDoubtRequests::fail(link::Backend& primary, const InDoubtRequest& request, RequestEnd end) {
  if (request.is_suspect) return core_.closer.end_suspect(primary, request.pending, end);
  core_.closer.end_request(primary, request.pending, end);
}

void InDoubtRequests::drop_reply(const InDoubtRequest& request) {
  if (!request.is_whole && request.pending.kind == PendingKind::kClient)
    core_.output.take_back(request.pending.owner, request.pending.slot);
}

}  // namespace quorate::relay
