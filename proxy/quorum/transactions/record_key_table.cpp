#include "proxy/quorum/transactions/record_key_table.h"

#include "consensus/base/assert.h"
#include "consensus/base/text.h"
#include "consensus/cluster/record_keys.h"
#include "proxy/quorum/mutation.h"
#include "proxy/quorum/ownership/slot_ownership.h"

namespace quorate::quorum {

std::optional<RecordKey> RecordKey::of_key(std::string_view key) {
  if (!cluster::is_record_key(key)) return std::nullopt;
  const auto number = base::parse_integer<uint16_t>(key.substr(cluster::kRecordPrefix.size()));
  if (!number || *number >= limits::kRecordKeys) return std::nullopt;
  return RecordKey{{}, *number};
}

std::string RecordKey::key() const {
  return std::string(cluster::kRecordPrefix) + std::to_string(number);
}

bool RecordKeyTable::is_current(const RecordKey& record_key) const {
  return slots_.is_owned(cluster::kTransactionSlot) &&
         slots_[cluster::kTransactionSlot].term == record_key.term;
}

std::optional<TransactionId> RecordKeyTable::take(size_t weight) {
  follow_term();
  if (weight_ != 0 && weight_ + weight > limits::kTransactionWeight) return std::nullopt;
  for (uint16_t number = 0; number < context_.options().record_keys; ++number) {
    recover_if_unknown(number);
    if (states_[number].stage != State::Stage::kFree || due_[number]) continue;
    const TransactionId id{term_, ++attempts_ * limits::kRecordKeys + number};
    ASSERT(id.counter <= base::kMaxCounter);
    set(RecordKey::of(id), {State::Stage::kHeld, id, weight});
    return id;
  }
  return std::nullopt;
}

void RecordKeyTable::hold(const RecordKey& record_key, const TransactionId& holder) {
  set(record_key, {State::Stage::kHeld, holder});
}

void RecordKeyTable::free(const RecordKey& record_key) { set(record_key, {State::Stage::kFree}); }

void RecordKeyTable::free_with_record(const RecordKey& record_key) {
  if (record_key.term != term_) return;
  free(record_key);
  spent_[record_key.number] = true;
  spent_at_[record_key.number] = context_.now();
  due_[record_key.number] = is_ending();
}

void RecordKeyTable::on_tick() {
  const base::Instant latest = context_.now() - limits::kSpentRecordTime;
  for (uint16_t number = 0; number < limits::kRecordKeys; ++number) {
    due_[number] = spent_[number] && (spent_at_[number] <= latest || is_ending());
  }
}

std::optional<RecordKey> RecordKeyTable::take_for_release() {
  if (due_.none() || !is_current({term_})) return std::nullopt;
  size_t left = due_.count();  // the low numbers are used first, so the search ends early
  for (uint16_t number = 0; left != 0; ++number) {
    if (!due_[number]) continue;
    --left;
    if (states_[number].stage != State::Stage::kFree) continue;
    spent_[number] = due_[number] = false;
    hold({term_, number}, {});
    return RecordKey{term_, number};
  }
  return std::nullopt;
}

void RecordKeyTable::mark_unknown(const RecordKey& record_key) {
  if (record_key.term != term_) return;
  spent_[record_key.number] = due_[record_key.number] = false;  // recovery finds the record again
  set(record_key, {.recovers_from = context_.now() + limits::kRetryDelay});
}

bool RecordKeyTable::is_over(const TransactionId& id) {
  follow_term();
  if (id.term > term_ && !mutated(Mutation::kOutcomeByFormerCoordinator)) return false;
  const uint16_t number = RecordKey::of(id).number;
  const State& state = states_[number];
  recover_if_unknown(number);
  const bool is_known = state.stage == State::Stage::kFree || state.stage == State::Stage::kHeld;
  return (is_known || mutated(Mutation::kOutcomeBeforeRecovery)) && state.holder != id;
}

void RecordKeyTable::follow_term() {
  ASSERT(slots_.is_owned(cluster::kTransactionSlot));
  if (term_ == slots_[cluster::kTransactionSlot].term) return;
  term_ = slots_[cluster::kTransactionSlot].term;
  states_.assign(limits::kRecordKeys, {});
  weight_ = attempts_ = 0;
  spent_ = due_ = {};
}

bool RecordKeyTable::is_ending() const {
  return slots_[cluster::kTransactionSlot].is_released || !context_.may_coordinate();
}

void RecordKeyTable::set(const RecordKey& record_key, const State& state) {
  if (record_key.term != term_) return;
  weight_ += state.weight - states_[record_key.number].weight;
  states_[record_key.number] = state;
}

void RecordKeyTable::recover_if_unknown(uint16_t number) {
  const State& state = states_[number];
  if (state.stage != State::Stage::kUnknown || state.recovers_from > context_.now()) return;
  const RecordKey record_key{term_, number};
  set(record_key, {State::Stage::kRecovering});
  steps_.start(
      redis::QuorumCommand::make_step({Step::Kind::kRecover, record_key.id()}, {record_key.key()}));
}

}  // namespace quorate::quorum
