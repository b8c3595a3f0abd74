// ShardAcks: carries out the decisions of one shard's AckTracker. It sends the rounds to the
// primary, keeps a feed subscribed at each awaited replica, and releases the waiting replies.
//
// All rounds go on one main link, the *ack link*, behind the turn's commands. A reply on the ack
// link belongs to the first round behind it. A reply on any other link belongs to the next round
// that is sent. The ack link moves to the link that has commands as soon as its last round is
// answered. With several users it is always the proxy's own link, which costs a round trip more.
//
// A round on a main link is answered behind all replies of its turn, and these may be gigabytes. So
// while many bytes wait, the ack link is the *bypass*: a link to the primary that has only rounds.
//
// On every link, the writes of a turn stand between two markers (marker_tracker.h). On the ack
// link, the round is the second one.
//
// Invariant: a round covers every reply of the earlier rounds. Replies that arrive on a former ack
// link are treated as those of any other link.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/relay/core.h"
#include "proxy/relay/shards/ack_tracker.h"
#include "proxy/relay/shards/sequence_tracker.h"
#include "proxy/relay/shards/settlement.h"
#include "proxy/relay/shards/waiting_replies.h"
#include "proxy/relay/shared/serving_plan.h"

namespace quorate::relay {

class ShardAcks {
 public:
  /// The answers to rounds go to `receiver`, with `serial` as their Pending::detail. No other
  /// ShardAcks of any process may use `channel`.
  ShardAcks(Core& core, const Receiver& receiver, uint32_t serial, std::string channel);

  ~ShardAcks() { set_unacked(false); }
  ShardAcks(const ShardAcks&) = delete;
  ShardAcks& operator=(const ShardAcks&) = delete;

  uint32_t serial() const { return serial_; }
  /// REQUIRES: adopt() was called.
  link::Backend& primary() const { return *primary_; }
  /// Returns the former primary whose commands are being settled, or nullptr.
  link::Backend* former_primary() const { return settlement_.former_primary(); }
  /// Returns true if the shard has left `none`, and no plan since then has named its primary's
  /// process. The worker has a view below the fence of that promotion, so it may still reply as
  /// under `none`. It must, because it opens no link for a round meanwhile.
  bool awaits_first_promotion() const { return awaits_first_promotion_; }
  const SequenceTracker& sequence() const { return sequence_; }

  /// Returns true if a new primary term has begun; the waiting replies are then in doubt. Closes
  /// the feeds that `plan` does not need. `max_bytes` bounds the waiting replies.
  bool adopt(const ShardPlan& plan, size_t max_bytes);
  /// Opens the feeds that are closed.
  void open_feeds();
  /// An observer's idle primary has got a request. end_turn() opens the feeds, so that they are
  /// subscribed before the next write: only a write with markers can be settled.
  void end_idle_time();
  /// Lets all replies leave and closes the feeds, because the replies need not wait any more.
  void close();

  /// Sends a marker on a link to the primary, unless no feed would receive it.
  void send_marker(link::Link& link);
  /// A main link to the primary has got commands whose replies will wait.
  void on_commands(link::Link& link);
  /// Takes the last piece of the reply to the link's oldest request.
  void hold(link::Link& link, Session& session, const link::ReplyPiece& piece);
  /// Takes replies of former_primary().
  void take_late(WaitingReplies& replies) { replies.move_to(settlement_.requests()); }
  /// Takes the answer to a request of a round. `reply` is empty if there is no usable answer.
  void on_answer(const link::Link* link, const link::Pending& pending, std::string_view reply);
  /// Takes a reply or a message from a replica's feed.
  void on_feed_reply(link::Link& feed, std::string_view reply);
  /// Takes the commands of a closing link to the primary, or to former_primary().
  void take_requests(link::Link& link, LinkLoss loss);
  void on_link_closing(const link::Link& link, LinkLoss loss);

  /// Delivers the replies that may leave.
  void release() {
    if (unacked_ != nullptr && tracker_.released() > released_before_) [[unlikely]]
      set_unacked(false);
    release_waiting();
    if (!settlement_.is_idle()) [[unlikely]]
      settlement_.advance(released());
  }
  /// Sends a round if one is needed, and requests the next timer event.
  void end_turn();
  /// Returns true if end_turn() has work. Ends the replies that have waited too long.
  bool on_time();

  bool listed = false;  ///< on the list of shards that ReplicaAcks visits at the end of the turn

 private:
  using Round = AckTracker::Round;

  Round released() const { return sequence_.limit(tracker_.released()); }
  void release_waiting() {
    if (tracker_.holds_writes()) [[unlikely]]
      return waiting_.release_reads(released(), settlement_.requests());
    waiting_.release(released());
  }
  void give_up_rounds();
  void lose();
  /// Counts this shard in ProcessFacts::pool_unacked, or no longer.
  void set_unacked(bool is_unacked);
  /// A load balancer sends no commands to a proxy that lacks acks, so rounds must go on without
  /// them.
  bool needs_idle_round();
  void move_ack_link(link::Link& link);
  /// A primary has no feed, so its link for acks is free.
  link::Link& bypass() const { return primary_->ack_feed(); }
  /// Returns true if the rounds must use the bypass, which is then the ack link.
  bool takes_bypass();
  /// Returns false if no link to the primary can be opened.
  bool find_ack_link();
  void send_round();
  /// The view and the sequence number are in the server's database 0.
  void select_first_database(link::Link& link);
  /// `round` is 0 for a message that is only a marker.
  void publish(link::Link& link, Round round, bool is_marker);
  void send(link::Link& link, std::initializer_list<std::string_view> words, uint16_t opcode,
            Round round);
  /// Returns how long a reply waits beyond its deadline. The cluster replaces a silent primary only
  /// after busy_timeout.
  base::Duration grace() const;
  /// Sends PING on the feeds that have missed many rounds, and closes those that do not answer.
  void check_silent_feeds();

  Core& core_;
  const Receiver& receiver_;
  const uint32_t serial_;
  const std::string channel_;
  AckTracker tracker_;
  SequenceTracker sequence_;
  WaitingReplies waiting_;
  Settlement settlement_;
  link::Backend* primary_ = nullptr;
  std::vector<cluster::BackendId> awaited_;
  bool awaits_first_promotion_ = true;

  std::atomic<uint32_t>* unacked_ = nullptr;  // the counter, while it counts this shard
  Round released_before_ = 0;                 // the last released round when the count began
  base::Instant next_idle_round_{};
  bool was_idle_ = false;

  link::Link* ack_link_ = nullptr;
  Round ack_link_round_ = 0;  // the round that the next reply on the ack link belongs to
  bool ack_link_has_commands_ = false;
  link::Link* other_with_commands_ = nullptr;
  // These two carry out a SequenceTracker::Next.
  bool needs_round_ = false;
  bool deletes_sequence_ = false;
  bool is_primary_full_ = false;  // it has refused the last INCR with -OOM
  std::string scratch_;
  std::string message_;
};

}  // namespace quorate::relay
