// ReplicaAcks: makes the replies of pools with consistency "all" wait until the replicas have the
// data.
//
//   LinkReader --> takes()? --> ShardAcks --> WaitingReplies --> Delivery, Output
//                                  |    ^
//                          rounds  v    |  views and acks --> AckTracker
//
// This class decides which replies wait, and passes each event to the ShardAcks of its shard.
// Every reply of a primary passes takes(), so no command family needs to know about the wait.
// Messages of channels and invalidations answer no request, and do not wait.
//
// Replies are released and rounds are sent at the end of a turn, so that one round serves all
// commands of that turn.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "proxy/relay/core.h"
#include "proxy/relay/receiver.h"
#include "proxy/relay/shards/shard_acks.h"
#include "proxy/relay/shared/worker_report.h"

namespace quorate::relay {

class ReplicaAcks final : public Receiver {
 public:
  /// `secret` must be random: it makes the channels unique, and clients cannot guess them.
  ReplicaAcks(Core& core, uint64_t secret)
      : Receiver(core.receivers), core_(core), secret_(secret) {}

  /// Returns false if the piece must be delivered now. The link may be closed afterwards.
  /// REQUIRES: link.redis.awaits_acks.
  bool takes(link::Link& link, const link::ReplyPiece& piece);

  /// Returns true if the replies of some shard wait.
  bool is_used() const { return !shards_.empty(); }
  /// Delivers the replies that may leave. The first step at the end of a turn.
  void release();
  /// Sends the rounds behind the turn's commands. The second step at the end of a turn.
  void send_rounds();
  /// Returns true if both steps must run again.
  bool has_work() const { return !listed_.empty(); }
  /// Returns an entry for each shard with a sequence number in which this worker has written.
  std::vector<WorkerReport::Writes> writes() const;

  void on_reply(link::Link& link, link::Pending& pending, const link::ReplyPiece& piece) override;
  void on_no_reply(link::Backend& backend, const link::Pending& pending, RequestEnd end) override;
  bool on_push(link::Link& link, const link::ReplyPiece& piece) override;
  void on_first_write(link::Link& link) override;
  void take_requests(link::Link& link, LinkLoss loss) override;
  void on_link_closing(const link::Link& link, LinkLoss loss) override;
  void on_plan() override;
  void on_time() override;

 private:
  /// The role of one backend.
  struct Server {
    ShardAcks* shard = nullptr;  ///< of a primary, an awaited replica, or a former_primary()
    bool is_primary = false;
    uint64_t demoted_at = 0;  ///< the connections up to this number belong to an ended primary term
  };

  /// Returns true if the reply to the request reaches a client, and would wait under "all".
  bool concerns(const link::Pending& pending, const PoolPlan& plan) const;
  /// Sends the marker behind the link's writes, unless the round has been that marker.
  void end_writes(link::Link& link);
  /// Returns the shard that is settling the commands of the link's server, or nullptr.
  ShardAcks* settler_of(const link::Link& link) const;
  /// Looks at the link's new requests. Returns true if the reply to one of them will wait.
  bool examine(link::Link& link);
  /// Returns true if no key of the link's request at `index` has consistency "all".
  bool has_only_async_keys(link::Link& link, uint32_t index, const PoolPlan& plan);
  /// Returns the shard that has sent the request of a round, or nullptr if that shard is gone.
  ShardAcks* sender_of(cluster::BackendId backend, const link::Pending& pending);
  void list(ShardAcks& shard);
  void adopt(ShardAcks& shard, const ShardPlan& plan, size_t max_bytes);
  /// Applies the plan to the shards that exist, and removes those whose replies need not wait.
  void update_shards(size_t max_bytes);

  Core& core_;
  const uint64_t secret_;
  uint32_t last_serial_ = 0;
  std::map<std::pair<cluster::PoolId, std::string>, ShardAcks> shards_;
  std::vector<Server> servers_;     // by BackendId
  std::vector<ShardAcks*> listed_;  // the shards that have had an event in this turn
  std::string scratch_;
};

}  // namespace quorate::relay
