// Invalidations: CLIENT TRACKING. The backends remember what a client has read, and tell it when
// that has changed. The rule that all here serves:
//
//   an invalidation leaves for the client behind the reply that carried the old value
//
// else the client would keep that for ever. A backend sends both in this order, but only on one
// connection. So a session that tracks has connections of its own, and says everything there. If a
// reply has to wait for another backend's, what came behind it waits, too.
//
//   RESP3   GET k ──► the session's connection ───► A   replies, and pushes between them
//   RESP2   GET k ──► one in RESP2 ───────────────► A   replies only; by REDIRECT what has changed
//                     one in RESP3 ◄─────────────── A   comes here, and waits for replies that are
//                                                       on their way on the first
//
// A client that was named in REDIRECT may be any worker's (notice.h); it has to expect, as with a
// server, an invalidation before the reply that the other one gets.
//
// Where nobody could tell what has changed all keys are invalid: a connection is lost, keys have
// other owners. With BCAST lost connections are made again at once, and all keys are invalid then.
//
// Bounded by pinned_connections, and by what a subscriber may have unsent: more than that waits as
// "all keys". Called by RedisDialect and Relay only.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "backends/link/backend.h"
#include "proxy/relay/notice.h"
#include "proxy/session/session.h"

namespace quorate::relay {

class Relay;

class Invalidations {
 public:
  using Session = session::Session;
  using Tracking = session::Tracking;

  explicit Invalidations(Relay& relay) : relay_(relay) {}

  enum class Verdict : uint8_t {
    kReady,
    kWait,         ///< session.wait is set: dispatch the command again later
    kUnavailable,  ///< the backend is down
    kRefused,      ///< refusal() says why, an error without its "-"
  };
  /// CLIENT TRACKING ON: kReady once all backends that are there have confirmed it. `prefixes`:
  /// what the client adds to those it has. Refused, or unavailable: all is as it was before.
  Verdict turn_on(Session& session, session::TrackingOptions options,
                  const std::vector<std::string>& prefixes);
  const std::string& refusal() const { return refusal_; }
  /// CLIENT TRACKING OFF, RESET, or the session is gone.
  void turn_off(Session& session);

  // Of sessions that track.
  /// The connection that its next command to `backend` takes. kRefused: tracking->refusal says
  /// why.
  Verdict pick(Session& session, const link::Backend& backend, link::Link*& link);
  /// Before a command is sent there: CLIENT CACHING, if the client has said it.
  void say_caching(Session& session, link::Link& link);
  /// The command, or the transaction, that it was about has been sent, or refused.
  void end_caching(Session& session);

  /// A question of this class was answered; nothing: it will not be.
  void on_answer(Session& session, const link::Backend& backend, const link::Pending& question,
                 std::string_view answer);
  /// A reply to the command of that slot, or a part of it, came on `link`.
  static void on_reply(Session& session, const link::Link& link, uint32_t slot);
  /// A push, or a piece of one, on a connection that is lent.
  void on_push(const link::Link& link, const link::ReplyPiece& piece);
  void on_link_lost(Session& session, const link::Link& link);
  /// The pool's keys may have other owners now.
  void on_keys_moved(uint32_t pool);
  void on_notice(const Notice& notice);
  /// Makes the connections again that BCAST has lost, as far as that is possible now.
  void revive();
  /// What waited for replies that have left. True: something still waits; look again when anything
  /// has happened.
  bool deliver_due();

 private:
  using Source = Tracking::Source;
  using Connection = Tracking::Connection;
  /// What a backend is asked: Pending::detail.
  enum Question : uint32_t { kTrackResp2, kTrackResp3, kClientId };
  enum class Step : uint8_t { kReady, kAsked, kCrowded, kUnavailable, kRefused };

  static Source& source_of(Session& session, const link::Backend& backend);
  static std::optional<uint32_t> last_opened(const Session& session);
  Step prepare(Session& session, Source& source);
  Step open(Session& session, const Source& source, link::Flavor flavor, Connection& connection);
  void ask_to_track(Session& session, Source& source, Connection& connection);
  void on_tracked(Session& session, Source& source, Connection& connection);
  void undo(Session& session);
  void give_up(Session& session, const Connection& connection);
  void note_deaf(const Session& session, Source& source);

  std::optional<uint32_t> slot_behind(const Source& source) const;
  static bool may_leave(const Session& session, std::optional<uint32_t> behind);
  void invalidate(Session& session, std::optional<uint32_t> behind, std::string_view keys);
  void tell(Session& session, std::string_view keys);
  bool tell_target(const session::ClientPlace& target, std::string_view keys);
  void on_target_lost(Session& session);

  Relay& relay_;
  std::vector<base::SlabId> waiting_;  // sessions that are to be told something later
  // BCAST: sessions, and the backends that tell them nothing now.
  std::vector<std::pair<base::SlabId, uint32_t>> deaf_;
  std::string bytes_;
  std::string refusal_;
};

}  // namespace quorate::relay
