// BlockingRounds: the requests of a blocking command that takes several steps (session.blocked),
// such as a BLPOP on the keys of two backends. The command has one reply slot. Each step is a
// request on the session's pinned link, and the reply to one of the steps becomes the command's
// reply.
#pragma once

#include <functional>
#include <memory>
#include <string_view>
#include <utility>

#include "proxy/redis/blocking/blocking_timeouts.h"
#include "proxy/redis/blocking/pop_queues.h"
#include "proxy/redis/common/key_waiters.h"
#include "proxy/redis/common/relay_names.h"

namespace quorate::redis {

/// The meaning of the reply to one step.
struct RoundPart {
  bool is_reply = false;  ///< the step's reply is the command's reply
  size_t without = 0;     ///< so many bytes at its front are not sent to the client
};

class BlockingRounds final : public Receiver {
 public:
  /// Decides on the first piece of a step's reply.
  using Judge = std::function<RoundPart(Session&, const link::Pending&, const link::ReplyPiece&)>;

  BlockingRounds(Core& relay, KeyWaiters& waiters, PopQueues& queues, Judge judge)
      : Receiver(relay.receivers),
        relay_(relay),
        waiters_(waiters),
        queues_(queues),
        judge_(std::move(judge)) {}

  /// Makes `blocked` the session's command, and opens its slot. The session's next commands wait
  /// for end(). A `timeout` of zero means no limit.
  void begin(Session& session, std::unique_ptr<session::BlockedCommand> blocked,
             Milliseconds timeout, bool is_write);
  /// Sends one step on the session's pinned link.
  void send(Session& session, std::string_view bytes, relay::RequestTraits traits);
  /// Sends a step that may block on the server until `until`.
  void send_blocking(Session& session, std::string_view bytes, relay::RequestTraits traits,
                     base::Instant until);
  /// Ends session.blocked with `reply`.
  void end(Session& session, std::string_view reply);
  /// Returns false if the client is still there. Otherwise ends the command and closes the session.
  bool end_if_left(Session& session);
  /// Takes session.blocked from the session and from all queues, and leaves its slot as it is.
  std::unique_ptr<session::BlockedCommand> release(Session& session);
  /// Returns false if the session's blocking request has already been sent. Otherwise closes the
  /// pinned link: a plain blocking command ends with `reply`, and session.blocked gets its next
  /// step.
  bool end_unsent(Session& session, std::string_view reply);

  /// Closes the pinned link, and ends the blocking command on it with `reply`. REQUIRES: no other
  /// command of the session is in flight.
  void end_early(Session& session, std::string_view reply);

  /// Ends session.blocked, which is_cut_short(). In a shutdown, the client is closed in place of
  /// the error, because client libraries reconnect only then.
  void end_unblocked(Session& session);
  /// Returns true if the proxy has ended the session's input.
  static bool is_shut_down(const Session& session) {
    return session.input_ended && !session.has_left;
  }

  bool serves_clients() const override { return true; }
  void on_reply(link::Link& link, link::Pending& pending, const link::ReplyPiece& piece) override;
  void on_no_reply(link::Backend& backend, const link::Pending& pending,
                   RequestEnd outcome) override;

 private:
  void dispatch_again(Session& session);

  Core& relay_;
  KeyWaiters& waiters_;
  PopQueues& queues_;
  const Judge judge_;
};

}  // namespace quorate::redis
