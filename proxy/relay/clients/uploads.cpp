#include "proxy/relay/clients/uploads.h"

#include <algorithm>
#include <utility>

#include "consensus/base/release.h"

namespace quorate::relay {

using link::Link;
using link::LinkState;
using link::Pending;
using link::PendingKind;

namespace {

/// An upload up to this size is kept until its reply, so that it outlasts a switchover, or the
/// pause of a migration.
constexpr size_t kKeptUploadBytes = 16 * limits::kMiB;

}  // namespace

void Uploads::begin(Session& session, Link& link, std::string_view bytes, RequestTraits traits) {
  if (!link.is_lent()) {
    session::LargeInput& large = *session.large;
    large.sink = session::LargeInput::Sink::kGather;
    large.held = bytes;
    large.backend = link.backend();
    large.request = {.owner = session.id,
                     .detail = traits.detail,
                     .kind = PendingKind::kClient,
                     .shape = traits.shape,
                     .opcode = traits.opcode,
                     .is_write = traits.is_write,
                     .runs_script = traits.runs_script};
    return;
  }
  const link::Backend& backend = backends_.of(link);
  // A replica that is not in sync yet may take over before the upload has ended.
  const bool may_switch_over =
      primaries_.is_in_shard(backend) && backends_.pool_of(link).plan->has_shard_replicas();
  session.large->is_kept = may_switch_over || backends_.migration_of(backend).state;
  // An upload keeps no sent bytes, so the link's earlier requests cannot be retried either.
  if (!session.large->is_kept) release_sent(link);
  requests_.append(link, bytes);
  session.large->begin = link.requests().end() - bytes.size();
  traits.is_upload = true;
  link.sync.ran_unknown = true;  // the command's options have not arrived yet
  requests_.open(session, link, traits);
  // The request has no end yet, so it counts as not sent: a server executes no incomplete command.
  link.pendings().back().end = UINT64_MAX;
  session.large->link = &link;
  session.last_input = turn_.now();
  clients_.check_stalls_soon();
}

void Uploads::release_sent(Link& link) {
  link.requests().release_sent(chunks_);
  link.redis.whole_from = link.requests().end();
}

Wait Uploads::send_gathered(Session& session) {
  link::Backend& backend = backends_[session.large->backend];
  Link* link = nullptr;
  const auto pick = links_.pick(session, backend, Use::kShared, link);
  if (pick.result == Pick::kWait) return pick.wait;
  const auto large = std::move(session.large);
  Pending& request = large->request;
  if (pick.result == Pick::kUnavailable) {
    bool is_silent = false;
    request.slot = output_.open_slot(session, is_silent);
    closer_.end_request(backend, request, RequestEnd::kNotExecuted);
    return Wait::kNone;
  }
  {
    // As for an upload, nobody has checked the form.
    const SyncScope checked(sync_markers_, *link, true);
    requests_.forward(session, *link, large->held.data(), large->held.size(),
                      {.is_write = request.is_write,
                       .shape = request.shape,
                       .opcode = request.opcode,
                       .detail = request.detail,
                       .runs_script = request.runs_script});
  }
  dialects_.of(session).on_gathered(*link, large->held);
  return Wait::kNone;
}

Consumed Uploads::consume(Session& session, const char* begin, const char* end) {
  using Sink = session::LargeInput::Sink;
  session::LargeInput& large = *session.large;
  if (large.may_stream && large.held.size() > limits::kModerateCommandBytes) {
    const DispatchResult progress = dialects_.of(session).step_held(session);
    if (!progress.is_done()) return {progress.wait(), 0};
  }
  if (large.sink == Sink::kLink && large.link->requests().unsent() > limits::kOutputHighWater) {
    backends_.of(*large.link).waiters.for_queue.push_back(session.id);
    return {Wait::kBackend, 0};
  }
  const auto part = dialects_.of(session).feed_large(session, begin, end);
  if (part.broken) {
    give_up(session, part.error);
    return static_cast<size_t>(end - begin);
  }
  large.received += part.passed_on;
  switch (large.sink) {
    case Sink::kLink:
      send(session, begin, part.passed_on);
      if (!part.tail.empty()) {
        requests_.append(*large.link, part.tail);
      }
      break;
    case Sink::kHold: collect(session, {begin, part.passed_on}); break;
    case Sink::kGather: large.held.append(begin, part.passed_on).append(part.tail); break;
    case Sink::kNowhere: break;
  }
  if (part.done) finish(session);
  return part.consumed;
}

void Uploads::abandon(Session& session) {
  if (session.large == nullptr) return;
  if (session.large->sink == session::LargeInput::Sink::kLink) {
    session.large->is_kept = false;
    closer_.give_up(*session.large->link);
  }
  session.large.reset();
}

Session* Uploads::uploader_of(const Link& link) {
  Session* session = clients_.find_live(link.owner);
  return session != nullptr && session->uploads_to(link) ? session : nullptr;
}

void Uploads::take_back(Link& link) {
  if (uploader_of(link) == nullptr) return;
  dispatch_again(link);
  closer_.give_up(link);
}

void Uploads::dispatch_again(Link& link) {
  Session* session = uploader_of(link);
  if (session == nullptr) return;
  const session::LargeInput& large = *session->large;
  const uint64_t end = link.requests().end();
  // The bytes will count as the client's unread commands.
  const uint64_t room = pools_[session->listener_pool].plan->limits.max_client_output / 2;
  if (!large.is_kept || large.answered || large.begin < link.requests().kept() ||
      end - large.begin > room || link.pendings().back().kind != PendingKind::kClient) {
    return;
  }
  base::ByteChain bytes;
  link.requests().copy_range(chunks_, large.begin, end, bytes);
  const Pending request = link.pendings().back();
  link.pendings().back().kind = PendingKind::kDiscard;
  session->large.reset();
  held_.dispatch_again(*session, request, bytes);
}

void Uploads::send(Session& session, const char* bytes, size_t count) {
  if (count == 0) return;
  session::LargeInput& large = *session.large;
  Link& link = *large.link;
  session.last_input = turn_.now();  // the bytes may have waited for the backend, unread
  if (!large.answered)
    link.pendings().back().arrival = turn_.now();  // progress restarts the timeout
  large.is_kept = large.is_kept && large.received <= kKeptUploadBytes && !memory_.is_tight();
  if (large.is_kept) return requests_.append(link, {bytes, count});
  release_sent(link);
  if (turn_.may_borrow(count) && link.state() == LinkState::kReady &&
      link.requests().unsent() == 0) {
    clients_.copy_borrowed();
    turn_.borrow({.session = nullptr, .link = &link, .bytes = bytes, .size = count});
  } else {
    requests_.append(link, {bytes, count});
  }
}

void Uploads::collect(Session& session, std::string_view bytes) {
  session::LargeInput& large = *session.large;
  if (!large.may_stream &&
      large.held_bytes() + bytes.size() > pools_[session.pool].plan->limits.max_split) {
    return refuse(session, link::ClientLimit::kMaxSplit);
  }
  const size_t cost = large.cost_bytes() + bytes.size() * large.cost.per_byte;
  if (!memory_.reserve(large.reservation, cost)) {
    return refuse(session, link::ClientLimit::kMaxMemory);
  }
  large.held.append(bytes);
}

bool Uploads::can_refuse(const Session& session) {
  // The answer to a question would be taken for the next command's.
  return session.large != nullptr && session.large->sink == session::LargeInput::Sink::kHold &&
         session.wait != Wait::kQuestion;
}

void Uploads::refuse(Session& session, link::ClientLimit limit) {
  clients_.report_limit(session, limit, "a large command was refused");
  dialects_.of(session).refuse_held(session, limit);
  session::LargeInput& large = *session.large;
  if (large.complete) return session.large.reset();
  large.sink = session::LargeInput::Sink::kNowhere;
  large.reservation.clear();
  base::release(large.held);
  base::release(large.key_sizes);
}

void Uploads::finish(Session& session) {
  session::LargeInput& large = *session.large;
  // The client may read this value next.
  if (large.sink != session::LargeInput::Sink::kNowhere) {
    output_.note_large_value(session, std::max<uint64_t>(large.received, large.held.size()));
  }
  switch (large.sink) {
    case session::LargeInput::Sink::kGather:
    case session::LargeInput::Sink::kHold: large.complete = true; return;
    case session::LargeInput::Sink::kNowhere: break;
    case session::LargeInput::Sink::kLink: {
      Link& link = *large.link;
      clients_.copy_borrowed();
      if (!large.answered) {
        link.pendings().back().end = link.requests().end();
        link.pendings().back().arrival = turn_.now();
        link.pendings().back().is_upload = !large.is_kept;
        link.pendings().back().needs_sync = large.is_kept;
        backends_.of(link).counters.request_bytes += large.received;
      }
      session.large.reset();
      // A former primary must not get the last bytes: by now it may take writes again.
      if (primaries_.has_other_primary(backends_.of(link))) return closer_.give_up(link);
      lent_.release_if_idle(session, link);
      return;
    }
  }
  session.large.reset();
}

void Uploads::give_up(Session& session, std::string_view error) {
  const session::LargeInput* large = session.large.get();
  if (large != nullptr && large->sink == session::LargeInput::Sink::kLink && !large->answered) {
    Pending& pending = large->link->pendings().back();
    const bool silent =
        std::exchange(pending.kind, PendingKind::kDiscard) != PendingKind::kClient ||
        pending.shape == kSilent;
    ++pools_[session.pool].counters.own_errors;
    output_.answer(session, pending.slot, error, silent);
  } else if (!error.empty() && (large == nullptr || large->request.shape != kSilent)) {
    output_.reply_own_error(session, error);
  }
  abandon(session);
  session.closing = true;
  turn_.attend(session);
}

}  // namespace quorate::relay
