#include "proxy/quorum/transactions/lanes.h"

#include "consensus/base/assert.h"
#include "consensus/base/text.h"
#include "consensus/cluster/record_keys.h"
#include "proxy/quorum/mutation.h"
#include "proxy/quorum/ownership/slots.h"

namespace quorate::quorum {

std::optional<Lane> Lane::of_key(std::string_view key) {
  if (!cluster::is_record_key(key)) return std::nullopt;
  const auto number = base::parse_integer<uint16_t>(key.substr(cluster::kRecordPrefix.size()));
  if (!number || *number >= limits::kLanes) return std::nullopt;
  return Lane{{}, *number};
}

std::string Lane::key() const {
  return std::string(cluster::kRecordPrefix) + std::to_string(number);
}

bool Lanes::is_current(const Lane& lane) const {
  return slots_.is_owned(cluster::kHomeSlot) && slots_[cluster::kHomeSlot].term == lane.term;
}

std::optional<TransactionId> Lanes::take(size_t weight) {
  follow_term();
  if (weight_ != 0 && weight_ + weight > limits::kTransactionWeight) return std::nullopt;
  for (uint16_t number = 0; number < context_.options().lanes; ++number) {
    settle_if_unknown(number);
    if (states_[number].stage != State::Stage::kFree || due_[number]) continue;
    const TransactionId id{term_, ++attempts_ * limits::kLanes + number};
    ASSERT(id.counter <= base::kMaxCounter);
    set(Lane::of(id), {State::Stage::kHeld, id, weight});
    return id;
  }
  return std::nullopt;
}

void Lanes::hold(const Lane& lane, const TransactionId& holder) {
  set(lane, {State::Stage::kHeld, holder});
}

void Lanes::free(const Lane& lane) { set(lane, {State::Stage::kFree}); }

void Lanes::free_with_record(const Lane& lane) {
  if (lane.term != term_) return;
  free(lane);
  spent_[lane.number] = true;
  // A home that is about to end waits for no tick.
  due_[lane.number] = slots_[cluster::kHomeSlot].is_released || !context_.may_be_home();
}

std::optional<Lane> Lanes::take_for_release() {
  if (due_.none() || !is_current({term_})) return std::nullopt;
  size_t left = due_.count();  // the low lanes are used first, so the search ends early
  for (uint16_t number = 0; left != 0; ++number) {
    if (!due_[number]) continue;
    --left;
    if (states_[number].stage != State::Stage::kFree) continue;
    spent_[number] = due_[number] = false;
    hold({term_, number}, {});
    return Lane{term_, number};
  }
  return std::nullopt;
}

void Lanes::doubt(const Lane& lane) {
  if (lane.term != term_) return;
  spent_[lane.number] = due_[lane.number] = false;  // settling finds the record again
  set(lane, {.settles_from = context_.now() + limits::kRetryDelay});
}

bool Lanes::is_over(const TransactionId& id) {
  follow_term();
  if (id.term > term_ && !mutated(Mutation::kOutcomeByDeposedHome)) return false;
  const uint16_t number = Lane::of(id).number;
  const State& state = states_[number];
  settle_if_unknown(number);
  const bool is_known = state.stage == State::Stage::kFree || state.stage == State::Stage::kHeld;
  return (is_known || mutated(Mutation::kOutcomeBeforeSettling)) && state.holder != id;
}

void Lanes::follow_term() {
  ASSERT(slots_.is_owned(cluster::kHomeSlot));
  if (term_ == slots_[cluster::kHomeSlot].term) return;
  term_ = slots_[cluster::kHomeSlot].term;
  states_.assign(limits::kLanes, {});
  weight_ = attempts_ = 0;
  spent_ = due_ = {};
}

void Lanes::set(const Lane& lane, const State& state) {
  if (lane.term != term_) return;
  weight_ += state.weight - states_[lane.number].weight;
  states_[lane.number] = state;
}

void Lanes::settle_if_unknown(uint16_t number) {
  const State& state = states_[number];
  if (state.stage != State::Stage::kUnknown || state.settles_from > context_.now()) return;
  const Lane lane{term_, number};
  set(lane, {State::Stage::kSettling});
  steps_.start(redis::ReplicatedCommand::make_step({Step::Kind::kSettle, lane.id()}, {lane.key()}));
}

}  // namespace quorate::quorum
