// Clients: one worker's sessions. The class decides when a session continues after a wait, when its
// socket is read, and how it is closed.
//
// A session that waits for a backend is not read, because that wait ends by itself. A session that
// waits for its own client is read, because the client may be blocked in a write. A blocked or
// paused session is read too, so that the proxy notices when its client leaves.
//
// Closing only marks a session as dead. Disconnects (disconnects.h) frees it when its socket is
// gone.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "consensus/base/byte_chain.h"
#include "consensus/base/slab.h"
#include "proxy/relay/dialect.h"
#include "proxy/relay/meter.h"
#include "proxy/relay/pools.h"
#include "proxy/relay/tracer.h"
#include "proxy/relay/turn.h"

namespace quorate::relay {

struct ClientsDependencies {
  base::ChunkPool& chunks_;
  Dialects& dialects_;
  Turn& turn_;
  Pools& pools_;
  Meter& meter_;
  Tracer& tracer_;
};

class Clients : ClientsDependencies {
 public:
  explicit Clients(const ClientsDependencies& dependencies) : ClientsDependencies(dependencies) {}
  ~Clients();
  Clients(const Clients&) = delete;
  Clients& operator=(const Clients&) = delete;

  /// Creates the session of a new client. `client_id` is unique in the process.
  Session& open(cluster::PoolId pool, uint64_t client_id);
  /// Frees the session and its buffers. REQUIRES: no link is lent to it.
  void erase(Session& session);
  /// Returns nullptr if the session was freed.
  Session* find(base::SlabId id) { return sessions_.find(id); }
  /// Returns nullptr if the session was freed or is dead.
  Session* find_live(base::SlabId id) {
    Session* session = sessions_.find(id);
    return session != nullptr && !session->dead ? session : nullptr;
  }
  uint32_t count() const { return sessions_.size(); }
  template <class Visit>
  void for_each(Visit&& visit) {
    sessions_.for_each(visit);
  }

  /// Ends the session's wait. Its next command is dispatched after the current event.
  void resume(Session& session);
  /// Resumes the session if the replies that it waits for have arrived or were sent.
  void resume_if_possible(Session& session);
  /// Resumes the session if it waits for room on a backend (Wait::kBackend).
  void on_room(base::SlabId id);
  /// Resumes the session if it waits for the answer to a question (Wait::kQuestion).
  void on_answer(base::SlabId id);
  /// Schedules the next step of the session's current command. The session keeps its wait.
  void schedule(Session& session);
  /// Returns the next scheduled session, or nullptr.
  Session* take_scheduled();
  /// Makes the pool's sessions wait for their replies before they send again. The keys have new
  /// owners, so a new command could overtake an earlier command.
  void on_keys_moved(cluster::PoolId id);
  /// Applies new prefix rules to the pool's sessions.
  void on_prefixes_changed(const PoolPlan& pool);
  /// Returns the connections of the former drill, which must be closed.
  std::vector<Session*> on_drill_changed();
  /// Marks the session as blocked, or as no longer blocked, for CLIENT LIST and INFO.
  void count_blocked(Session& session, bool is_blocked);
  /// Returns a number that grows whenever count_blocked() changes a mark.
  uint64_t blocked_changes() const { return blocked_changes_; }

  /// Decides whether the session's socket is read.
  void decide_on_reading(Session& session);
  /// Returns true if a lent link stands still because of its client: the client does not read a
  /// large reply, or does not send the rest of an upload.
  bool stalls(const link::Link& link);
  /// Requests a timer event for the check of stalled clients.
  void check_stalls_soon();
  void drop_backlog(Session& session);
  /// Counts and logs that the client has reached a limit. `effect` must be a constant.
  void report_limit(const Session& session, link::ClientLimit limit, std::string_view effect);
  /// Closes idle clients, and decides again on the sockets that are not read.
  void on_time();

  /// Closes the client at once. Unsent replies are dropped.
  void kill(Session& session);
  /// Kills a client that uses too much memory, and counts it.
  void cut_off(Session& session);
  /// Closes a client that has received a part of a reply whose rest is lost.
  void break_off(Session& session);
  /// Closes the client after the bytes that are already in its output. Open slots are dropped.
  void end_unanswered(Session& session);
  /// Returns true if the pool has close_on_failure: the client is then closed instead of getting an
  /// error for a failed backend.
  bool hang_up(Session& session);

  /// Copies bytes that are borrowed for `session` to its output, so that more bytes can follow.
  [[gnu::always_inline]] void copy_borrowed(const Session& session) {
    if (turn_.borrowed().session == &session) [[unlikely]]
      keep_rest(turn_.take_borrowed(), 0);
  }
  /// Copies the borrowed bytes, if there are any, to the queue of their session or link.
  void copy_borrowed() {
    if (turn_.has_borrowed()) keep_rest(turn_.take_borrowed(), 0);
  }
  /// Queues the borrowed bytes behind the first `taken`, which the socket has taken. The io layer
  /// calls it before Relay::on_client_sent() or Relay::on_link_sent().
  void keep_rest(const BorrowedBytes& borrowed, size_t taken);
  /// Keeps what the slow log needs of the link's requests, which are about to leave it.
  void recover_traces(link::Link& link) {
    tracer_.recover_all(link, [this](base::SlabId id) { return find_live(id); });
  }

 private:
  void close_idle();
  void check_paused_readers();
  void release_buffers(Session& session);

  base::Slab<Session> sessions_;
  std::vector<base::SlabId> runnable_;
  base::Instant next_idle_sweep_ = base::kNever;
  base::Instant next_pause_check_ = base::kNever;
  uint64_t blocked_changes_ = 0;
};

}  // namespace quorate::relay
