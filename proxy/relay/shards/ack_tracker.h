// AckTracker: decides when the replies of one shard may leave one worker, under consistency "all".
//
//   commands | PUBLISH channel n | GET ~q:view  -->  primary
//                   +--- replication stream --->  replica  --> message n --> the worker's feed
//
// The PUBLISH and the GET are round n. A round covers each reply that the primary made before it
// executed the round. Such a reply may leave when three conditions hold:
//   (a) the primary had a view, and the view was not newer than the plan's. So the plan names every
//       replica that may be promoted next.
//   (b) each replica that the current plan awaits has acked n, or a later round that has met
//       (a). Another round may have been executed in a later term of that server, with other data.
//   (c) the primary and its primary term are still those under which the command was sent.
// The reply to a write needs a fourth:
//   (d) the current plan has min_copies copies in sync. By (b), all of them have the write.
// The tracker keeps no replies and does no I/O. The relay (replica_acks.h) and the simulator use
// it.
//
// Invariant: the numbers of rounds never go back, so a late answer or ack releases no newer reply.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "consensus/base/time.h"
#include "consensus/cluster/topology.h"
#include "proxy/relay/shards/mutation.h"

namespace quorate::relay {

class AckTracker {
 public:
  /// The number of a round. The first round is 1.
  using Round = uint64_t;

  /// A round that has released nothing after this time is followed by a new round.
  static constexpr base::Duration kRepeatAfter = std::chrono::milliseconds(20);

  /// The part of a worker's plan that the tracker needs.
  struct Config {
    cluster::BackendId primary{};
    uint32_t view = 0;  ///< 0 until the shard is open; nothing is released before
    uint32_t since = 0;
    std::span<const cluster::BackendId> awaited;
    bool lacks_copies = false;
  };

  /// Returns true if the reply to such a command needs a round.
  static bool must_wait(bool is_write, bool reads_early) {
    return is_write || !(reads_early || mutated(Mutation::kReadsDoNotWait));
  }

  /// Returns true if a new primary term has begun. The caller must then end, as lost, each reply
  /// that waits and each command that was sent. Applies the config of a new plan.
  [[nodiscard]] bool adopt(const Config& config);

  /// Returns the round that is sent next. It covers every reply that has arrived so far.
  Round next() const { return sent_ + 1; }
  /// Records that a reply waits for `round`. REQUIRES: round <= next().
  void await(Round round) {
    if (round > wanted_) wanted_ = round;
  }
  /// Returns the time from which the caller must send a new round, or kNever.
  base::Instant due_at() const;
  /// Returns true if the new round is needed only because the earlier rounds have failed.
  bool would_repeat() const { return wanted_ <= sent_; }
  /// Returns the number of the round that the caller sends now.
  Round begin_round(base::Instant now);
  /// Returns true if the primary has not answered the last round yet.
  bool is_unanswered() const { return answered_ < sent_; }

  /// Takes the primary's answer to a round. `view` is empty if the key was missing or unreadable.
  void on_view(Round round, std::optional<uint32_t> view);
  /// Takes a message from the feed at `replica`.
  void on_ack(cluster::BackendId replica, Round round);
  /// The feed at a replica is subscribed. It has missed the earlier rounds.
  void on_feed_ready() { is_stale_ = true; }
  /// The feed at `replica` is lost. Only a new plan ends the wait for a replica.
  void on_feed_lost(cluster::BackendId replica);
  /// The caller has ended all replies that waited, for example because the primary is lost.
  void give_up();

  /// Returns the last round whose replies may leave, or 0.
  Round released() const;
  /// Returns true while (d) fails, so that released() holds only for reads.
  bool holds_writes() const { return holds_writes_; }

 private:
  struct Heard {
    cluster::BackendId replica;
    Round round;  // the last ack of a round that has met (a)
    // The first and the last ack that have come before the primary's answer, or 0.
    Round first_early = 0;
    Round last_early = 0;
  };

  std::optional<cluster::BackendId> primary_;  // empty before the first plan
  uint32_t view_ = 0;
  uint32_t since_ = 0;
  std::vector<Heard> heard_;  // one entry for each awaited replica
  bool holds_writes_ = false;

  Round sent_ = 0;
  Round answered_ = 0;
  Round confirmed_ = 0;  // the last round that has met (a)
  Round wanted_ = 0;
  Round given_up_ = 0;  // answers up to this round are ignored
  base::Instant sent_at_{};
  bool is_stale_ = false;  // a new round may succeed where the last round has failed
};

}  // namespace quorate::relay
