// Links: chooses the link for a request, and wakes the sessions that wait for a link.
//
//   main link     shared by the sessions of one user (user_links.h)
//   side link     lent to one session for large values, so that no other client waits behind them
//   pinned link   lent to one session for state on the server: a transaction, a blocking command
//
// Invariant: a request never overtakes an earlier request of its session to the same backend. A
// session that has to change links first waits for its replies. LentLinks (lent_links.h) takes lent
// links back.
//
// The sessions that wait for room on a shared link are resumed one at a time, in order of arrival.
// The resumed session may fill links up to twice their bound. Otherwise a command for several busy
// links would never find room on all of them.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "consensus/base/byte_chain.h"
#include "proxy/relay/backends/backends.h"
#include "proxy/relay/backends/pick.h"
#include "proxy/relay/backends/requests.h"
#include "proxy/relay/backends/user_links.h"
#include "proxy/relay/clients/clients.h"
#include "proxy/relay/dialect.h"
#include "proxy/relay/memory.h"
#include "proxy/relay/shards/primaries.h"
#include "proxy/relay/turn.h"

namespace quorate::relay {

struct LinksDependencies {
  base::ChunkPool& chunks_;
  Dialects& dialects_;
  Receivers& receivers_;
  Turn& turn_;
  Backends& backends_;
  Clients& clients_;
  Memory& memory_;
  Requests& requests_;
  UserLinks& users_;
  Primaries& primaries_;
};

class Links : LinksDependencies {
 public:
  explicit Links(const LinksDependencies& dependencies) : LinksDependencies(dependencies) {}

  /// Chooses the link for the session's next request to `backend`.
  OrWait<Pick> pick(Session& session, link::Backend& backend, Use use, link::Link*& link);
  /// Like pick(), with the use_for() the request.
  OrWait<Pick> pick_for(Session& session, link::Backend& backend, std::string_view request,
                        link::Link*& link);
  /// Returns the kind of link for a request, by its size and by the size of its last reply.
  static Use use_for(Session& session, const link::Backend& backend, std::string_view request);
  /// Notes the size of the reply to the link's oldest request, for use_for().
  void note_reply_size(link::Link& link, size_t size);
  /// Chooses a main link for a step of session.blocked. After kWait, the caller tries again later.
  Pick pick_main(const Session& session, link::Backend& backend, link::Link*& link);
  /// Lends the session a pinned link (session.pin) until LentLinks::unpin(). `own` is the number of
  /// open slots that belong to the pinning command; all other slots must be answered first.
  OrWait<PinResult> pin(Session& session, link::Backend& backend, uint32_t own = 0);
  /// Lends the session a further pinned link, until that link is closed. After kWait, the caller
  /// may use wait_to_open().
  PinResult lend(const Session& session, link::Backend& backend, link::Flavor flavor,
                 link::Link*& link);
  /// Returns the session's main link for a request that is sent again, or nullptr if the link is in
  /// backoff or its user is not admitted. Opens a closed link.
  link::Link* open_main(const Session& session, link::Backend& backend, link::Flavor flavor);
  /// Returns the proxy's own main link for a question about the server, or nullptr if no link takes
  /// a request. A question with a client's bytes needs a SyncScope.
  link::Link* for_question(link::Backend& backend);
  /// Like the function above, but returns a RESP2 link of the session's user, if that is admitted.
  link::Link* for_question(const Session& session, link::Backend& backend);
  /// Returns true if the session must wait with Wait::kBackend, until its user is admitted to its
  /// main link of this flavor.
  bool waits_for_user(const Session& session, link::Backend& backend, link::Flavor flavor) {
    return backend.separates_users() && backend.available() &&
           users_.admit(session, main_link_of(session, backend, flavor)) == Pick::kWait;
  }
  /// Returns true if a side link is open and free. Otherwise opens a side link, if the limit
  /// allows.
  bool keep_side_ready(const Session& session, link::Backend& backend);
  /// Returns false if the read cannot be repeated. Otherwise sends the link's oldest request again
  /// on a side link, because its reply is too large for a shared link.
  bool retry_on_side(link::Link& link, const link::Pending& pending, Session& session);

  /// Returns true if the link's queue is full. The command must then return Wait::kBackend.
  bool waits_for(Session& session, link::Link& link);
  /// Returns Wait::kBackend. The session is resumed when fewer pinned links are connecting.
  static Wait wait_to_open(const Session& session, link::Backend& backend);
  /// Resumes the sessions that wait for room on a lent link of the backend.
  void wake_queue_waiters(link::Backend& backend);
  /// Lists the link for take_waiter(), because its queue may have shrunk.
  void offer_room(link::Link& link) {
    if (link.waiters.empty()) [[likely]]
      return;
    offering_.push_back(&link);
    turn_.set_ready_work(true);
  }
  /// Returns the next session for which a listed link has room, or nullptr. The caller must run
  /// that session at once.
  Session* take_waiter() {
    resumed_waiter_ = {};
    return offering_.empty() ? nullptr : find_waiter();
  }
  /// Resumes all sessions that wait for the link, which has been closed.
  void dismiss_waiters(link::Link& link);
  /// Resumes as many sessions as may open a pinned link now.
  void wake_pin_waiters(link::Backend& backend);
  /// Gives free side links to the reads and sessions that wait for them.
  void serve_side_waiters(link::Backend& backend);

  /// Returns the error text for a backend whose pinned links are all lent.
  static std::string all_lent(const link::Backend& backend);
  /// Returns all_lent() as a Redis error, without the leading "-".
  static std::string all_lent_error(const link::Backend& backend);

 private:
  /// Like Backend::take(), but closes the connection of another user.
  link::Link* take(const Session& session, link::Backend& backend, link::LinkKind kind,
                   link::Flavor flavor);
  Session* find_waiter();
  /// Returns kLink if the backend's request_fault() lets the command pass. After kWait the session
  /// must wait with Wait::kPrimary.
  Pick pass_request_fault(const Session& session, link::Backend& backend);
  OrWait<Pick> pick_slow_path(Session& session, link::Backend& backend, Use use, link::Link*& link);
  /// Returns false if the command must be refused. Otherwise queues the session for a side link.
  bool queue_for_side(Session& session, link::Backend& backend);

  std::vector<link::Link*> offering_;
  base::SlabId resumed_waiter_{};
  std::string scratch_;
};

[[gnu::always_inline]] inline OrWait<Pick> Links::pick(Session& session, link::Backend& backend,
                                                       Use use, link::Link*& link) {
  if ((use == Use::kAny || use == Use::kShared) && !session.needs_slow_path()) [[likely]] {
    link::Link* plain = backend.plain_link(session.flavor, session.id.place);
    if (plain != nullptr && plain->takes_commands()) [[likely]] {
      link = plain;
      return Pick::kLink;
    }
  }
  return pick_slow_path(session, backend, use, link);
}

[[gnu::always_inline]] inline OrWait<Pick> Links::pick_for(Session& session, link::Backend& backend,
                                                           std::string_view request,
                                                           link::Link*& link) {
  if (request.size() <= limits::kReadBytes && !session.needs_slow_path()) [[likely]] {
    link::Link* plain = backend.plain_link(session.flavor, session.id.place, request);
    if (plain != nullptr && plain->takes_commands()) [[likely]] {
      link = plain;
      return Pick::kLink;
    }
  }
  return pick_slow_path(session, backend, use_for(session, backend, request), link);
}

}  // namespace quorate::relay
