#include "proxy/relay/shards/ack_tracker.h"

#include <algorithm>
#include <utility>

#include "consensus/cluster/failover_mutation.h"

namespace quorate::relay {

bool AckTracker::adopt(const Config& config) {
  // The first view opens the shard with the primary that has served so far.
  const bool opens = view_ == 0 && config.since <= 1;
  const bool is_same_since =
      config.since == since_ || opens || mutated(Mutation::kIgnorePrimaryTerm);
  const bool is_new_primary_term = primary_ && (config.primary != *primary_ || !is_same_since);
  if (is_new_primary_term) give_up();

  std::vector<Heard> heard;
  for (const cluster::BackendId replica : config.awaited) {
    const auto known = std::ranges::find(heard_, replica, &Heard::replica);
    heard.push_back(known != heard_.end() ? *known : Heard{replica, 0});
  }
  heard_ = std::move(heard);
  is_stale_ = is_stale_ || config.view != view_;
  primary_ = config.primary;
  view_ = config.view;
  since_ = config.since;
  holds_writes_ = config.lacks_copies && !mutated(cluster::ShardMutation::kIgnoreMinCopies);
  return is_new_primary_term;
}

base::Instant AckTracker::due_at() const {
  if (wanted_ > sent_) return {};
  // A new round would only queue behind an unanswered round.
  if (wanted_ <= released() || is_unanswered()) return base::kNever;
  return is_stale_ ? base::Instant{} : sent_at_ + kRepeatAfter;
}

AckTracker::Round AckTracker::begin_round(base::Instant now) {
  sent_at_ = now;
  is_stale_ = false;
  return ++sent_;
}

void AckTracker::on_view(Round round, std::optional<uint32_t> view) {
  if (round <= given_up_ || round > sent_) return;
  answered_ = std::max(answered_, round);
  const bool is_known = view && view_ != 0 && *view <= view_;
  if (is_known || mutated(Mutation::kIgnoreView)) confirmed_ = std::max(confirmed_, round);
  for (Heard& heard : heard_) {
    if (heard.first_early == 0 || heard.first_early > confirmed_) continue;
    const bool are_all_met = heard.last_early <= confirmed_;
    heard.round = std::max(heard.round, are_all_met ? heard.last_early : heard.first_early);
    heard.first_early = are_all_met ? 0 : heard.last_early;
  }
}

void AckTracker::on_ack(cluster::BackendId replica, Round round) {
  const auto heard = std::ranges::find(heard_, replica, &Heard::replica);
  if (heard == heard_.end() || round > sent_) return;
  if (round <= confirmed_ || mutated(Mutation::kAckOfAnyRound)) {
    heard->round = std::max(heard->round, round);
    return;
  }
  if (heard->first_early == 0) heard->first_early = round;
  heard->last_early = std::max(heard->last_early, round);
}

void AckTracker::on_feed_lost(cluster::BackendId replica) {
  if (!mutated(Mutation::kSkipLostReplica)) return;
  std::erase_if(heard_, [replica](const Heard& heard) { return heard.replica == replica; });
}

void AckTracker::give_up() {
  given_up_ = answered_ = sent_;
  wanted_ = 0;
}

AckTracker::Round AckTracker::released() const {
  if (heard_.empty() || mutated(Mutation::kReplyBeforeAck)) return confirmed_;
  const Heard& deciding = mutated(Mutation::kOneAckIsEnough)
                              ? *std::ranges::max_element(heard_, {}, &Heard::round)
                              : *std::ranges::min_element(heard_, {}, &Heard::round);
  return std::min(confirmed_, deciding.round);
}

}  // namespace quorate::relay
