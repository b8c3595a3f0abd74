// Interrupter: takes a blocked command back from its server, for the pause of a migration. Only the
// server knows whether a pop has got an element, so it is asked with CLIENT UNBLOCK on a main link.
// A command that has got something is answered. Any other is dispatched again, with the rest of its
// timeout.
//
// XREAD with "$" would miss the entries that are added before it blocks again. So the last ID of
// each such stream is read first, and replaces "$". If the command is still blocked after that, it
// has missed no entry up to this ID.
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

  /// See Dialect::interrupt(). REQUIRES: the pinned link is retiring.
  void interrupt(Session& session);
  /// Returns true if the error is the result of interrupt(), and the link's request is finished.
  bool on_error(link::Link& link, const link::ReplyPiece& error);

  void on_reply(link::Link& link, link::Pending& question, const link::ReplyPiece& piece) override;
  void on_link_closing(const link::Link& link, relay::LinkLoss loss) override;

 private:
  struct Interruption {
    link::Link* pin = nullptr;
    std::vector<std::string> words;  ///< the blocked command
    size_t open_questions = 0;       ///< for last IDs
  };

  /// Sends a question about `pin`. `word` is the place of the "$" that it is for, or 0.
  bool ask(const link::Link& pin, const std::vector<std::string_view>& words, size_t word);
  void ask_to_unblock(const Interruption& interruption);

  Core& relay_;
  std::map<uint32_t, Interruption> by_link_;  // by the lower half of Link::opening()
};

}  // namespace quorate::redis
