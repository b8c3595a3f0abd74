// Interrupter: takes a blocked command back from its server, for the pause of a migration or for an
// upgrade. Only the server knows whether a pop has got an element, so it is asked with CLIENT
// UNBLOCK on a main link. A command that has got something is answered. Any other is dispatched
// again, with the rest of its timeout.
//
// XREAD with "$" would miss the entries that are added before it blocks again. So the last ID of
// each such stream is read first, and replaces "$". If the command is still blocked after that, it
// has missed no entry up to this ID.
//
// A blocked link takes no other command. So this is also the way to test it, to change its login,
// or to follow a DNS name.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "proxy/redis/common/command.h"
#include "proxy/redis/common/relay_names.h"

namespace quorate::redis {

class Interrupter final : public Receiver {
 public:
  explicit Interrupter(Core& relay) : Receiver(relay.receivers), relay_(relay) {}

  /// See Dialect::interrupt(). Closes the link if the server does not allow that.
  /// REQUIRES: the pinned link is retiring.
  void interrupt(Session& session);
  /// Returns false unless the pinned link is ready, and its client waits only for a blocked
  /// command. Moves that command to another link; a WATCH counts as lost. If the server does not
  /// allow that, the link is ready again after some seconds. With `is_suspect`, the link counts as
  /// dead if the server has no such command. REQUIRES: the session has a pinned link.
  bool move(Session& session, bool is_suspect);
  /// See Dialect::take_back().
  bool take_back(Session& session);
  /// Returns true if the error is the result of interrupt(), and the link's request is finished.
  bool on_error(link::Link& link, const link::ReplyPiece& error);

  void on_reply(link::Link& link, link::Pending& question, const link::ReplyPiece& piece) override;
  void on_no_reply(link::Backend& backend, const link::Pending& question, RequestEnd end) override;
  void on_link_closing(const link::Link& link, relay::LinkLoss loss) override;
  void on_time() override;

 private:
  /// The server's last answer to CLIENT UNBLOCK. kStays follows the last attempt.
  enum class State : uint8_t { kUnknown, kWasBlocked, kNotBlocked, kStays };
  struct Interruption {
    link::Link* pin = nullptr;
    std::vector<std::string> words;  ///< the blocked command
    std::vector<size_t> ids{};       ///< XREAD: the places of the IDs in `words`
    size_t open_questions = 0;       ///< for last IDs
    bool is_move = false;
    bool is_suspect = false;
    State state{};
    uint32_t attempts = 0;
    base::Instant due = base::kNever;  ///< of the next step
  };

  /// Returns nullptr if the link does not have the bytes of its command.
  Interruption* add(link::Link& pin);
  void attempt(Interruption& interruption);
  /// Sends the first question that `link` needs.
  void begin_on(link::Link& link, Interruption& interruption);
  void end_attempts(Interruption& interruption);
  /// Calls go_on() after `delay`.
  void try_later(Interruption& interruption, base::Duration delay);
  void go_on(Interruption& interruption);
  /// Returns false if the command is left to others. Finishes the link's request.
  bool dispatch_again(Interruption& interruption);

  /// Sends a question about `pin`. `word` is the place of the "$" that it is for, or 0.
  void ask(link::Link& link, const link::Link& pin, std::string_view request, size_t word = 0);
  void ask_to_unblock(link::Link& link, const link::Link& pin);

  Core& relay_;
  std::map<uint32_t, Interruption> by_link_;  // by the lower half of Link::opening()
};

}  // namespace quorate::redis
