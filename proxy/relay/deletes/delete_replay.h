// DeleteReplay: one worker's side of the kept deletes (shared/kept_deletes.h), for one protocol.
// See docs/operating/delete-replay.md.
//
//   a client's delete ──► a hook on its reply slot ── it fails ──► KeptDeletes
//   any other command ──► admit(): waits while its key is kept ◄──────┤
//   the server        ◄── one batch at a time, from any worker ◄──────┘
//
// A delete is kept before its client gets the error. A subclass looks at the commands of its
// protocol, and writes the requests of a batch.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "proxy/relay/core.h"
#include "proxy/relay/shared/kept_deletes.h"

namespace quorate::relay {

class DeleteReplay : public Receiver, public session::ReplyHandler {
 public:
  /// Returns false if no pool of the protocol replays deletes.
  bool is_used() const { return is_used_; }

  void on_reply(link::Link& link, link::Pending& pending, const link::ReplyPiece& piece) final;
  void on_no_reply(link::Backend& backend, const link::Pending& pending, RequestEnd end) final;
  void on_backend_ready(link::Backend& backend, const link::Link&) final;
  void on_session_end(Session& session) final;
  void on_plan() final;
  void on_time() final { replay(); }
  bool after_event() final;

  std::string_view on_reply(Session&, std::string_view /*note*/, std::string_view reply) override {
    return reply;
  }
  void on_failure(std::string_view note, link::Failure failure) override;

 protected:
  using Key = KeptDeletes::Key;

  /// The batch that this worker replays at one server.
  struct Replay {
    KeptDeletes::Batch batch;
    uint32_t awaited = 0;  ///< requests
    bool has_failed = false;
    std::string error{};       ///< the server's refusal
    std::string reply{};       ///< the pieces so far
    uint8_t step = 0;          ///< for the subclass
    std::string cursor = "0";  ///< likewise
  };

  DeleteReplay(Core& relay, cluster::Protocol protocol)
      : Receiver(relay.receivers),
        relay_(relay),
        kept_(*relay.facts.kept_deletes),
        protocol_(protocol) {}

  /// Returns kLink unless `owner` may have an old value of the key. The command then waits, or must
  /// be refused as unavailable.
  OrWait<Pick> admit(link::Backend& owner, const Key& key);
  /// Notes a write that is no delete. It leaves different values at a stand-in and at the home.
  void note_write(const Key& key);

  /// A hook's note lists the keys of a delete.
  static void append_to_note(std::string& note, const Key& key);
  /// Removes and returns the first key. REQUIRES: the note is not empty.
  static Key take_from_note(std::string_view& note);
  /// Calls `send`, which dispatches the delete of the keys in `note`.
  template <class Send>
  DispatchResult send_delete(Session& session, std::string_view note, Send send) {
    const uint32_t slot = session.slots.next();
    session.own_hooks().add(slot, *this, note);
    const DispatchResult progress = send();
    on_dispatched(session, slot, note, progress);
    return progress;
  }
  /// Keeps the delete for the key's home, and with `at_owner` also for its stand-in.
  void keep(const Key& key, bool at_owner);

  /// Sends the first requests of the batch. The batch ends when no request is awaited.
  virtual void begin(link::Link& link, Replay& replay) = 0;
  /// Takes a whole reply, and may send further requests. `link` is nullptr if no link takes them.
  virtual void on_answer(link::Link* link, Replay& replay, std::string_view reply) = 0;
  void send(link::Link& link, Replay& replay, std::string_view request);
  static void fail(Replay& replay, std::string_view error);

  Core& relay_;
  KeptDeletes& kept_;

 private:
  /// The commands that wait for one server share a deadline.
  struct Waiting {
    base::Instant deadline{};
    base::Instant last_asked{};
  };

  void on_dispatched(Session& session, uint32_t slot, std::string_view note,
                     DispatchResult progress);
  void replay_soon();
  /// Begins a batch at each server that can take one.
  void replay();
  bool may_replay_at(const link::Backend& backend) const;
  void end_request(link::Backend& backend, Replay& replay);

  const cluster::Protocol protocol_;
  bool is_used_ = false;
  std::map<cluster::BackendId, Replay> replays_;
  std::map<cluster::BackendId, base::Instant> retry_at_;
  std::map<cluster::BackendId, Waiting> waiting_;
};

}  // namespace quorate::relay
