// The relay's client side: bytes of sessions, the order of their commands, and how they end.
#include <algorithm>

#include "consensus/base/release.h"
#include "proxy/redis/redis_dialect.h"
#include "proxy/relay/relay.h"

namespace quorate::relay {

Session& Relay::open_session(cluster::PoolId pool_id, uint64_t client_id, base::Instant now) {
  now_ = now;
  PoolRuntime& runtime = pool(pool_id);
  const bool redis = runtime.plan->protocol == cluster::Protocol::kRedis;
  Session& session = sessions_.emplace(
      pool_id, redis ? link::Flavor::kResp2 : link::Flavor::kMemcachedText, client_id, now);
  session.last_input = now;
  session.consistency = runtime.plan->consistency;
  session.pacing.limit_window(runtime.plan->limits.max_pipeline);
  if (session.versioned()) session.pacing.begin_carefully();
  if (redis) {
    redis_->begin(session);
  } else {
    const auto& users = runtime.plan->users;
    const wire::AclUser* anonymous = users != nullptr ? users->find("default") : nullptr;
    session.authenticated = users == nullptr || (anonymous != nullptr && anonymous->enabled &&
                                                 anonymous->needs_no_password);
  }
  session.input_ended = draining_;
  ++runtime.counters.clients;
  ++runtime.counters.clients_accepted;
  return session;
}

void Relay::on_client_bytes(Session& session, const char* begin, const char* end,
                            base::Instant now) {
  now_ = now;
  session.last_input = now;
  const size_t fresh = static_cast<size_t>(end - begin) - session.carry.size();
  pool(session.pool).counters.bytes_in += fresh;
  may_borrow_ = true;
  if (session.wait != Wait::kNone || session.backlog != nullptr ||
      session.output.size() > limits::kOutputHighWater / 2) [[unlikely]] {
    consume_with_care(session, begin, end, fresh);
  } else {
    consume(session, begin, end);
  }
  may_borrow_ = false;
  if (unsettled_) [[unlikely]]
    settle();
}

void Relay::consume(Session& session, const char* begin, const char* end) {
  const char* rest = dispatch_all(session, begin, end);
  const size_t left = static_cast<size_t>(end - rest);
  if (session.wait == Wait::kNone && !session.closing) [[likely]]
    return session.carry.keep(rest, left);
  if (session.closing) attend(session);
  // The client may be read while it waits, and a carry has to fit in front of the next read.
  if (left > limits::kReadBytes) {
    keep_in_backlog(session, rest, end);
  } else {
    session.carry.keep(rest, left);
  }
  decide_on_reading(session);
}

void Relay::keep_in_backlog(Session& session, const char* begin, const char* end) {
  if (session.backlog == nullptr && begin != end) {
    session.backlog = std::make_unique<base::ByteChain>();
  }
  if (begin != end) session.backlog->append(chunks_, begin, static_cast<size_t>(end - begin));
  session.carry.release();
}

// As if it were read now, a piece at a time.
void Relay::work_off_backlog(Session& session) {
  base::ByteChain& backlog = *session.backlog;
  std::string joined;
  bool spans_chunks = false;  // the next command does not end in the first chunk
  while (!backlog.empty() && session.wait == Wait::kNone && !session.closing && !session.runnable) {
    std::string_view piece(backlog.head()->data() + backlog.head()->begin, backlog.head()->size());
    if (spans_chunks) {
      joined.resize(std::min(backlog.size(), 2 * limits::kReadBytes));
      backlog.copy_out(0, joined.size(), joined.data());
      piece = joined;
    }
    const char* rest = dispatch_all(session, piece.data(), piece.data() + piece.size());
    const size_t used = static_cast<size_t>(rest - piece.data());
    backlog.consume(chunks_, used);
    if (used == 0 && spans_chunks && session.wait == Wait::kNone && !session.runnable) {
      // A command whose end is yet to be read, and so there is nothing behind it.
      session.carry.keep(piece.data(), piece.size());
      backlog.clear(chunks_);
    }
    spans_chunks = used == 0;
  }
  if (backlog.empty() || session.closing) drop_backlog(session);
}

void Relay::drop_backlog(Session& session) {
  if (session.backlog == nullptr) return;
  session.backlog->clear(chunks_);
  session.backlog.reset();
}

/// Returns where it had to stop: the rest is incomplete, or has to wait.
const char* Relay::dispatch_all(Session& session, const char* begin, const char* end) {
  const PoolRuntime& runtime = pool(session.pool);
  const PoolPlan& plan = *runtime.plan;
  const bool redis = plan.protocol == cluster::Protocol::kRedis;
  if (!session.flavor_known && begin != end) [[unlikely]] {
    session.flavor_known = true;
    if (!redis && static_cast<unsigned char>(*begin) == wire::kBinaryRequestMagic) {
      session.flavor = link::Flavor::kMemcachedBinary;
    }
  }
  const char* p = begin;
  const auto has_more = [&] {
    return p != end || (session.large != nullptr && session.large->complete);
  };
  while (has_more() && session.wait == Wait::kNone && !session.closing) {
    if (session.slots.in_flight() >= session.pacing.window() && session.large == nullptr) {
      session.wait = Wait::kPipeline;
      break;
    }
    if (session.output.size() > limits::kOutputHighWater && session.large == nullptr) [[unlikely]] {
      session.pacing.limit_credit(session.held_bytes());
      if (session.output.size() > session.pacing.high_water()) {
        session.wait = Wait::kOutput;
        break;
      }
    }
    if (is_paused(runtime) && !runtime.pauses_writes_only) [[unlikely]] {
      wait_for_unpause(session);
      break;
    }
    size_t used = 0;
    if (session.large != nullptr) [[unlikely]] {
      if (session.large->complete) {
        if (!dialect_of(session).step_held(session)) break;
        continue;
      }
      used = consume_large(session, p, end);
    } else if (redis) {
      used = redis_->step(session, p, end);
    } else {
      used = dialect_of(session).step(session, p, end);
    }
    if (used == 0) break;
    p += used;
  }
  return session.closing ? end : p;
}

size_t Relay::consume_large(Session& session, const char* begin, const char* end) {
  using Sink = session::LargeInput::Sink;
  session::LargeInput& large = *session.large;
  if (large.sink == Sink::kLink && large.link->requests().unsent() > limits::kOutputHighWater) {
    session.wait = Wait::kBackend;
    backend_of(*large.link).queue_waiters().push_back(session.id);
    return 0;
  }
  const auto part = dialect_of(session).feed_large(session, begin, end);
  if (part.broken) {
    lose_framing(session, part.error);
    return static_cast<size_t>(end - begin);
  }
  switch (large.sink) {
    case Sink::kLink:
      upload(session, begin, part.passed_on);
      if (!part.tail.empty()) {
        append_request(*large.link, part.tail.data(), part.tail.size());
      }
      break;
    case Sink::kHold:
      large.held.append(begin, part.passed_on);
      if (large.held_bytes() > pool(session.pool).plan->limits.max_split) {
        dialect_of(session).refuse_held(session);
        large.sink = Sink::kNowhere;
        base::release(large.held);
        base::release(large.key_sizes);
      }
      break;
    case Sink::kNowhere: break;
  }
  if (part.done) finish_large(session);
  return part.consumed;
}

void Relay::finish_large(Session& session) {
  session::LargeInput& large = *session.large;
  note_large_value(session, large.uploaded + large.held.size());  // it may be read next
  switch (large.sink) {
    case session::LargeInput::Sink::kHold: large.complete = true; return;
    case session::LargeInput::Sink::kNowhere: break;
    case session::LargeInput::Sink::kLink: {
      link::Link& link = *large.link;
      settle_through();
      if (!large.answered) {
        link.pendings().back().end = link.requests().end();
        link.pendings().back().arrival = now_;
        backend_of(link).counters.request_bytes += large.uploaded;
      }
      session.large.reset();
      release_if_idle(session, link);
      return;
    }
  }
  session.large.reset();
}

void Relay::begin_upload(Session& session, link::Link& link, std::string_view bytes,
                         RequestTraits traits) {
  // What was sent before cannot be asked again once bytes are no longer kept.
  link.requests().release_sent(chunks_);
  append_request(link, bytes.data(), bytes.size());
  traits.is_upload = true;
  link.fences.ran_unknown = true;  // its options are still to come
  open_request(session, link, traits);
  // Not complete: until it is, whatever was sent of it is certainly not executed.
  link.pendings().back().end = UINT64_MAX;
  session.large->link = &link;
  session.last_input = now_;
  check_stalls_soon();
}

void Relay::upload(Session& session, const char* bytes, size_t count) {
  if (count == 0) return;
  session::LargeInput& large = *session.large;
  link::Link& link = *large.link;
  large.uploaded += count;
  session.last_input = now_;  // the bytes may have waited for the backend, unread
  if (!large.answered) link.pendings().back().arrival = now_;  // the limit is for standing still
  link.requests().release_sent(chunks_);
  if (may_borrow_ && count >= kThroughBytes && link.state() == link::LinkState::kReady &&
      link.requests().unsent() == 0) {
    settle_through();
    through_ = {.session = nullptr, .link = &link, .bytes = bytes, .size = count};
  } else {
    append_request(link, bytes, count);
  }
}

void Relay::keep_rest(const Through& through, size_t taken) {
  const char* rest = through.bytes + taken;
  const size_t count = through.size - taken;
  if (through.link != nullptr) {
    through.link->requests().skip(taken);
    if (count > 0) append_request(*through.link, rest, count);
  } else if (count > 0) {
    through.session->output.append(chunks_, rest, count);
    attend(*through.session);
    decide_on_reading(*through.session);
  }
}

void Relay::abandon_upload(Session& session) {
  if (session.large == nullptr) return;
  if (session.large->sink == session::LargeInput::Sink::kLink) {
    drop_link(*session.large->link, LinkLoss::kUnwanted);
  }
  session.large.reset();
}

// The client broke its protocol in the middle of a large command, which is thereby not executed.
void Relay::lose_framing(Session& session, std::string_view error) {
  session::LargeInput& large = *session.large;
  if (large.sink == session::LargeInput::Sink::kLink && !large.answered) {
    link::Pending& pending = large.link->pendings().back();
    const bool silent =
        std::exchange(pending.kind, link::PendingKind::kDiscard) != link::PendingKind::kReply ||
        pending.shape == kSilent;
    ++pool(session.pool).counters.own_errors;
    fill_slot(session, pending.slot, error.data(), silent ? 0 : error.size(), true);
  } else if (!error.empty()) {
    reply_own_error(session, error);
  }
  abandon_upload(session);
  session.closing = true;
}

// A command that is here in part will never be whole; one that only waits for its turn still runs.
void Relay::end_input(Session& session) {
  session.input_ended = true;
  const bool may_have_rest = session.wait != Wait::kNone || session.backlog != nullptr;
  if (session.large != nullptr && !session.large->complete && !may_have_rest) {
    abandon_upload(session);
  }
  attend(session);
}

void Relay::on_client_end(Session& session, base::Instant now) {
  now_ = now;
  session.has_left = true;
  if (session.wait == Wait::kPaused) {
    count_blocked(session, false);
    session.wait = Wait::kNone;
    wait_for_unpause(session);
  }
  end_input(session);
  if (session.wait == Wait::kBlocked && !session.dead) redis_->stop_waiting(session);
  settle();
}

[[gnu::always_inline]] inline void Relay::take_output(Session& session, size_t count) {
  session.output.consume(chunks_, count);
  if (session.wait != Wait::kNone || session.has_lent) [[unlikely]] {
    session.pacing.on_read(count);
    session.last_input = now_;  // a client that reads the replies of a long pipeline is not idle
    session.for_each_lent([&](link::Link& lent) {
      if (lent.in_large_reply() || !lent.wants_reading) lent.note_progress(now_);
      update_flow(session, lent);
    });
    pace(session);
  }
  if (unsettled_) [[unlikely]]
    settle();
}

void Relay::on_client_sent(Session& session, size_t count, base::Instant now) {
  now_ = now;
  pool(session.pool).counters.bytes_out += count;
  take_output(session, count);
}

void Relay::on_client_closed(Session& session, base::Instant now) {
  now_ = now;
  PoolRuntime& runtime = pool(session.pool);
  --runtime.counters.clients;
  session.io = nullptr;
  session.has_left = true;
  if (through_.session == &session) through_ = {};
  if (leavers_.size() >= limits::kLeavers) {  // most of them are done
    std::erase_if(leavers_, [this](const Leaver& one) { return !sessions_.find(one.session); });
  }
  if (has_work_left(session) && leavers_.size() < limits::kLeavers) {
    session.wants_close = true;
    const base::Duration timeout = runtime.plan->limits.request_timeout;
    const base::Instant until = now_ + (timeout > base::Duration::zero() ? timeout : kLongestLeave);
    leavers_.push_back({.session = session.id, .until = until});
    note_deadline(until);
    end_input(session);
  } else {
    forget(session);
  }
  settle();
}

void Relay::on_unread(Session& session, base::Instant now) {
  now_ = now;
  if (!session.output.empty()) take_output(session, session.output.size());
  if (has_work_left(session)) return;
  forget(session);
  settle();
}

/// What a server would have executed by now. Nothing is waited for in the name of one that is gone.
bool Relay::has_work_left(const Session& session) {
  if (session.dead || session.dump != nullptr) return false;
  if (!session.is_blocked()) {
    if (session.wait != Wait::kNone) return true;
    // What is in flight may have to be asked again elsewhere.
    if (pool(session.pool).plan->follows_servers && session.slots.in_flight() != 0) return true;
  }
  bool has_any = false;
  session.for_each_lent([&](link::Link& lent) {
    for (uint32_t i = 0; i < lent.pendings().size(); ++i) {
      const link::Pending& pending = lent.pendings()[i];
      const bool is_clients =
          pending.kind == link::PendingKind::kReply || pending.kind == link::PendingKind::kFragment;
      if (!is_clients || pending.is_blocking) continue;
      has_any = has_any || pending.is_write || pending.end > lent.requests().sent();
    }
  });
  return has_any;
}

void Relay::forget_late_leavers() {
  std::erase_if(leavers_, [this](const Leaver& leaver) {
    Session* session = sessions_.find(leaver.session);
    if (session != nullptr && leaver.until > now_) {
      note_deadline(leaver.until);
      return false;
    }
    if (session != nullptr) forget(*session);
    return true;
  });
}

void Relay::forget(Session& session) {
  abandon_upload(session);
  session.dead = true;
  if (session.side != nullptr) drop_link(*session.side, LinkLoss::kUnwanted);
  if (session.pin != nullptr) {
    // What it only waited for is no failure of the backend's.
    if (session.wait == Wait::kBlocked || session.dump != nullptr) forget_waiting(*session.pin);
    drop_link(*session.pin, LinkLoss::kUnwanted);
  }
  invalidations_->turn_off(session);
  monitors_->end(session);
  count_blocked(session, false);
  session.slots.clear(chunks_);
  session.output.clear(chunks_);
  drop_backlog(session);
  dialect_of(session).forget(session);
  if (through_.session == &session) through_ = {};
  sessions_.erase(session.id);
}

void Relay::cut_off(Session& session) {
  if (session.dead) return;
  ++pool(session.pool).counters.clients_cut_off;
  if (session.held_bytes() + session.joined_bytes >
      pool(session.pool).plan->limits.max_client_output) {
    report_limit(session, link::ClientLimit::kMaxClientOutput,
                 "it was closed: too many bytes of commands and replies were held for it");
  }
  kill(session);
}

void Relay::break_off(Session& session) {
  if (session.dead) return;
  ++pool(session.pool).counters.clients_cut_off;
  end_unanswered(session);
}

bool Relay::hang_up(Session& session, bool is_last) {
  if (!pool(session.pool).plan->closes_on_failure) return false;
  session.closing = true;
  if (!is_last && !session.dead) end_unanswered(session);
  return true;
}

// What was answered before leaves still, and what there is of the reply that will never be whole.
void Relay::end_unanswered(Session& session) {
  if (through_.session == &session) settle_through();
  session.dead = true;
  session.closing = true;
  decide_on_reading(session);
  if (session.has_lent) check_stalls_soon();
  session.slots.clear(chunks_);
  attend(session);
}

void Relay::kill(Session& session) {
  session.dead = true;
  session.wants_close = true;
  session.closing = true;
  session.wants_reading = false;
  session.slots.clear(chunks_);
  // The output stays until the socket is closed, which may be sending it.
  if (through_.session == &session) through_ = {};
  attend(session);
}

// --- what concerns the clients of every worker ---

void Relay::gather(Session& session, session::ClientQuestion question) {
  ++pool(session.pool).counters.commands;
  question.asker = session.client_id;
  question.is_silent = session.replies_off || std::exchange(session.skip_next_reply, false);
  gatherings_.push_back({session.id, session.slots.open(), std::move(question)});
  attend(session);  // the io layer is to look here
}

session::ClientAnswer Relay::answer(const session::ClientQuestion& question, base::Instant now) {
  now_ = now;
  auto answer = redis_->answer(question);
  settle();
  return answer;
}

void Relay::locate(Session& session, uint64_t client_id) {
  session.wait = Wait::kQuestion;
  gatherings_.push_back({.session = session.id,
                         .slot = 0,
                         .question = {.kind = session::ClientQuestion::Kind::kLocate,
                                      .filter = {.pool = session.pool, .ids = {client_id}}}});
  attend(session);
}

void Relay::on_gathered(const Gathering& gathering,
                        const std::vector<session::ClientAnswer>& answers, base::Instant now) {
  now_ = now;
  Session* session = find_live(gathering.session);
  if (session == nullptr) return;
  if (gathering.question.kind == session::ClientQuestion::Kind::kLocate) {
    redis_->on_located(*session, answers);
    wake_questioner(session->id);
    return settle();
  }
  scratch_.clear();
  if (!gathering.question.is_silent) {
    redis_->append_gathered(scratch_, *session, gathering.question, answers);
  }
  fill_slot(*session, gathering.slot, scratch_.data(), scratch_.size(), true);
  if (redis_->kills_asker(*session, gathering.question)) {
    session->closing = true;
    attend(*session);
  }
  settle();
}

void Relay::pause(cluster::PoolId id, base::Duration duration, bool writes_only) {
  PoolRuntime& runtime = pool(id);
  runtime.paused_until = std::max(runtime.paused_until, now_ + duration);
  runtime.pauses_writes_only = writes_only;
  any_pause_ = true;
  note_deadline(runtime.paused_until);
}

void Relay::unpause(cluster::PoolId id) {
  pool(id).paused_until = now_;
  end_pauses();
}

void Relay::wait_for_unpause(Session& session) {
  if (session.has_left) {  // as on a server, it goes with what it has not done
    session.closing = true;
    return attend(session);
  }
  session.wait = Wait::kPaused;
  count_blocked(session, true);
}

void Relay::end_pauses() {
  any_pause_ = false;
  for (const auto& runtime : pools_) {
    if (runtime == nullptr || now_ >= runtime->paused_until) continue;
    any_pause_ = true;
    note_deadline(runtime->paused_until);
  }
  sessions_.for_each([this](Session& session) {
    if (session.wait != Wait::kPaused || is_paused(pool(session.pool))) return;
    count_blocked(session, false);
    make_runnable(session);
  });
}

void Relay::make_runnable(Session& session) {
  session.wait = Wait::kNone;
  if (session.runnable) return;
  session.runnable = true;
  runnable_.push_back(session.id);
  unsettled_ = true;
}

void Relay::resume_if_possible(Session& session) {
  bool ready = false;
  switch (session.wait) {
    case Wait::kAnswered: ready = session.slots.in_flight() == 0; break;
    case Wait::kPipeline: ready = session.slots.in_flight() <= session.pacing.window() / 2; break;
    case Wait::kOutput: ready = !session.is_output_full(); break;
    case Wait::kBlocked:
      ready = session.slots.in_flight() == 0;
      if (ready) count_blocked(session, false);
      break;
    case Wait::kNone:
    case Wait::kSideLink:
    case Wait::kBackend:
    case Wait::kPaused:
    case Wait::kLogin:
    case Wait::kQuestion: break;
  }
  if (ready) make_runnable(session);
}

// --- messages ---

void Relay::wake_questioner(base::SlabId id) {
  Session* session = find_live(id);
  if (session != nullptr && session->wait == Wait::kQuestion) make_runnable(*session);
}

// Between two replies: at once, if none has begun to leave; else behind those that are due.
void Relay::push(base::SlabId id, std::string_view message) {
  Session* session = find_live(id);
  if (session == nullptr) return;
  session::Subscriber& subscriber = session->own_subscriber();
  const bool after_another =
      subscriber.has_queued && session->slots.is_open(subscriber.queued_slot);
  subscriber.has_queued = after_another || session->slots.front_has_begun();
  if (!subscriber.has_queued) return push_now(*session, message);
  if (through_.session == session) settle_through();
  const uint32_t slot = subscriber.queued_slot = session->slots.open();
  const char type = type_of_push(*session, message);
  message.remove_prefix(1);
  session->slots.fill(chunks_, slot, &type, 1, false, session->output);
  session->slots.fill(chunks_, slot, message.data(), message.size(), true, session->output);
  attend(*session);
  check_subscriber_output(*session);
}

void Relay::push_now(Session& session, std::string_view message) {
  if (through_.session == &session) settle_through();
  const char type = type_of_push(session, message);
  session.output.append(chunks_, &type, 1);
  session.output.append(chunks_, message.substr(1));
  attend(session);
  check_subscriber_output(session);
}

char Relay::type_of_push(const Session& session, std::string_view message) {
  return message[0] == '*' && session.flavor == link::Flavor::kResp3 ? '>' : message[0];
}

void Relay::check_subscriber_output(Session& session) {
  const size_t unsent = session.output.size() + session.slots.held_bytes();
  const size_t most_for_any = pool(session.pool).plan->limits.max_client_output;
  // Who only tracks keys reads them, too: most of it are replies.
  if (!session.is_subscribed() && session.monitor == nullptr) {
    if (unsent > most_for_any) cut_off(session);
    return;
  }
  base::Instant& slow_since = session.own_subscriber().slow_since;
  if (unsent <= limits::kSubscriberOutputForLong) {
    slow_since = base::kNever;
    return;
  }
  if (slow_since == base::kNever) slow_since = now_;
  const size_t most = std::min<size_t>(limits::kSubscriberOutput, most_for_any);
  const bool for_long = now_ - slow_since > std::chrono::seconds(limits::kSubscriberLongSeconds);
  if (unsent > most || for_long) cut_off(session);
}

void Relay::end_session(base::SlabId id, std::string_view error, bool is_lost) {
  Session* session = find_live(id);
  if (session == nullptr || session->closing) return;
  ++pool(session->pool).counters.own_errors;
  session->closing = true;
  decide_on_reading(*session);
  if (is_lost && hang_up(*session, true)) return attend(*session);
  fill_slot(*session, session->slots.open(), error.data(), error.size(), true);
}

void Relay::cut_off_subscriber(base::SlabId id) {
  if (Session* session = find_live(id)) cut_off(*session);
}

// --- answers of the proxy's own ---

void Relay::reply(Session& session, std::string_view bytes) {
  ++pool(session.pool).counters.commands;
  if (session.replies_off || session.skip_next_reply) [[unlikely]] {
    session.skip_next_reply = false;
    bytes = {};
  }
  fill_slot(session, session.slots.open(), bytes.data(), bytes.size(), true);
}

void Relay::reply_always(Session& session, std::string_view bytes) {
  ++pool(session.pool).counters.commands;
  session.skip_next_reply = false;
  fill_slot(session, session.slots.open(), bytes.data(), bytes.size(), true);
}

}  // namespace quorate::relay
