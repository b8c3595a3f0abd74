// Receiver: takes the replies that do not go straight to a client, such as the fragments of a split
// command, the votes of replicas, and the messages of channels.
//
// A new user of backends is a new Receiver; the relay needs no change. The receiver sends with
// Requests::send(). Unless it is discarded, each request ends once: in on_reply() with its last
// piece, or in on_no_reply(). The relay retries or redirects only the requests of Joins. The other
// functions are events for receivers that keep state on a server.
#pragma once

#include <cstdint>
#include <vector>

#include "backends/link/backend.h"
#include "proxy/relay/clients/join.h"
#include "proxy/relay/turn.h"
#include "proxy/session/moved_client.h"

namespace quorate::relay {

class Receivers;

class Receiver {
 public:
  /// Registers the receiver, which must live as long as the relay gets events.
  explicit Receiver(Receivers& receivers);
  virtual ~Receiver() = default;
  Receiver(const Receiver&) = delete;
  Receiver& operator=(const Receiver&) = delete;

  /// Returns the number by which Pending::receiver names this receiver.
  uint8_t id() const { return id_; }
  /// Returns true if the reply to the request goes to this receiver.
  bool receives(const link::Pending& pending) const {
    return pending.kind == link::PendingKind::kReceiver && pending.receiver == id_;
  }

  /// Takes a piece of the reply to a request of this receiver. Setting the request's kind to
  /// kDiscard drops the remaining pieces.
  virtual void on_reply(link::Link&, link::Pending&, const link::ReplyPiece&) {}
  /// A request of this receiver was lost or has timed out.
  virtual void on_no_reply(link::Backend&, const link::Pending&, RequestEnd) {}
  /// Returns true if this receiver passes its replies on to clients. They then wait for replicas
  /// like other replies (replica_acks.h). Except for Joins, such a receiver must use lent links.
  virtual bool serves_clients() const { return false; }
  /// With Link::offers_replies: returns true if this receiver has taken the link's oldest request
  /// off the link, and answers it later with this piece.
  virtual bool takes_reply(link::Link&, const link::ReplyPiece&) { return false; }
  /// Returns true if this receiver takes the piece, which answers no request.
  virtual bool on_push(link::Link&, const link::ReplyPiece&) { return false; }

  /// A link to the backend has finished its handshake.
  virtual void on_backend_ready(link::Backend&, const link::Link&) {}
  /// The link is about to get its first write of the turn: see Requests::before_command().
  virtual void on_first_write(link::Link&) {}
  /// Precedes on_link_closing(). The receiver may take requests over, and set their kind to
  /// kDiscard.
  virtual void take_requests(link::Link&, LinkLoss) {}
  /// A link is about to be closed. Its requests end afterwards.
  virtual void on_link_closing(const link::Link&, LinkLoss) {}
  /// The reply to the link's oldest request says that SCRIPT KILL or FUNCTION KILL has ended it.
  virtual void on_script_killed(const link::Link&) {}
  /// With has_new_script: the reply to the link's oldest request is an error or has one, or is the
  /// nil of an EXEC.
  virtual void on_request_failed(const link::Link&) {}
  /// With has_new_script: the replies of one read have been handled.
  virtual void on_replies_read(link::Link&) {}
  /// A link that was lent to the session is closed.
  virtual void on_link_lost(Session&, const link::Link&) {}
  /// The backend's feed is closed. `misses` means that messages may have been lost.
  virtual void on_feed_lost(link::Backend&, bool /*misses*/) {}
  /// The backend's tracking link is closed, after it was ready.
  virtual void on_tracking_link_lost(link::Backend&) {}
  /// The backend's open links have a former login or former TLS settings. The shared and the free
  /// ones have been replaced. `were_plain` means that only new links have TLS.
  virtual void on_new_login(link::Backend&, bool /*were_plain*/) {}
  /// A connection of this process to the backend has died, so others may be dead too. `is_silent`
  /// means that it has got no reply, and was not closed.
  virtual void on_dead_connection(link::Backend&, bool /*is_silent*/) {}
  /// An upgrade has moved a client here from the old process.
  virtual void on_session_imported(Session&, const session::MovedClient&) {}
  /// An upgrade moves the client to the new process. on_session_end() follows.
  virtual void on_session_exported(Session&) {}
  /// The session is about to be freed.
  virtual void on_session_end(Session&) {}
  /// The pool has a new epoch, so its keys may have new owners. on_plan() follows.
  virtual void on_keys_moved(uint32_t /*pool*/) {}
  /// The shard of `former` has another primary (Primaries::primary_of()). All links to `former` are
  /// closed or retiring, except for its feed. on_plan() follows.
  virtual void on_primary_changed(link::Backend& /*former*/, bool /*is_planned*/) {}
  /// The relay has adopted a new plan.
  virtual void on_plan() {}
  /// Returns true if this receiver has work that a leaving pool must wait for. That work must end
  /// by itself once the pool has no clients. The next on_plan() may then lack the pool.
  virtual bool needs(uint32_t /*pool*/) { return false; }
  /// A rollout of the pool has gone on without this worker. The receiver must end the commands
  /// that it has for the pool. The pool's links are closed afterwards.
  virtual void on_rollout_missed(uint32_t /*pool*/) {}
  /// Returns true while a command runs that a fence of the present plan would refuse.
  virtual bool has_old_policies() { return false; }
  /// A timer event checks this backend. on_time() follows after the last backend.
  virtual void check_timeouts(link::Backend&) {}
  virtual void on_time() {}
  /// Returns the bytes that the receiver has freed: those that only make commands faster.
  virtual size_t drop_caches() { return 0; }
  /// The worker has a new allowance of memory (memory.h).
  virtual void on_memory_renewed() {}
  /// Returns true to be called after the next event too. See Receivers::call_after_event().
  virtual bool after_event() { return false; }

 private:
  const uint8_t id_;
};

/// All receivers of one worker. Events reach them in the order in which they were registered.
class Receivers {
 public:
  explicit Receivers(Turn& turn) : turn_(turn) {}

  /// Returns the new receiver's id. A worker has at most 256 receivers.
  uint8_t add(Receiver& receiver);
  Receiver& operator[](uint8_t id) const { return *all_[id]; }

  /// Calls the member function `event` of every receiver.
  template <class Event, class... Arguments>
  void notify(Event event, Arguments&&... arguments) const {
    for (Receiver* receiver : all_) (receiver->*event)(arguments...);
  }
  /// Returns false if no receiver takes the piece in on_push().
  bool offer_push(link::Link& link, const link::ReplyPiece& piece) const;
  /// Returns false if no receiver takes the piece in takes_reply().
  bool offer_reply(link::Link& link, const link::ReplyPiece& piece) const;
  bool any_needs(uint32_t pool) const;
  bool any_has_old_policies() const;
  size_t drop_caches() const;

  /// Requests a call of after_event(), when the current event and its sessions are done.
  void call_after_event(Receiver& receiver);
  /// Makes the calls that call_after_event() has requested.
  void finish_event();

 private:
  Turn& turn_;
  std::vector<Receiver*> all_;
  std::vector<Receiver*> after_event_;
};

}  // namespace quorate::relay
