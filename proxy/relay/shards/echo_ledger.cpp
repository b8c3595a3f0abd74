#include "proxy/relay/shards/echo_ledger.h"

#include <algorithm>
#include <utility>

namespace quorate::relay {

bool EchoLedger::adopt(const Terms& terms) {
  // The first view opens the shard with the primary that has served so far.
  const bool opens = view_ == 0 && terms.since <= 1;
  const bool is_same_since = terms.since == since_ || opens || mutated(Mutation::kIgnoreReign);
  const bool is_new_reign = primary_ && (terms.primary != *primary_ || !is_same_since);
  if (is_new_reign) give_up();

  std::vector<Heard> heard;
  for (const cluster::BackendId follower : terms.awaited) {
    const auto known = std::ranges::find(heard_, follower, &Heard::follower);
    heard.push_back(known != heard_.end() ? *known : Heard{follower, 0});
  }
  heard_ = std::move(heard);
  is_stale_ = is_stale_ || terms.view != view_;
  primary_ = terms.primary;
  view_ = terms.view;
  since_ = terms.since;
  return is_new_reign;
}

base::Instant EchoLedger::due_at() const {
  if (wanted_ > sent_) return {};
  // A new round would only queue behind an unanswered round.
  if (wanted_ <= released() || is_unanswered()) return base::kNever;
  return is_stale_ ? base::Instant{} : sent_at_ + kPatience;
}

EchoLedger::Round EchoLedger::begin_round(base::Instant now) {
  sent_at_ = now;
  is_stale_ = false;
  return ++sent_;
}

void EchoLedger::on_view(Round round, std::optional<uint32_t> view) {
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

void EchoLedger::on_echo(cluster::BackendId follower, Round round) {
  const auto heard = std::ranges::find(heard_, follower, &Heard::follower);
  if (heard == heard_.end() || round > sent_) return;
  if (round <= confirmed_ || mutated(Mutation::kEchoOfAnyRound)) {
    heard->round = std::max(heard->round, round);
    return;
  }
  if (heard->first_early == 0) heard->first_early = round;
  heard->last_early = std::max(heard->last_early, round);
}

void EchoLedger::on_feed_lost(cluster::BackendId follower) {
  if (!mutated(Mutation::kSkipLostFollower)) return;
  std::erase_if(heard_, [follower](const Heard& heard) { return heard.follower == follower; });
}

void EchoLedger::give_up() {
  given_up_ = answered_ = sent_;
  wanted_ = 0;
}

EchoLedger::Round EchoLedger::released() const {
  if (heard_.empty() || mutated(Mutation::kReplyBeforeEcho)) return confirmed_;
  const Heard& deciding = mutated(Mutation::kOneEchoIsEnough)
                              ? *std::ranges::max_element(heard_, {}, &Heard::round)
                              : *std::ranges::min_element(heard_, {}, &Heard::round);
  return std::min(confirmed_, deciding.round);
}

}  // namespace quorate::relay
