// DeleteFilter: the DeleteReplay (relay/deletes/delete_replay.h) of Redis pools, for the keys under
// lease_prefixes. It is the first filter, so it sees a command before any split and any cache.
//
// A replayed delete is a call of the lease script, so it revokes leases. A purge alternates between
// SCAN and such a call. It also finds the keys that have only a lease record.
#pragma once

#include <map>
#include <span>
#include <string>
#include <string_view>

#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/filters/filter.h"
#include "proxy/relay/deletes/delete_replay.h"

namespace quorate::redis {

class DeleteFilter final : public Filter, public relay::DeleteReplay {
 public:
  DeleteFilter(Core& relay, OwnReplies& replies)
      : DeleteReplay(relay, cluster::Protocol::kRedis), replies_(replies) {}

  bool is_needed(const PoolPlan& pool) const override {
    return relay_.values.any_target(pool, &PoolPlan::has_leases);
  }
  DispatchResult run(const Command& command, const Next& next) override;

  void on_link_closing(const link::Link& link, relay::LinkLoss loss) override;
  using DeleteReplay::on_reply;
  std::string_view on_reply(Session&, std::string_view note, std::string_view reply) override;
  std::string_view on_too_large(Session&, std::string_view note, link::ClientLimit limit) override;
  void on_failure(std::string_view note, link::Failure failure) override;

 private:
  enum Step : uint8_t { kSelect, kScan, kDelete };

  /// Calls `visit` with each Key of the command that has leases, while it returns true.
  template <class Visit>
  void for_each_key(const Command& command, Visit visit);
  DispatchResult run_delete(const Command& command, const Next& next);
  DispatchResult run_exec(const Command& command, const Next& next);
  /// Keeps the deletes whose servers have failed lately. This is for replies that do not tell.
  void keep_after_trouble(std::string_view note);

  void begin(link::Link& link, Replay& replay) override;
  void on_answer(link::Link* link, Replay& replay, std::string_view reply) override;
  void send_step(link::Link& link, Replay& replay, Step step,
                 std::span<const std::string_view> keys = {});

  OwnReplies& replies_;
  std::map<cluster::BackendId, base::Instant> link_lost_at_;  // the link of a transaction
};

}  // namespace quorate::redis
