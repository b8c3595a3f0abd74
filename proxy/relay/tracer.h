// Tracer: finds the slow commands of one worker, in every mode and protocol, and adds them to the
// SlowLog.
//
//   arrival ── queue ──► sent ── server ──► answered ── replica ack ──► the reply is complete
//
// A plain command, which goes to one link as it is, costs only a comparison of the turn's time with
// CommandTraces::due. Its link keeps its bytes and its arrival. From there its trace is *recovered*
// if the reply is late, or if the request leaves the link without a reply.
//
// Every other command gets its trace when it is dispatched, because its bytes are gone afterwards.
// A session borrows a ring for its traces until it is idle. Only a slow command is parsed and takes
// a lock, and their rate is limited.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>
#include <vector>

#include "proxy/relay/backends/backends.h"
#include "proxy/relay/dialect.h"
#include "proxy/relay/pools.h"
#include "proxy/relay/shared/slow_log.h"
#include "proxy/relay/turn.h"

namespace quorate::relay {

struct TracerDependencies {
  SlowLog& log_;
  Dialects& dialects_;
  Turn& turn_;
  Pools& pools_;
  Backends& backends_;
};

class Tracer : TracerDependencies {
 public:
  explicit Tracer(const TracerDependencies& dependencies) : TracerDependencies(dependencies) {}

  // --- commands ---

  [[gnu::always_inline]] void on_arrival(Session& session) {
    if (session.slots.in_flight() == 0) [[likely]]
      set_due(session, turn_.now());
  }
  /// Returns the result of `dispatch`, which dispatches a command that may not be plain.
  template <class Dispatch>
  DispatchResult trace(Session& session, std::string_view command, Dispatch dispatch) {
    on_command(session, command);
    const DispatchResult result = dispatch();
    if (session.large == nullptr && result.is_done()) skip_next(session);  // it may have no slot
    return result;
  }
  /// Traces the command that will open the session's next slot. More input may follow the command.
  void on_command(Session& session, std::string_view command);
  /// Names the key for which the command of on_command() may be refused.
  static void note_key(Session& session, std::string_view key);
  /// Returns nullptr if the command in `slot` has no trace.
  static const session::CommandTrace* trace_of(const Session& session, uint32_t slot);
  /// These two surround the dispatch after a wait. `first` is the next slot before that dispatch.
  void before_resuming(Session& session) { restart(session, session.slots.next()); }
  void after_resuming(Session& session, uint32_t first);
  /// Notes more bytes of a large command. The time that the client takes to send does not count.
  void on_upload(Session& session);
  /// Keeps the session's next slot out of the log, because it answers no new command.
  static void skip_next(Session& session);

  // --- plain commands; these functions ignore a request that is not a client's whole command ---

  /// Recovers the trace of the link's oldest request.
  void recover_front(Session& session, link::Link& link);
  /// Recovers the traces of the link's requests. `find` returns nullptr for a session to leave out.
  void recover_all(link::Link& link, const std::function<Session*(base::SlabId)>& find);
  /// Recovers the trace of a request that is the `size` bytes at `offset`.
  void recover(Session& session, const link::Pending& pending, const base::ByteChain& bytes,
               size_t offset, size_t size);
  /// Returns false if the command needs no trace, provided that its reply comes now.
  bool may_be_logged(Session& session, const link::Pending& pending);

  // --- replies ---

  /// Notes the request whose end may complete `slot`. It went to `backend` at `sent`.
  [[gnu::always_inline]] void on_request(Session& session, uint32_t slot,
                                         cluster::BackendId backend, base::Instant sent) {
    if (is_due(session)) [[unlikely]]
      note_request(session, slot, backend, sent);
  }
  /// Like on_request(), for a reply that has waited for replicas since `answered`.
  void on_awaited_acks(Session& session, uint32_t slot, cluster::BackendId backend,
                       base::Instant sent, base::Instant answered);
  static void on_failure(Session& session, uint32_t slot, link::Failure failure);
  /// Ends the command in `slot`. The slot is completed afterwards.
  [[gnu::always_inline]] void on_reply(Session& session, uint32_t slot) {
    if (is_due(session)) [[unlikely]]
      end(session, slot);
  }
  /// Returns false if none of the session's commands can be slow yet.
  bool is_due(const Session& session) const { return turn_.now() >= session.traces.due; }

  /// Takes the ring of a session back, unless the session still needs it.
  [[gnu::always_inline]] void on_output_sent(Session& session) {
    if (session.traces.capacity != 0) [[unlikely]]
      take_back_if_idle(session);
  }
  /// Ends the commands of a session that will get no more replies.
  void on_closing(Session& session);

 private:
  using Ring = std::unique_ptr<session::CommandTrace[]>;

  /// The slow commands of one pool in the current second.
  struct Rate {
    base::Instant until{};
    uint32_t count = 0;
    base::Duration longest{};
  };

  /// Returns a new trace without bytes.
  session::CommandTrace& begin(Session& session, uint32_t slot, base::Instant arrival,
                               base::Instant sent);
  /// Returns the trace into which the caller must copy the request's bytes, or nullptr.
  session::CommandTrace* prepare_recovery(Session& session, const link::Pending& pending,
                                          size_t size);
  void recover_at(Session& session, link::Link& link, const link::Pending& pending,
                  uint64_t offset);
  void recover_session(Session& session);
  /// Lets the slot's trace, if it has one, begin with the session's newest input.
  void restart(Session& session, uint32_t slot);
  void make_room(Session& session);
  void grow(Session& session);
  Ring take_ring(uint8_t order);
  void keep_ring(Ring ring, uint8_t order);
  void take_back(Session& session);
  void take_back_if_idle(Session& session);
  /// REQUIRES: no unanswered command has arrived before `arrival`.
  [[gnu::always_inline]] void set_due(Session& session, base::Instant arrival) {
    session.traces.due = arrival + log_.check_after(session.listener_pool);
  }
  void note_request(Session& session, uint32_t slot, cluster::BackendId backend,
                    base::Instant sent);
  void end(Session& session, uint32_t slot);
  /// Returns false if the command is not slow, or if too many commands are.
  bool admits(cluster::PoolId pool, base::Duration duration);
  Rate& rate_of(cluster::PoolId pool);
  void add_entry(const Session& session, const session::CommandTrace& trace, base::Instant ended);

  std::array<std::vector<Ring>, 32> spare_rings_;  // by CommandTraces::order
  size_t spare_traces_ = 0;
  std::vector<Rate> rates_;  // by PoolId
};

}  // namespace quorate::relay
