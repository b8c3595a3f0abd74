// ReplicaTracking: learns when a key changes that a client of a quorum pool has cached, or waits
// for. The replicas report the changes themselves, so it does not matter which proxy writes.
//
//   direct read finds version v ──► the reply leaves; TrackedKeys has the key
//                               └─► GET of the key's meta, on the tracking link of each replica
//
// A replica reports the next change of a meta that was read on its tracking link. A replica whose
// meta is not newer than v is a *notifier*: it reports every later version that it accepts. A write
// is chosen when a majority has accepted it, and two majorities overlap. So with a majority of
// notifiers no write is missed, in whatever order the replicas get it. Without such a majority, the
// key is invalidated at once.
//
// A replica that is ahead of the others causes an early invalidation, and the client may read v
// again. That read is checked in the same way: the replica is no notifier now, and the other
// replicas report the write when they get it.
//
// An expiry changes no replica until the owner deletes the key, so a timer invalidates the key. All
// keys of the pool are invalidated when notifiers may be gone: a tracking link is lost or silent, a
// server is flushed, a slot gets other replicas, or this proxy cannot hear of such a change.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "consensus/base/slab.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/common/unchanged_keys.h"
#include "proxy/redis/pushes/invalidation_queue.h"
#include "proxy/redis/pushes/tracked_keys.h"
#include "proxy/redis/quorum/quorum_pools.h"

namespace quorate::redis {

class ReplicaTracking final : public Receiver {
 public:
  ReplicaTracking(Core& relay, QuorumPools& pools, InvalidationQueue& queue, TrackedKeys& keys,
                  UnchangedKeys& waited)
      : Receiver(relay.receivers),
        relay_(relay),
        pools_(pools),
        queue_(queue),
        keys_(keys),
        waited_(waited) {}

  /// Tracks the key whose state `found` is in the reply `slot` of the session.
  void track(Session& session, uint32_t slot, std::string_view key,
             const quorum::FoundState& found);
  /// Tracks a key that commands wait for, if UnchangedKeys wants that. `found` is the result of a
  /// read that has just ended; it is empty if the replicas did not agree.
  void track_waited(cluster::PoolId pool, std::string_view key,
                    const std::optional<quorum::FoundState>& found);

  void on_reply(link::Link& link, link::Pending& pending, const link::ReplyPiece& piece) override;
  void on_no_reply(link::Backend&, const link::Pending& pending, RequestEnd) override;
  bool on_push(link::Link& link, const link::ReplyPiece& piece) override;
  void on_tracking_link_lost(link::Backend& backend) override;
  void on_plan() override;
  void on_time() override;

 private:
  /// The search for the notifiers of one key.
  struct Check {
    explicit Check(base::SlabId own_id) : id(own_id) {}

    const base::SlabId id;
    cluster::PoolId pool{};
    std::string key;
    quorum::FoundState found;
    std::optional<base::Instant> read_at;  ///< set by track_waited()
    uint32_t missing = 0;                  ///< the notifiers that a majority still needs
    uint32_t open = 0;                     ///< the replicas that have not answered
  };

  /// Keeps the pool's tracking links open and tested.
  void activate(const QuorumPool& pool);
  void find_notifiers(const QuorumPool& pool, std::string_view key, const quorum::FoundState& found,
                      std::optional<base::Instant> read_at);
  void invalidate(cluster::PoolId pool, std::string_view key);
  /// Returns the backend's tracking link, or nullptr if that link takes no request now.
  link::Link* link_to(link::Backend& backend);
  void count_answer(Check& check, bool will_report);
  /// Ends the check if its outcome is certain.
  void judge(Check& check);
  void invalidate_all(cluster::PoolId pool);
  /// Returns false if no client of the pool tracks or waits, and closes its links. Otherwise tests
  /// them.
  bool keep_links(cluster::PoolId pool);
  void arm_timer();

  Core& relay_;
  QuorumPools& pools_;
  InvalidationQueue& queue_;
  TrackedKeys& keys_;
  UnchangedKeys& waited_;
  // The pools whose tracking links are in use, and the table that names their keys' notifiers.
  std::map<cluster::PoolId, std::shared_ptr<const cluster::ReplicaTable>> active_;
  // The Link::opening() on which each backend has last confirmed CLIENT TRACKING ON.
  std::map<cluster::BackendId, uint64_t> confirmed_;
  base::Slab<Check> checks_;  // bounded by the room of the links
  base::Instant next_test_{};
};

}  // namespace quorate::redis
