// ByzantineGate: the first filter of a listener whose commands may reach a byzantine pool. It
// refuses what such a pool does not serve (served_commands.h), and answers COMMAND. So no other
// part passes a client's command to one of the pool's servers.
//
// A command without keys belongs to the listener's pool, and so do MULTI and WATCH. The gate runs
// before the codec, so its limits are about the client's value.
//
// A client may send the commands of a transaction without waiting for the reply to MULTI. They
// must not run one by one. So the refusal of MULTI is delayed a little. If the client has sent more
// by then, its commands are refused up to EXEC or DISCARD.
#pragma once

#include <deque>

#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/filters/filter.h"

namespace quorate::redis {

class ByzantineGate final : public Filter, public Receiver {
 public:
  ByzantineGate(Core& relay, OwnReplies& replies)
      : Receiver(relay.receivers), relay_(relay), replies_(replies) {}

  bool is_needed(const PoolPlan& pool) const override;
  DispatchResult run(const Command& command, const Next& next) override;
  void on_time() override;

 private:
  struct RefusedMulti {
    base::Instant due;
    base::SlabId session;
    uint32_t slot;
    bool is_silent;
  };

  /// Returns nothing unless a key of the command is in a byzantine pool that refuses the command.
  Stop check_keys(const Command& command);
  DispatchResult refuse(const Command& command, std::string_view error);
  DispatchResult refuse_multi(Session& session);

  Core& relay_;
  OwnReplies& replies_;
  std::deque<RefusedMulti> refused_;  // each has a reply slot, so max_pipeline bounds them
};

}  // namespace quorate::redis
