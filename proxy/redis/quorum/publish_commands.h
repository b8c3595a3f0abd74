// PublishCommands: a client's PUBLISH and SPUBLISH in a quorum pool. The message goes to all
// servers (message_writer.h), and the reply leaves when a majority has answered. So no client waits
// for a server that is lost. PubSub calls it.
#pragma once

#include <cstdint>
#include <string>

#include "consensus/base/slab.h"
#include "proxy/redis/common/command.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/quorum/message_writer.h"

namespace quorate::redis {

class PublishCommands final : public Receiver {
 public:
  PublishCommands(Core& relay, OwnReplies& replies)
      : Receiver(relay.receivers), relay_(relay), replies_(replies) {}

  /// REQUIRES: copies_messages() is true for the session's pool.
  DispatchResult publish(const Command& command);

  void on_reply(link::Link& link, link::Pending& pending, const link::ReplyPiece& piece) override;
  void on_no_reply(link::Backend& backend, const link::Pending& pending, RequestEnd end) override;

 private:
  /// A command without a reply. The room of the links bounds their number.
  struct Call {
    explicit Call(base::SlabId own) : id(own) {}

    base::SlabId id;
    base::SlabId session;
    uint32_t slot = 0;
    bool is_silent = false;
    bool may_be_published = false;
    cluster::BackendId failed{};  // the server that an error names
    size_t in_flight = 0;
    size_t missing = 0;      // the answers that a majority still needs
    uint64_t receivers = 0;  // the highest count of a server
    uint64_t unseen = 0;     // the subscribers that no server counts
  };

  /// Waits for room, or refuses the command. REQUIRES: no majority takes a message now.
  DispatchResult wait_or_refuse(Session& session, const PoolPlan& pool);
  /// Answers the client if a copy's end has decided the call. `refusal` is that server's error.
  void on_copy_ended(Call& call, std::string_view refusal);

  Core& relay_;
  OwnReplies& replies_;
  MessageWriter writer_{relay_};
  base::Slab<Call> calls_;
  std::string text_;  // scratch buffer
};

}  // namespace quorate::redis
