// Invalidations: CLIENT TRACKING on a session's own backend connections. The backends remember the
// keys that a client has read, and send an invalidation when such a key changes.
//
// An invalidation must follow the reply that carried the old value (invalidation_queue.h). A
// backend keeps this order only within one connection. So a tracking session sends all commands on
// its own connections. If a reply waits for another backend's reply, the invalidations behind it
// wait, too.
//
//   RESP3   GET k ──► the session's connection ───► A   replies, and pushes between them
//   RESP2   GET k ──► a RESP2 connection ─────────► A   replies only
//                     a RESP3 connection ◄───────── A   invalidations (by REDIRECT); they wait for
//                                                       the RESP2 replies in flight
//
// All keys are invalidated when changes may have been missed: after a connection is lost, after
// keys move to other backends, and after an upgrade. With BCAST, a lost connection is reopened at
// once, and all keys are invalidated again when it is ready.
//
// In a quorum pool, only BCAST takes connections, and they carry no commands
// (replica_broadcasts.h). The reads are tracked by redis/quorum/replica_tracking.h.
//
// pinned_connections limits the connections.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "backends/link/backend.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/question_receiver.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/pushes/invalidation_queue.h"
#include "proxy/redis/pushes/replica_broadcasts.h"
#include "proxy/redis/pushes/tracked_keys.h"
#include "proxy/session/session.h"

namespace quorate::redis {

class Invalidations final : public QuestionReceiver {
 public:
  using Tracking = session::Tracking;

  Invalidations(Core& relay, OwnReplies& replies, InvalidationQueue& queue, TrackedKeys& tracked,
                ReplicaBroadcasts& broadcasts)
      : QuestionReceiver(relay),
        replies_(replies),
        queue_(queue),
        tracked_(tracked),
        broadcasts_(broadcasts) {}

  /// Runs CLIENT TRACKING ON. Replies once all available backends have confirmed. After an error,
  /// the previous options still apply. `prefixes` are added to the client's prefixes.
  DispatchResult turn_on(Session& session, session::TrackingOptions options,
                         const std::vector<std::string>& prefixes);
  /// Ends tracking after CLIENT TRACKING OFF or RESET, or when the session closes.
  void turn_off(Session& session);

  /// Sets `link` to the connection for a tracking session's next command to `backend`. If a backend
  /// has refused tracking, the result is kUnavailable and tracking->refusal has the error.
  OrWait<Pick> pick(Session& session, const link::Backend& backend, link::Link*& link);
  /// Sends the client's CLIENT CACHING, if any, on `link`. Call this before sending a command.
  void send_caching(Session& session, link::Link& link);
  /// Ends CLIENT CACHING after its command or transaction was sent or refused.
  void end_caching(Session& session);

  /// Invalidates the keys that `request` reads, directly after its reply in `slot`. The request was
  /// redirected to a shared link, where no server tracks the keys.
  void on_untracked(Session& session, uint32_t slot, std::string_view request);

  /// Takes the RESP3 pushes of lent links.
  bool on_push(link::Link& link, const link::ReplyPiece& piece) override;
  void on_link_lost(Session& session, const link::Link& link) override;
  void on_backend_ready(link::Backend&, const link::Link&) override { revive(); }
  void on_plan() override { revive(); }
  void on_time() override { revive(); }
  void on_session_end(Session& session) override { turn_off(session); }
  void on_keys_moved(uint32_t pool) override;
  void on_session_imported(Session& session, const session::MovedClient& client) override;

 private:
  using Source = Tracking::Source;
  using Connection = Tracking::Connection;
  /// The kind of a setup request, stored in Pending::detail.
  enum Question : uint32_t { kTrackResp2, kTrackResp3, kClientId, kHandshake };
  enum class Step : uint8_t { kReady, kAsked, kCrowded, kUnavailable, kRefused };

  void on_answer(Session* session, link::Link& link, const link::Pending& question,
                 std::string_view answer) override;
  void on_no_answer(Session& session, link::Backend& backend,
                    const link::Pending& question) override;
  /// `answer` is empty if the question was lost.
  void finish_question(Session& session, const link::Backend& backend,
                       const link::Pending& question, std::string_view answer);
  void on_invalidation(link::Link& link, const link::ReplyPiece& piece);
  /// Reconnects the lost links of BCAST sessions, where the backend is available.
  void revive();

  static Source& source_of(Session& session, const link::Backend& backend);
  Step prepare(Session& session, Source& source);
  Step open(Session& session, const Source& source, link::Flavor flavor, Connection& connection);
  void ask_to_track(Session& session, Source& source, Connection& connection);
  void on_tracked(Session& session, Source& source, Connection& connection);
  void undo(Session& session);
  /// Invalidates all keys. With BCAST, also opens the connections that the session lacks.
  void start_over(Session& session);
  void give_up(Session& session, const Connection& connection);
  void mark_untracked(const Session& session, Source& source);

  std::optional<uint32_t> slot_behind(const Source& source) const;

  OwnReplies& replies_;
  InvalidationQueue& queue_;
  TrackedKeys& tracked_;
  ReplicaBroadcasts& broadcasts_;
  // BCAST: the (session, backend) pairs that have no tracking connection now.
  std::vector<std::pair<base::SlabId, uint32_t>> untracked_;
  std::string bytes_;
  std::string refusal_;
};

}  // namespace quorate::redis
