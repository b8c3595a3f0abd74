// Dialect: the meaning of commands in one protocol. The relay moves bytes and keeps their order. A
// dialect frames a client's bytes, chooses backends, and writes its protocol's errors. The dialects
// are in proxy/redis and proxy/memcached, and the relay knows them only by this interface.
//
// A command that must wait is not consumed. The same bytes are framed and dispatched again when the
// wait is over, so a dialect keeps no half-made decision.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "backends/link/backend.h"
#include "backends/link/greeting.h"
#include "proxy/relay/backends/pick.h"
#include "proxy/relay/clients/join.h"
#include "proxy/relay/dispatch_result.h"
#include "proxy/relay/shared/sample.h"
#include "proxy/relay/shared/serving_plan.h"
#include "proxy/relay/shared/slow_log.h"
#include "proxy/session/session.h"

namespace quorate::relay {

// The values of Pending::shape that the relay knows. A dialect's own values begin at kOwnShapes.
inline constexpr uint8_t kAsIs = 0;
inline constexpr uint8_t kSilent = 1;     ///< the client wants no reply
inline constexpr uint8_t kRepeat = 2;     ///< Dialect::repeat() sees the reply first
inline constexpr uint8_t kLeasedGet = 3;  ///< like kRepeat, for a GET of a key with leases
inline constexpr uint8_t kPop = 4;        ///< like kRepeat, for one try of session.blocked
inline constexpr uint8_t kOwnShapes = 5;

constexpr bool may_repeat(uint8_t shape) { return shape >= kRepeat && shape <= kPop; }
/// Returns true if the client has sent a blocking command.
constexpr bool blocks(const link::Pending& pending) {
  return pending.is_blocking || pending.shape == kPop;
}

/// Whether a request may go to a server now.
struct SendDecision {
  std::string refusal{};   ///< the client's error, without the leading "-"; or empty
  base::Duration pause{};  ///< the time until the request should be tried again; or zero

  bool passes() const { return refusal.empty() && pause == base::Duration::zero(); }
};

/// What becomes of a held request in a pool whose keys have migrated. One field is set.
struct NewRoute {
  struct Part {
    link::Pending pending;
    std::string request;
  };

  link::Backend* backend = nullptr;  ///< takes the request as it is
  std::string reply{};               ///< an error, because no backend can take the request
  std::vector<Part> parts{};         ///< the fragments, or the changed request, that replace it
  std::string command{};             ///< a blocking command, which its session dispatches again
};

class Dialect {
 public:
  using Session = session::Session;

  virtual ~Dialect() = default;

  // --- sessions ---

  /// Prepares a new session, and logs it in as the default user if that user needs no password.
  virtual void begin(Session& session) = 0;
  /// Returns false if the session must be closed: its user was deleted or disabled, or lost a
  /// channel that the session is subscribed to. Applies a changed user list.
  virtual bool renew_user(Session& session) = 0;
  /// Drops the dialect's state for a session that is being freed.
  virtual void forget(Session&) {}

  // --- commands ---

  /// Frames and dispatches one command.
  virtual Consumed step(Session& session, const char* begin, const char* end) = 0;
  /// Describes the command that step() has just consumed. `choice` selects one of several keys.
  virtual CommandFacts describe(const Session& session, uint64_t choice) const = 0;
  /// Reads a command for the slow log. `start` may end before or behind the end of the command.
  virtual CommandText text_of(std::string_view start) const = 0;
  /// Returns the likely class of the command in `slot`, which has not been described.
  virtual link::CommandClass guess_class(const Session& session, uint32_t slot) const {
    const bool has_written = session.has_written && session.last_write_slot == slot;
    return has_written ? link::CommandClass::kWrite : link::CommandClass::kRead;
  }
  /// Continues a command that has several steps (Session::has_steps()), after Clients::schedule().
  virtual void next_step(Session&) {}

  /// The result of scanning further bytes of a large command.
  struct LargePart {
    size_t consumed = 0;       ///< bytes that belong to the command
    size_t passed_on = 0;      ///< the first so many consumed bytes are forwarded or collected
    std::string_view tail{};   ///< with `done`: extra bytes to forward behind the command
    bool done = false;         ///< the command ends here
    bool broken = false;       ///< the bytes break the protocol
    std::string_view error{};  ///< with `broken`: the client's reply, or empty
  };
  /// Scans further bytes of session.large.
  virtual LargePart feed_large(Session& session, const char* begin, const char* end) = 0;
  /// Dispatches a large command that was collected whole. An incomplete command comes here only if
  /// it has LargeInput::may_stream and is no longer moderate. That command then starts to stream.
  virtual DispatchResult step_held(Session& session) = 0;
  /// A large command that was gathered for a main link has just been queued there.
  virtual void on_gathered(link::Link&, std::string_view /*request*/) {}

  // --- limits ---

  /// Sends the error for a collected command that exceeds max_split or max_memory.
  virtual void refuse_held(Session& session, link::ClientLimit limit) = 0;
  /// Drops the commands of the session's open transaction, so that it will fail. `limit` is
  /// max_memory or unfinished_timeout.
  virtual void abort_transaction(Session&, link::ClientLimit /*limit*/) {}
  /// Returns the error for a client that is closed because of max_memory or unfinished_timeout. The
  /// result is empty if the protocol has no error that answers no request.
  virtual std::string_view closing_error(link::ClientLimit /*limit*/) const { return {}; }

  // --- replies ---

  /// Returns false if the client must not see the reply. May change the first piece of a reply
  /// whose request has a shape of the dialect.
  virtual bool shape(const link::Pending&, char* /*bytes*/, size_t /*size*/) { return true; }
  /// Returns true if the dialect has replaced the reply to a request that may_repeat(), for
  /// example by sending the request again.
  virtual bool repeat(Session&, link::Link&, const link::Pending&, std::string_view /*reply*/) {
    return false;
  }
  /// Returns the first piece of the reply to a kPop request, in the form of the blocking command.
  /// The view is valid until the next call.
  virtual std::string_view reply_of_pop(const Session&, std::string_view piece) { return piece; }
  /// Appends the client's error for a request that ended without a reply.
  virtual void append_end(std::string& out, const link::Backend& backend,
                          const link::Pending& pending, RequestEnd end) = 0;
  /// Renders the reply of a split command from its fragments.
  virtual void render_join(const Session& session, const Join& join, base::ByteChain& out) = 0;

  // --- links ---

  /// Returns the handshake for a new connection.
  virtual link::Greeting greeting(const link::Link& link, const link::Credentials& credentials) = 0;
  /// Returns the meaning of one reply to the handshake.
  virtual link::GreetingVerdict judge_greeting(const link::Link& link, std::string_view reply) = 0;
  /// Replaces Links::pick() for a session with CLIENT TRACKING, which has its own links.
  virtual OrWait<Pick> pick_tracked(Session&, link::Backend&, link::Link*&) {
    return Pick::kUnavailable;
  }
  /// The session's pinned link is lost, and the session's state on the server is lost too.
  virtual void on_pin_lost(Session&) {}

  /// Returns true if the request can stall or crash a server (shards/suspect_requests.h).
  virtual bool is_dangerous(const PoolPlan&, std::string_view /*request*/) { return false; }

  // --- blocked sessions (Wait::kBlocked) ---

  /// Handles a client that has ended its input. As on a server, its blocking command is answered if
  /// the command need not wait, and the session is closed otherwise.
  virtual void stop_waiting(Session&) {}
  /// Unblocks the only request of the session's pinned link at its server. Unless the command has
  /// got something, it is then routed again.
  virtual void interrupt(Session&) {}
  /// Ends the blocking command and closes its client, because the proxy is shutting down.
  virtual void unblock_for_shutdown(Session&) {}

  // --- upgrades (clients/session_transfer.h) ---

  /// Returns false if nothing can be done now. Ends the wait of a blocked session: unless its
  /// command has got something, that command is dispatched again.
  virtual bool take_back(Session&) { return false; }
  /// Returns true if the session's next command has been executed, and only fetches its reply.
  virtual bool keeps_reply(const Session&) { return false; }
  /// Returns the commands that give a new session the subscriptions and the MONITOR of this one.
  virtual std::string subscribe_commands(const Session&) { return {}; }
  /// Returns Wait::kNone if the subscriber has all messages that were published before the first
  /// call. Otherwise the caller asks again, but not while the session has Wait::kQuestion.
  virtual session::Wait await_messages(Session&) { return session::Wait::kNone; }

  // --- pools whose replies wait for replicas ---

  /// Returns true if the forwarded request has keys, and the plan holds the replies for none of
  /// them.
  virtual bool has_only_async_keys(const PoolPlan&, std::string_view /*request*/) { return false; }

  /// Returns true if a command of the forwarded request changes data that min_copies protects.
  virtual bool needs_copies(const PoolPlan&, std::string_view /*request*/) { return false; }

  // --- pools that follow their servers' redirections ---

  /// Returns true if the error was a redirection and the link's oldest request is finished.
  virtual bool redirect(link::Link&, const link::ReplyPiece& /*error*/) { return false; }
  /// Decides whether the held `request` may be sent again.
  virtual SendDecision admit_retry(const Session&, const PoolPlan&, std::string_view /*request*/) {
    return {};
  }
  /// Sends what a server must get before the held `request`, which follows on `link`. With
  /// `asking`, the server is importing the request's hash slot.
  virtual void prepare_retry(Session&, link::Link&, link::Pending&, std::string_view /*request*/,
                             bool /*asking*/) {}
  /// Returns the reply to a request that was not executed and has lost its pinned link, or an empty
  /// view if the client must get an error.
  virtual std::string_view substitute_reply(const Session&, const link::Pending&) const {
    return {};
  }
  /// A request of a session with CLIENT TRACKING is sent again, on a link that tracks no keys. Its
  /// reply will fill `slot`.
  virtual void on_untracked(Session&, uint32_t /*slot*/, std::string_view /*request*/) {}
  /// Routes a request that was held for `former` by the present ring. `is_outdated` means that a
  /// migration has paused the pool since the request was routed.
  virtual NewRoute route_again(Session&, const link::Pending&, std::string_view /*request*/,
                               link::Backend& former, bool /*is_outdated*/) {
    return {.backend = &former};
  }
  /// Returns the first key of a forwarded request, if the request has a key.
  virtual std::optional<std::string> first_key_of(std::string_view /*request*/) const {
    return std::nullopt;
  }
  /// Returns the time by which a blocking request is answered if it is sent now, or kNever.
  virtual base::Instant blocking_deadline(std::string_view /*request*/) const {
    return base::kNever;
  }
};

/// The dialect of each protocol.
class Dialects {
 public:
  Dialects() = default;
  Dialects(Dialect& resp, Dialect& memcached_text, Dialect& memcached_binary)
      : by_flavor_{&resp, &resp, &memcached_text, &memcached_binary} {}

  Dialect& of(link::Flavor flavor) const { return *by_flavor_[static_cast<size_t>(flavor)]; }
  Dialect& of(const session::Session& session) const { return of(session.flavor); }

 private:
  std::array<Dialect*, 4> by_flavor_{};  // in the order of link::Flavor
};

}  // namespace quorate::relay
