// Output: the bytes on their way to clients. Each command has a reply slot, and the slots leave in
// the order of the commands.
//
// This class also bounds the memory of a client that reads slowly. The client's commands are paced
// first (session/pacing.h has the arithmetic), and its lent links are read only as fast as the
// client reads. A client that still exceeds max_client_output is cut off.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "consensus/base/byte_chain.h"
#include "proxy/relay/backends/backends.h"
#include "proxy/relay/clients/clients.h"
#include "proxy/relay/memory.h"
#include "proxy/relay/meter.h"
#include "proxy/relay/pools.h"
#include "proxy/relay/tracer.h"
#include "proxy/relay/turn.h"

namespace quorate::relay {

/// Returns the limit that a reply of `size` bytes would exceed, before or after its hooks.
std::optional<link::ClientLimit> hooked_reply_limit(const PoolPlan& pool, const Memory& memory,
                                                    size_t size);

struct OutputDependencies {
  base::ChunkPool& chunks_;
  Turn& turn_;
  Pools& pools_;
  Meter& meter_;
  Tracer& tracer_;
  Backends& backends_;
  Clients& clients_;
  Memory& memory_;
};

class Output : OutputDependencies {
 public:
  explicit Output(const OutputDependencies& dependencies) : OutputDependencies(dependencies) {}

  /// The parts that fill a slot first tell the tracer where the reply comes from.
  Tracer& tracer() { return tracer_; }

  /// Answers a command without a backend. The reply leaves behind all earlier replies.
  void reply(Session& session, std::string_view bytes);
  /// Answers a command even if the client has turned replies off with CLIENT REPLY.
  void reply_always(Session& session, std::string_view bytes);
  /// Answers a command with an error of the proxy, and counts the error.
  void reply_own_error(Session& session, std::string_view bytes);
  /// Returns a new slot for a command that is answered later. Sets `is_silent` if the client wants
  /// no reply.
  uint32_t open_slot(Session& session, bool& is_silent);
  /// Fills a slot with its whole reply, and counts an error as a failed command. `is_silent` means
  /// that the client wants no reply.
  void answer(Session& session, uint32_t slot, std::string_view reply, bool is_silent = false);
  /// Like answer(). Does nothing if the session is gone.
  void answer_slot(base::SlabId id, uint32_t slot, std::string_view reply, bool is_silent = false);
  /// Appends bytes to a slot, and counts no failure. `last` completes the slot.
  void fill_slot(Session& session, uint32_t slot, const char* bytes, size_t count, bool last);
  /// Like fill_slot(), but does not tell the tracer. That is right unless Tracer::is_due().
  void fill_untraced(Session& session, uint32_t slot, const char* bytes, size_t count, bool last);
  /// Like answer(), for a joined reply, which was made from `held` bytes.
  void fill_joined(Session& session, uint32_t slot, base::ByteChain& reply, size_t held,
                   bool is_silent);
  /// Appends a piece of a large reply from `link` to a slot, without a copy where possible.
  void stream(link::Link& link, Session& session, uint32_t slot, std::string_view bytes, bool last);
  /// Returns `reply` as changed by the hooks of the next slot, and removes these. For a reply that
  /// will fill several slots.
  std::string apply_hooks(Session& session, std::string_view reply);
  /// Discards the slot's incomplete reply, or closes the client if a part may have been sent. Does
  /// nothing if the session is gone.
  void take_back(base::SlabId id, uint32_t slot);

  /// Sends a message that the client did not request: a RESP2 array, a push or a line. The message
  /// leaves at once, or behind the open slots if a reply has begun to leave.
  void push(base::SlabId id, std::string_view message);
  /// Sends a message ahead of all queued messages. REQUIRES: no reply has begun to leave.
  void push_now(Session& session, std::string_view message);
  /// Closes the client after its open replies and `error`.
  void end_session(base::SlabId id, std::string_view error);
  /// Closes a subscriber or a monitor whose backend is lost, after its open replies. It gets no
  /// error, because client libraries reconnect only after a closed connection.
  void close_subscriber(base::SlabId id);
  /// Closes a blocked client in the same way. `slot` belongs to the blocking command.
  /// `error` is only counted.
  void close_blocked(Session& session, uint32_t slot, std::string_view error);

  /// Drops `count` bytes that the socket has taken from the session's output.
  void on_sent(Session& session, size_t count);
  /// Runs the hooks of the oldest slots, while their replies are complete and the client has room.
  /// REQUIRES: the session has hooks.
  void run_due_hooks(Session& session);
  /// Enforces max_client_output, and restarts all work that the session has room for again.
  void pace(Session& session);
  /// Enforces max_client_output for split commands. The `exempt` bytes belong to one reply, which
  /// max_split bounds instead.
  void check_joined(Session& session, size_t exempt);
  /// Cuts off a subscriber that is sent a message above the size limit.
  void cut_off_subscriber(base::SlabId id);
  /// Makes the session's window smaller, because the client uses a value of `size` bytes.
  void note_large_value(Session& session, uint64_t size);
  /// Pauses or resumes the reading of a lent link, by the room in its client's output.
  void update_flow(Session& session, link::Link& lent);

 private:
  /// Does the work of fill_slot() for bytes that need no hook.
  void put(Session& session, uint32_t slot, const char* bytes, size_t count, bool last);
  void fill_hooked(Session& session, uint32_t slot, std::string_view bytes, bool last);
  void collect(Session& session, session::HookedSlot& hooked, std::string_view bytes, bool last);
  void run_hooks(Session& session, session::HookedSlot& hooked, std::string_view reply);
  void after_fill(Session& session, size_t count, bool last);
  void after_fill_of_waiting(Session& session, size_t count, bool last);
  void on_sent_slow_path(Session& session, size_t count);
  /// Handles on_sent() for a session that waits or has lent links.
  void on_sent_while_paced(Session& session, size_t count);
  void check_subscriber_output(Session& session);
  static char type_of_push(const Session& session, std::string_view message);
};

[[gnu::always_inline]] inline void Output::fill_slot(Session& session, uint32_t slot,
                                                     const char* bytes, size_t count, bool last) {
  if (last) tracer_.on_reply(session, slot);
  fill_untraced(session, slot, bytes, count, last);
}

[[gnu::always_inline]] inline void Output::fill_untraced(Session& session, uint32_t slot,
                                                         const char* bytes, size_t count,
                                                         bool last) {
  if (session.hooks != nullptr) [[unlikely]]
    return fill_hooked(session, slot, {bytes, count}, last);
  put(session, slot, bytes, count, last);
}

[[gnu::always_inline]] inline void Output::put(Session& session, uint32_t slot, const char* bytes,
                                               size_t count, bool last) {
  clients_.copy_borrowed(session);
  session.slots.fill(chunks_, slot, bytes, count, last, session.output);
  meter_.on_filled(session, slot, count);
  after_fill(session, count, last);
}

[[gnu::always_inline]] inline void Output::on_sent(Session& session, size_t count) {
  session.output.consume(chunks_, count);
  tracer_.on_output_sent(session);
  if (session.wait != Wait::kNone || session.has_lent || session.hooks != nullptr) [[unlikely]]
    on_sent_slow_path(session, count);
}

[[gnu::always_inline]] inline void Output::after_fill(Session& session, size_t count, bool last) {
  turn_.attend(session);
  if (session.wait != Wait::kNone) [[unlikely]]
    after_fill_of_waiting(session, count, last);
  if (session.output.size() + session.slots.held_bytes() >
      pools_[session.listener_pool].plan->limits.max_client_output) [[unlikely]] {
    clients_.cut_off(session);
  }
}

}  // namespace quorate::relay
