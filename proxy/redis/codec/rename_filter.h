// RenameFilter: serves RENAME and RENAMENX between two encrypted keys. A stored value is bound to
// its key, so the filter does what a client would do: it watches both keys, reads the value, and
// writes it under the new name in a transaction. After a conflict it begins again.
//
// It is the first filter. Its commands pass all others, so they work in every mode. The client's
// command waits meanwhile, and each new dispatch of it sends the next command. A hook takes the
// replies. Only EXEC changes anything, so its outcome is that of the client's command.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <string_view>

#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/per_command.h"
#include "proxy/redis/filters/filter.h"

namespace quorate::redis {

class RenameFilter final : public Filter, Receiver, session::ReplyHandler {
 public:
  RenameFilter(Core& relay, OwnReplies& replies)
      : Receiver(relay.receivers), relay_(relay), replies_(replies) {}

  bool is_needed(const PoolPlan& pool) const override {
    return relay_.values.any_target(pool, &PoolPlan::has_codec);
  }
  DispatchResult run(const Command& command, const Next& next) override;

 private:
  /// Says what `Rename::reply` answers, once all requests are answered.
  enum class Step : uint8_t { kNone, kType, kTarget, kValue, kExpiry, kExec };
  struct Rename {
    Step step = Step::kNone;
    uint32_t attempts = 0;
    bool is_hash = false;
    std::deque<std::string> requests;  ///< those of the step that are not sent yet
    std::string reply;                 ///< to the last request
    std::string value;                 ///< the reply to GET or HGETALL
    std::string result;                ///< for the client; empty until it is known
  };

  bool takes(const Command& command) const;
  const PoolPlan& pool_of(const Command& command) const;
  /// Takes the reply of a step. Begins the next step, or returns to kNone, perhaps with a result.
  void advance(const Command& command, Rename& rename) const;
  void ask_for_expiry(const Command& command, Rename& rename) const;
  /// `expiry` is the reply to that question, or empty.
  void write(const Command& command, Rename& rename, std::string_view expiry) const;
  DispatchResult send(Session& session, std::string_view request, const Next& next);

  using Receiver::on_reply;
  std::string_view on_reply(Session& session, std::string_view note,
                            std::string_view reply) override;
  std::string_view on_too_large(Session& session, std::string_view note,
                                link::ClientLimit limit) override;
  void on_session_end(Session& session) override { renames_.erase(session); }

  Core& relay_;
  OwnReplies& replies_;
  PerCommand<Rename> renames_;
};

}  // namespace quorate::redis
