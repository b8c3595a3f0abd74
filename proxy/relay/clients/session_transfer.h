// SessionTransfer: brings one worker's clients to a point at which another process can serve them.
//
// A client is *movable* if a MovedClient says all about it. From the construction on, no command of
// such a client is dispatched. The client leaves when its earlier commands are answered and the
// replies are written. So each command runs in exactly one process, and in its order. A blocked
// command is taken back, and goes along. A WATCH that does not end soon counts as lost.
//
// For a moment, a subscriber is subscribed in both processes. So it may get a message twice:
//
//   old process                                      new process
//   sends messages ─────────── announcement ───────► subscribes, and drops the messages
//   sends those published so far ◄──── answer ────── keeps the messages from now on
//   sends no more ───────────── the client ────────► sends the kept messages
//
// The same holds for a monitor and its lines.
//
// Other clients go on as before: they are inside MULTI, or in the middle of a command. They leave
// as soon as they are movable. Only the server may have the commands of a MULTI. So one that is
// still open shortly before drain_timeout is discarded, and its client moves.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "consensus/base/slab.h"
#include "consensus/base/time.h"
#include "proxy/relay/core.h"
#include "proxy/session/moved_client.h"

namespace quorate::relay {

class SessionTransfer final : private Pauses::Gate {
 public:
  struct Options {
    /// If false, the other process takes no client that listens, or has a transaction.
    bool takes_state = false;
    base::Duration drain_timeout{};
  };

  SessionTransfer(Core& core, const Options& options) : core_(core), options_(options) {
    core_.pauses.set_gate(this);
  }
  ~SessionTransfer() override { core_.pauses.set_gate(nullptr); }
  SessionTransfer(const SessionTransfer&) = delete;
  SessionTransfer& operator=(const SessionTransfer&) = delete;

  /// Returns at most `max` sessions that can take their next step now; those with a waiting command
  /// come first. The caller asks after each turn, within Relay::handle().
  std::vector<Session*> ready(size_t max);
  /// Returns the next step of a session from ready().
  session::MovedClient::Step step_of(const Session& session) const;
  /// Returns the state of a session from ready(). Unless that is an announcement, the session
  /// executes nothing more, and the caller closes its socket.
  session::MovedClient export_session(Session& session);
  /// Takes the answer to an announcement. Does nothing for a client of another worker.
  void on_answer(uint64_t client_id, bool is_subscribed);
  /// Returns the ids of the announced clients that will not come.
  std::vector<uint64_t> take_withdrawn() { return std::exchange(withdrawn_, {}); }

 private:
  struct Announced {
    enum class Stage : uint8_t {
      kAsked,     ///< the other process subscribes
      kFlushing,  ///< the messages that were published until then arrive
      kMuted,     ///< the client reads them
      kRefused,   ///< the client goes on here until `retry_at`
    };

    base::SlabId session;
    Stage stage = Stage::kAsked;
    base::Instant retry_at{};
  };

  bool holds(Session& session) override;
  /// Returns true if a MovedClient says all about the session, apart from a blocked command.
  bool has_movable_state(const Session& session) const;
  bool is_movable(const Session& session) const;
  bool is_ready(const Session& session) const;
  void find_idle();
  /// Returns false if the entry has ended. Takes the client's next steps, except for the last one.
  bool advance(uint64_t client_id, Announced& announced);
  void keep(Session& session, Announced& announced);

  Core& core_;
  const Options options_;
  std::map<uint64_t, base::SlabId> held_;    // by client id
  std::map<uint64_t, Announced> announced_;  // by client id
  std::vector<uint64_t> withdrawn_;
  std::vector<base::SlabId> idle_;
  base::Instant next_search_{};
  base::Instant began_ = base::kNever;  // the first call of ready()
};

/// Returns false if the client must be closed, as a reload would close it, or because the pool no
/// longer has its protocol or database. Gives a new or expected session the state of `client`,
/// except `unread`.
bool import_session(Core& core, Session& session, const session::MovedClient& client);

/// Returns true if the session has run all commands that it has got.
bool has_run_all(const Session& session);
session::MovedClient::TopicCounts topic_counts_of(const Session& session);

}  // namespace quorate::relay
