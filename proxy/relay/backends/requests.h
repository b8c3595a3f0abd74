// Requests: queues requests on links. A request is its bytes and a link::Pending, which records
// where the reply goes: to a client's slot, to a Receiver, or nowhere.
//
// The functions that every request passes are inline, because a call costs as much as their work.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "backends/wire/known_forms.h"
#include "consensus/base/byte_chain.h"
#include "proxy/relay/backends/backends.h"
#include "proxy/relay/backends/sync_markers.h"
#include "proxy/relay/clients/clients.h"
#include "proxy/relay/dialect.h"
#include "proxy/relay/pools.h"
#include "proxy/relay/receiver.h"
#include "proxy/relay/turn.h"

namespace quorate::relay {

/// The facts about a client's request that only its dialect knows; link::Pending describes them.
struct RequestTraits {
  bool is_write = false;
  uint8_t shape = kAsIs;
  uint16_t opcode = 0;
  uint32_t detail = 0;
  bool is_upload = false;
  bool runs_script = false;
  wire::ReplyTypes wrong_types = 0;
};

struct RequestsDependencies {
  base::ChunkPool& chunks_;
  Turn& turn_;
  Pools& pools_;
  Backends& backends_;
  Clients& clients_;
  SyncMarkers& sync_markers_;
  Receivers& receivers_;
};

class Requests : RequestsDependencies {
 public:
  explicit Requests(const RequestsDependencies& dependencies)
      : RequestsDependencies(dependencies) {}

  /// Under consistency "all", sends a marker before the first write of the turn on this link
  /// (shards/marker_tracker.h). The call must precede the command's sync markers and probes.
  /// Without it, a failover may leave the write unknown.
  [[gnu::always_inline]] void before_command(link::Link& link, bool is_write) {
    if (link.redis.awaits_acks && is_write && !link.redis.needs_end_marker) [[unlikely]]
      announce_write(link);
  }
  /// Sends a client's command, and opens the slot that its reply will fill.
  void forward(Session& session, link::Link& link, const char* bytes, size_t count,
               RequestTraits traits);
  /// Sends a command that may block on the server until `until` (kNever: without a limit), on the
  /// session's pinned link. The session waits for the reply.
  void forward_blocking(Session& session, std::string_view bytes, RequestTraits traits,
                        base::Instant until);
  /// Sends a command of the proxy in the session's name. The reply is dropped.
  void forward_quietly(Session& session, link::Link& link, std::string_view bytes,
                       link::Selection selection);
  /// Sends a request a second time, behind all other requests of the link. Its slot is still open.
  void forward_again(link::Link& link, link::Pending pending, std::string_view bytes);
  /// Redis: sends a probe (script_errors.h). `distance` is the number of requests that will follow
  /// between the probe and its script.
  void send_probe(link::Link& link, std::string_view bytes, size_t distance);
  static bool is_probe(const link::Pending& pending) {
    return pending.runs_script && pending.owner == base::SlabId{};
  }
  /// Sends and counts a request whose reply goes to `receiver`.
  void send(link::Link& link, std::string_view bytes, const Receiver& receiver,
            const link::Pending& pending);
  /// Redis: sends SELECT and the switches of modes, as far as the link has another selection.
  void select_database(link::Link& link, link::Selection selection);
  /// Redis: sends SELECT with the server's own number of a database. The caller must leave the link
  /// in the database of its selection.
  void send_select(link::Link& link, uint16_t database);
  /// Returns true if `reply` is -BUSY for a request of select_database(). The commands behind that
  /// request would run in the wrong database or mode when the server's script has ended.
  static bool is_refused_select(const link::Pending& pending, std::string_view reply);
  /// Copies the bytes of the link's oldest request. REQUIRES: the link still has these bytes.
  void copy_front(link::Link& link, const link::Pending& pending, std::string& bytes);

  /// Appends bytes of a request. open() or expect() completes the request.
  [[gnu::always_inline]] void append(link::Link& link, std::string_view bytes) {
    turn_.copy_borrowed(link, chunks_);
    link.requests().append(chunks_, bytes.data(), bytes.size());
    turn_.attend(link);
  }
  /// Returns the slot that the reply will fill. Completes the appended bytes as a client's request.
  uint32_t open(Session& session, link::Link& link, RequestTraits traits);
  /// Ends the request whose bytes were just appended, and queues `pending` for its reply.
  void expect(link::Link& link, const link::Pending& pending);
  /// Completes the appended bytes as a request whose reply goes to `receiver`.
  [[gnu::always_inline]] void expect(link::Link& link, const Receiver& receiver,
                                     link::Pending pending) {
    pending.kind = link::PendingKind::kReceiver;
    pending.receiver = receiver.id();
    expect(link, pending);
  }

 private:
  void count_pending(link::Link& link, base::Instant arrival);
  void announce_write(link::Link& link);
  void change_selection(link::Link& link, link::Selection selection);
  /// Sends scratch_, which changes the link's selection.
  void send_switch(link::Link& link);

  std::string scratch_;
};

[[gnu::always_inline]] inline void Requests::forward(Session& session, link::Link& link,
                                                     const char* bytes, size_t count,
                                                     RequestTraits traits) {
  append(link, {bytes, count});
  open(session, link, traits);
  backends_.of(link).counters.request_bytes += count;
}

[[gnu::always_inline]] inline uint32_t Requests::open(Session& session, link::Link& link,
                                                      RequestTraits traits) {
  const uint32_t slot = session.slots.open();
  if (traits.is_write) {
    session.last_write_slot = slot;
    session.has_written = true;
  }
  uint8_t shape = traits.shape;
  if (session.needs_slow_path() && (session.replies_off || session.skip_next_reply)) [[unlikely]] {
    shape = kSilent;
    session.skip_next_reply = false;
  }
  // The Pending is filled in place: a copy would add a fifth to the cost of a command.
  link::Pending& pending = link.push_blank();
  pending.owner = session.id;
  pending.slot = slot;
  pending.detail = traits.detail;
  pending.arrival = turn_.now();
  pending.kind = link::PendingKind::kClient;
  pending.shape = shape;
  pending.opcode = traits.opcode;
  pending.is_write = traits.is_write;
  pending.is_retry = pending.is_timed_out = pending.is_blocking = false;
  pending.is_upload = traits.is_upload;
  pending.needs_sync = pending.needs_no_acks = false;
  pending.runs_script = traits.runs_script;
  pending.missing_from = 0;
  pending.wrong_types = traits.wrong_types;
  count_pending(link, turn_.now());
  ++backends_.of(link).counters.requests;
  ++pools_[session.listener_pool].counters.commands;
  return slot;
}

[[gnu::always_inline]] inline void Requests::expect(link::Link& link,
                                                    const link::Pending& pending) {
  link.push(pending);
  count_pending(link, pending.arrival);
}

[[gnu::always_inline]] inline void Requests::count_pending(link::Link& link,
                                                           base::Instant arrival) {
  link::Backend& backend = backends_.of(link);
  ++backend.counters.in_flight;
  // A redirected blocking command may have no deadline.
  if (link.pendings().size() == 1 && arrival != base::kNever) {
    turn_.wake_at(arrival + backend.first_check());
  }
}

}  // namespace quorate::relay
