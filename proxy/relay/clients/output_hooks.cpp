// The part of Output that collects replies for their hooks, and runs them (session/reply_hooks.h).
#include <utility>

#include "proxy/relay/clients/output.h"
#include "proxy/session/open_writes.h"

namespace quorate::relay {

using session::HookedSlot;

namespace {

bool may_run_hooks(const Session& session, uint32_t slot) {
  return session.slots.is_head(slot) && session.output.size() <= session.pacing.high_water();
}

bool needs_reply(const HookedSlot& hooked, std::string_view start) {
  bool is_needed = hooked.exceeded.has_value();
  hooked.for_each_hook([&](session::ReplyHandler& handler, std::string_view note) {
    is_needed = is_needed || handler.needs_reply(note, start);
  });
  return is_needed;
}

std::string_view call_handlers(Session& session, const HookedSlot& hooked, std::string_view reply) {
  std::optional<link::ClientLimit> exceeded = hooked.exceeded;
  hooked.for_each_hook([&](session::ReplyHandler& handler, std::string_view note) {
    reply = exceeded ? handler.on_too_large(session, note, *exceeded)
                     : handler.on_reply(session, note, reply);
    exceeded.reset();
  });
  return reply;
}

void end_hooks(Session& session, HookedSlot& hooked) {
  hooked.for_each_hook([](session::ReplyHandler& handler, std::string_view) { handler.trim(); });
  session.hooks->remove(hooked);
}

std::string take_reply(Session& session, HookedSlot& hooked) {
  session.slots.uncount_collected(hooked.reply.size());
  return std::exchange(hooked.reply, {});
}

}  // namespace

std::optional<link::ClientLimit> hooked_reply_limit(const PoolPlan& pool, const Memory& memory,
                                                    size_t size) {
  // The stored bytes, the codec's result, the changed reply, and the client's output.
  constexpr size_t kCopies = 4;
  if (size > pool.limits.max_split) return link::ClientLimit::kMaxSplit;
  if (size > pool.limits.max_hooked_reply()) return link::ClientLimit::kMaxClientOutput;
  if (size > limits::kReadBytes && !memory.fits(size * kCopies))
    return link::ClientLimit::kMaxMemory;
  return std::nullopt;
}

void Output::fill_hooked(Session& session, uint32_t slot, std::string_view bytes, bool last) {
  HookedSlot* hooked = session.dead ? nullptr : session.hooks->find(slot);
  // A lent link may read a large reply in one piece.
  const bool is_large =
      !last || (bytes.size() > limits::kReadBytes &&
                hooked_reply_limit(*pools_[session.listener_pool].plan, memory_, bytes.size()));
  // Only the oldest slot streams. The reply of another slot may still be taken back.
  if (hooked != nullptr && is_large && session.slots.is_head(slot) &&
      !needs_reply(*hooked, hooked->reply.empty() ? bytes : hooked->reply)) {
    const std::string start = take_reply(session, *hooked);
    session.hooks->remove(*std::exchange(hooked, nullptr));
    put(session, slot, start.data(), start.size(), false);
    if (session.dead) return;
  }
  if (hooked == nullptr) {
    put(session, slot, bytes.data(), bytes.size(), last);
  } else if (last && hooked->state == HookedSlot::State::kWaiting && may_run_hooks(session, slot)) {
    run_hooks(session, *hooked, bytes);
  } else {
    collect(session, *hooked, bytes, last);
  }
  run_due_hooks(session);
}

void Output::collect(Session& session, HookedSlot& hooked, std::string_view bytes, bool last) {
  const PoolPlan& pool = *pools_[session.listener_pool].plan;
  hooked.state = last ? HookedSlot::State::kComplete : HookedSlot::State::kCollecting;
  if (hooked.exceeded) return;
  hooked.exceeded = hooked_reply_limit(pool, memory_, hooked.reply.size() + bytes.size());
  if (hooked.exceeded) return static_cast<void>(take_reply(session, hooked));
  hooked.reply.append(bytes);
  session.slots.count_collected(bytes.size());
  if (session.output.size() + session.slots.held_bytes() > pool.limits.max_client_output)
    clients_.cut_off(session);
}

void Output::run_due_hooks(Session& session) {
  while (!session.dead && may_run_hooks(session, session.slots.head())) {
    HookedSlot* hooked = session.hooks->find(session.slots.head());
    if (hooked == nullptr || hooked->state != HookedSlot::State::kComplete) break;
    run_hooks(session, *hooked, take_reply(session, *hooked));
  }
  if (session::has_open_writes(session)) session.hooks->writes->count_answered(session.slots);
  // A collected reply may have become the oldest. No output of it would restart its link.
  if (!session.has_lent || session.dead) return;
  session.for_each_lent([&](link::Link& lent) {
    if (!lent.wants_reading) update_flow(session, lent);
  });
}

void Output::run_hooks(Session& session, HookedSlot& hooked, std::string_view reply) {
  if (hooked.exceeded)
    clients_.report_limit(session, *hooked.exceeded, "a reply was too large to decode");
  const std::string_view changed = call_handlers(session, hooked, reply);
  if (!link::may_be_error(session.flavor, reply)) meter_.judge(session, hooked.slot, changed);
  put(session, hooked.slot, changed.data(), changed.size(), true);
  end_hooks(session, hooked);
}

std::string Output::apply_hooks(Session& session, std::string_view reply) {
  HookedSlot* hooked = session.hooks->find(session.slots.next());
  if (hooked == nullptr) return std::string(reply);
  std::string changed(call_handlers(session, *hooked, reply));
  end_hooks(session, *hooked);
  return changed;
}

void Output::take_back(base::SlabId id, uint32_t slot) {
  Session* session = clients_.find_live(id);
  if (session == nullptr) return;
  if (HookedSlot* hooked = session->hooks != nullptr ? session->hooks->find(slot) : nullptr) {
    take_reply(*session, *hooked);
    hooked->state = HookedSlot::State::kWaiting;
    hooked->exceeded.reset();
  } else if (!session->slots.take_back(chunks_, slot)) {
    clients_.break_off(*session);
  }
}

}  // namespace quorate::relay
