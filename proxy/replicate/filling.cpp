// Filling a member with a key that it lacks: which holder is asked, in which format the value
// travels, and what is recorded if the copy fails. A member that lacks a key is not counted as
// filled: its slot goes on moving, and later passes try again.
#include <algorithm>
#include <bit>

#include "backends/redis/dump_format.h"
#include "proxy/replicate/state.h"

namespace quorate::replicate {

uint32_t Coordinator::State::release_of(const ReplicaSet::Place& place) const {
  const auto known = releases_.find(place.serial);
  return known == releases_.end() ? UINT32_MAX : known->second;
}

uint8_t Coordinator::State::oldest_of(const ReplicaSet& set, PlaceMask places) const {
  ASSERT(places != 0);
  auto oldest = static_cast<uint8_t>(std::countr_zero(places));
  for (uint8_t i = oldest; i < set.count; ++i) {
    if ((places & 1u << i) == 0) continue;
    if (release_of(set.places[i]) < release_of(set.places[oldest])) oldest = i;
  }
  return oldest;
}

uint8_t Coordinator::State::source_of(const Operation& operation, PlaceMask holders) const {
  const uint8_t oldest = oldest_of(operation.set, holders);
  const auto others = static_cast<PlaceMask>(holders & ~(1u << oldest));
  // After a failure another holder is tried: the first one's dump may be the cause.
  return operation.failed_copies > 0 && others != 0 ? oldest_of(operation.set, others) : oldest;
}

void Coordinator::State::fit_state_to_members(Operation& operation, uint8_t source) const {
  const ReplicaSet& set = operation.set;
  StateCopy& state = operation.state;
  state.obstacle = {};
  if (state.form != acceptor::Form::kDump) return;
  const uint32_t oldest = release_of(set.places[oldest_of(set, set.all())]);
  if (oldest < release_of(set.places[source])) {
    state.obstacle = redis::rewrite_dump_for(oldest, state.payload);
  }
}

void Coordinator::State::note_error(const Question& question, std::string_view error) {
  if (question.about == Question::About::kScan) {
    // A scan serves all slots of the pass: any one that the backend holds may keep the failure.
    const auto held = std::ranges::find_if(sweep_.slots, [&](uint16_t slot) {
      return in_pass(slot) && place_bit(slot, question.backend) != 0;
    });
    if (held == sweep_.slots.end()) return;
    return problems_.note_failure(question.backend, *held, sweep_.pass, {}, error);
  }
  if (question.about == Question::About::kFloor || question.is_before_floor) {
    if (!in_pass(question.slot)) return;
    return problems_.note_failure(question.backend, question.slot, sweep_.pass, {}, error);
  }
  Operation* operation = find(question.operation);
  if (operation == nullptr) return;
  StateCopy& state = operation->state;
  if (operation->is_state_known && state.form == acceptor::Form::kDump &&
      redis::is_dump_format_error(error)) {
    if (state.obstacle.empty()) {
      // The server reads less than its version promises, as forks of Redis do.
      releases_[question.backend] = redis::kOldestRelease;
      state.obstacle = redis::rewrite_dump_for(redis::kOldestRelease, state.payload);
    }
    if (!state.obstacle.empty()) error = state.obstacle;
  }
  // A write of a client that misses a member causes a sweep, which meets the same error.
  if (operation->origin != Origin::kSweep || !in_pass(question.slot)) return;
  ++counters.failed_copies;
  if (operation->failed_copies < UINT8_MAX) ++operation->failed_copies;
  problems_.note_failure(question.backend, question.slot, sweep_.pass, operation->key->name, error);
}

void Coordinator::State::forget_mended_failures() {
  problems_.forget_failures([this](uint16_t slot, uint32_t pass) {
    return in_pass(slot) && (pass != sweep_.pass || slots_[slot].sweep.lacking == 0);
  });
}

PlaceMask Coordinator::State::newcomers_of(const ReplicaSet& set) const {
  auto newcomers = static_cast<PlaceMask>(set.next & ~set.members);
  for (uint8_t i = 0; i < set.count; ++i) {
    // The slot will leave this backend again. So a backend that cannot be filled can be removed.
    if (table_->backends()[set.places[i].index].state == cluster::BackendState::kDraining) {
      newcomers = static_cast<PlaceMask>(newcomers & ~(1u << i));
    }
  }
  return newcomers;
}

}  // namespace quorate::replicate
