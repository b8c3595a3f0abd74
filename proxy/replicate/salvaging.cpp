// Torn keys: a server that has evicted keys may hold a meta without its value, or a value without
// its meta. Such a copy can be neither read nor copied.
//
// A read that answers TORN only raises a suspicion, as it is not atomic. The key is then settled,
// and a member that answers TORN to that proposal is certainly torn. The key goes on with:
//
//   a whole copy of the newest version     if there is one
//   the newest of the other members        if the torn version is on a minority only
//   a tombstone                            otherwise, once every member has answered
//
// In the last two cases the newest value is lost. It is counted, and its key is named.
#include <algorithm>
#include <bit>

#include "proxy/replicate/state.h"

namespace quorate::replicate {

bool Coordinator::State::checks_values(const Operation& operation) {
  return operation.origin == Origin::kSweep && operation.set.needed_next != 0 &&
         !operation.damage.is_suspected;
}

void Coordinator::State::on_torn_read(Operation& operation, uint8_t place) {
  operation.damage.is_suspected = true;
  operation.value_from = static_cast<PlaceMask>(operation.value_from & ~(1u << place));
  ask_touch(operation, place);  // for its meta alone
}

void Coordinator::State::touch_torn(Operation& operation) {
  operation.key->is_known = false;
  operation.has_reply = operation.is_plan_made = false;
  operation.damage.is_suspected = true;
  touch(operation, -1);
}

bool Coordinator::State::pass_over_torn(Operation& operation) {
  const ReplicaSet& set = operation.set;
  const PlaceMask read = votes_of(operation, Vote::Kind::kRead);
  const auto is_torn = [&](uint8_t i) {
    return (read & operation.damage.torn & 1u << i) != 0 && !operation.votes[i].is_blank &&
           operation.votes[i].type != acceptor::Type::kNone;
  };
  base::Version newest_whole;
  for (uint8_t i = 0; i < set.count; ++i) {
    const Vote& vote = operation.votes[i];
    if (vote.kind != Vote::Kind::kRead || is_torn(i)) continue;
    newest_whole = std::max(newest_whole, vote.is_blank ? vote.gc_floor : vote.version);
  }
  PlaceMask ahead = 0;  // torn, and newer than every whole copy
  for (uint8_t i = 0; i < set.count; ++i) {
    if (is_torn(i) && operation.votes[i].version > newest_whole) {
      ahead = static_cast<PlaceMask>(ahead | 1u << i);
    }
  }
  const bool may_be_elsewhere =
      read != set.all() || std::ranges::any_of(table_->slot(operation.key->slot).members.all(),
                                               &cluster::Members::Place::may_return);
  const auto others = static_cast<PlaceMask>(read & ~ahead);
  if (!set.is_majority(others) && may_be_elsewhere) {
    wait_for_whole_copy(operation, ahead);
    return false;
  }
  operation.damage.is_loss = ahead != 0;
  if (!set.is_majority(others) && std::popcount(others) <= std::popcount(ahead)) {
    propose_deleted(operation, Purpose::kSettle);
    return false;
  }
  for (uint8_t i = 0; i < set.count; ++i) {
    if (!is_torn(i)) continue;
    Vote& vote = operation.votes[i];  // from here on, a member that never had the key
    vote.is_blank = true;
    vote.type = acceptor::Type::kNone;
    vote.version = vote.gc_floor = {};
  }
  return true;
}

void Coordinator::State::wait_for_whole_copy(Operation& operation, PlaceMask torn) {
  if (operation.origin == Origin::kSweep) {
    problems_.note_failure(operation.set.places[oldest_of(operation.set, torn)].serial,
                           operation.key->slot, sweep_.pass, operation.key->name,
                           "its value is missing, and a server that may have it is away");
    return finish(operation);
  }
  if (outstanding_of(operation) != 0) return;
  operation.is_retry_armed = false;  // it was set for the hedge
  retry_later(operation);
}

void Coordinator::State::end_damage(Operation& operation) {
  if (operation.damage.is_loss) {
    ++counters.lost_keys;
    problems_.note_loss(operation.key->name);
  }
  operation.damage = {};
}

}  // namespace quorate::replicate
