#include "proxy/relay/clients/output.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "proxy/session/open_writes.h"

namespace quorate::relay {

using link::Link;
using link::Pending;
using link::PendingKind;

void Output::reply(Session& session, std::string_view bytes) {
  ++pools_[session.listener_pool].counters.commands;
  const bool is_silent = std::exchange(session.skip_next_reply, false) || session.replies_off;
  answer(session, session.slots.open(), bytes, is_silent);
}

void Output::reply_always(Session& session, std::string_view bytes) {
  ++pools_[session.listener_pool].counters.commands;
  session.skip_next_reply = false;
  answer(session, session.slots.open(), bytes);
}

void Output::reply_own_error(Session& session, std::string_view bytes) {
  ++pools_[session.listener_pool].counters.own_errors;
  reply(session, bytes);
}

uint32_t Output::open_slot(Session& session, bool& is_silent) {
  ++pools_[session.listener_pool].counters.commands;
  is_silent = session.replies_off || std::exchange(session.skip_next_reply, false);
  return session.slots.open();
}

void Output::answer(Session& session, uint32_t slot, std::string_view reply, bool is_silent) {
  meter_.judge(session, slot, reply);
  fill_slot(session, slot, reply.data(), is_silent ? 0 : reply.size(), true);
}

void Output::answer_slot(base::SlabId id, uint32_t slot, std::string_view reply, bool is_silent) {
  if (Session* session = clients_.find_live(id)) answer(*session, slot, reply, is_silent);
}

void Output::stream(Link& link, Session& session, uint32_t slot, std::string_view bytes,
                    bool last) {
  const bool is_head = session.slots.is_head(slot);
  const bool has_hooks =
      session.hooks != nullptr && (!session.hooks->empty() || session::has_open_writes(session));
  if (is_head && !has_hooks && turn_.may_borrow(bytes.size())) {
    clients_.copy_borrowed();
    turn_.borrow(
        {.session = &session, .link = nullptr, .bytes = bytes.data(), .size = bytes.size()});
    if (last) {
      tracer_.on_reply(session, slot);
      if (session.slots.holds_any()) clients_.copy_borrowed();  // buffered replies follow
      session.slots.advance(chunks_, session.output);
    } else {
      session.slots.begin_front();
    }
    meter_.on_filled(session, slot, bytes.size());
    after_fill(session, bytes.size(), last);
  } else {
    fill_slot(session, slot, bytes.data(), bytes.size(), last);
  }
  link.mark_partly_delivered();
  link.times.progress = turn_.now();
  if (link.is_lent() && !session.dead) update_flow(session, link);
}

void Output::push(base::SlabId id, std::string_view message) {
  Session* session = clients_.find_live(id);
  // A subscriber that is closed for a gap must get no message from behind that gap.
  if (session == nullptr || session->closing) return;
  session::Subscriber& subscriber = session->own_subscriber();
  if (subscriber.is_muted) return;
  const bool after_another =
      subscriber.has_queued && session->slots.is_open(subscriber.queued_slot);
  subscriber.has_queued = after_another || session->slots.front_has_begun();
  if (!subscriber.has_queued) return push_now(*session, message);
  clients_.copy_borrowed(*session);
  const uint32_t slot = subscriber.queued_slot = session->slots.open();
  const char type = type_of_push(*session, message);
  message.remove_prefix(1);
  session->slots.fill(chunks_, slot, &type, 1, false, session->output);
  session->slots.fill(chunks_, slot, message.data(), message.size(), true, session->output);
  turn_.attend(*session);
  check_subscriber_output(*session);
}

void Output::push_now(Session& session, std::string_view message) {
  clients_.copy_borrowed(session);
  const char type = type_of_push(session, message);
  session.output.append(chunks_, &type, 1);
  session.output.append(chunks_, message.substr(1));
  turn_.attend(session);
  check_subscriber_output(session);
}

void Output::end_session(base::SlabId id, std::string_view error) {
  Session* session = clients_.find_live(id);
  if (session == nullptr || session->closing) return;
  ++pools_[session->listener_pool].counters.own_errors;
  session->closing = true;
  clients_.decide_on_reading(*session);
  meter_.on_resumed(*session);  // the error answers no command, so nobody has waited for it
  Tracer::skip_next(*session);
  fill_slot(*session, session->slots.open(), error.data(), error.size(), true);
}

void Output::close_subscriber(base::SlabId id) {
  Session* session = clients_.find_live(id);
  if (session == nullptr || session->closing) return;
  ++pools_[session->listener_pool].counters.own_errors;
  session->closing = true;
  clients_.decide_on_reading(*session);
  turn_.attend(*session);
}

void Output::close_blocked(Session& session, uint32_t slot, std::string_view error) {
  session.closing = true;
  clients_.decide_on_reading(session);
  answer(session, slot, error, true);
}

void Output::pace(Session& session) {
  // A paused client is exempt: its socket is not read beyond a much lower limit.
  if (session.wait != Wait::kPaused &&
      session.held_bytes() > pools_[session.listener_pool].plan->limits.max_client_output) {
    clients_.cut_off(session);
  }
  if (session.dead) return;
  session.for_each_lent([&](Link& lent) {
    if (!lent.wants_reading) update_flow(session, lent);
  });
  if (session.postponed != nullptr) clients_.schedule(session);
  clients_.resume_if_possible(session);
  clients_.decide_on_reading(session);
}

void Output::cut_off_subscriber(base::SlabId id) {
  if (Session* session = clients_.find_live(id)) clients_.cut_off(*session);
}

void Output::note_large_value(Session& session, uint64_t size) {
  const PoolPlan& plan = *pools_[session.listener_pool].plan;
  session.pacing.on_value(size, plan.limits.max_client_output, plan.limits.max_pipeline);
}

void Output::update_flow(Session& session, Link& lent) {
  if (lent.is_gated) return;
  const size_t max = lent.wants_reading ? session.pacing.high_water() : session.pacing.low_water();
  bool wants = session.output.size() <= max;
  const bool in_reply = lent.framer.in_large_reply() && !lent.pendings().empty();
  // A tracking link is read between replies, so that invalidations do not pile up on the server.
  if (!in_reply && session.tracking != nullptr) wants = true;
  if (wants && in_reply) {
    const Pending& front = lent.pendings().front();
    wants = front.kind != PendingKind::kClient || session.slots.is_head(front.slot) ||
            session.slots.held_bytes() <= limits::kOutputHighWater;
  }
  if (!wants && session.buffers_lent) {
    wants = session.held_bytes() + 2 * limits::kBulkReadBytes <=
            pools_[session.listener_pool].plan->limits.max_client_output;
  }
  if (wants == lent.wants_reading) return;
  lent.times.progress = turn_.now();
  lent.wants_reading = wants;
  turn_.attend(lent);
  if (!wants) {
    clients_.check_stalls_soon();
    if (clients_.stalls(lent)) turn_.wake_at(backends_.deadline_of(lent.pendings().front(), lent));
    return;
  }
  lent.times.last_received = turn_.now();
  turn_.wake_at(turn_.now() + backends_.of(lent).first_check());
  if (!lent.carry.empty()) {
    backends_.resume_later(lent);
    turn_.set_ready_work(true);
  }
}

void Output::after_fill_of_waiting(Session& session, size_t count, bool last) {
  const PoolPlan& plan = *pools_[session.listener_pool].plan;
  session.pacing.on_piece(count, last, plan.limits.max_client_output, plan.limits.max_pipeline);
  pace(session);
}

void Output::check_subscriber_output(Session& session) {
  const size_t unsent = session.output.size() + session.slots.held_bytes();
  const size_t max_for_any = pools_[session.listener_pool].plan->limits.max_client_output;
  // The output of a tracking client is mostly replies, so the subscriber limits do not apply.
  if (!session.is_subscribed() && session.monitor == nullptr) {
    if (unsent > max_for_any) clients_.cut_off(session);
    return;
  }
  base::Instant& slow_since = session.own_subscriber().slow_since;
  if (unsent <= limits::kSubscriberOutputForLong) {
    slow_since = base::kNever;
    return;
  }
  if (slow_since == base::kNever) slow_since = turn_.now();
  const size_t max = std::min<size_t>(limits::kSubscriberOutput, max_for_any);
  const bool for_long =
      turn_.now() - slow_since > std::chrono::seconds(limits::kSubscriberLongSeconds);
  if (unsent > max || for_long) clients_.cut_off(session);
}

char Output::type_of_push(const Session& session, std::string_view message) {
  return message[0] == '*' && session.flavor == link::Flavor::kResp3 ? '>' : message[0];
}

void Output::fill_joined(Session& session, uint32_t slot, base::ByteChain& reply, size_t held,
                         bool is_silent) {
  meter_.judge(session, slot, reply.first_piece());
  tracer_.on_reply(session, slot);
  if (is_silent) reply.clear(chunks_);
  if (session.hooks != nullptr && session.hooks->find(slot) != nullptr) {
    do {
      const std::string_view piece = reply.first_piece();
      fill_hooked(session, slot, piece, piece.size() == reply.size());
      reply.consume(chunks_, piece.size());
    } while (!reply.empty() && !session.dead);
    return reply.clear(chunks_);
  }
  const size_t size = reply.size();
  clients_.copy_borrowed(session);
  session.slots.fill(chunks_, slot, reply, true, session.output);
  meter_.on_filled(session, slot, size);
  after_fill(session, held, true);
  if (session.hooks != nullptr) run_due_hooks(session);
}

void Output::check_joined(Session& session, size_t exempt) {
  const size_t held = session.joined_bytes + session.output.size() + session.slots.held_bytes();
  if (held - exempt > pools_[session.listener_pool].plan->limits.max_client_output)
    clients_.cut_off(session);
}

[[gnu::noinline]] void Output::on_sent_slow_path(Session& session, size_t count) {
  if (session.wait != Wait::kNone || session.has_lent) on_sent_while_paced(session, count);
  if (session.hooks != nullptr) run_due_hooks(session);
}

void Output::on_sent_while_paced(Session& session, size_t count) {
  session.pacing.on_read(count);
  // A client that reads the replies of a long pipeline is not idle.
  session.last_input = turn_.now();
  session.for_each_lent([&](Link& lent) {
    if (lent.framer.in_large_reply() || !lent.wants_reading) lent.times.progress = turn_.now();
    update_flow(session, lent);
  });
  pace(session);
}

}  // namespace quorate::relay
