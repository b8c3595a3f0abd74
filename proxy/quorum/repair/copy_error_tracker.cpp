#include "proxy/quorum/repair/copy_error_tracker.h"

#include <algorithm>

#include "backends/redis/quorum/dump_format.h"
#include "proxy/quorum/key_table.h"
#include "proxy/quorum/operations.h"
#include "proxy/quorum/repair/sweep_state.h"
#include "proxy/quorum/servers.h"

namespace quorate::quorum {

void CopyErrorTracker::note_error(const AcceptorRequest& request, std::string_view error) {
  if (request.about == About::kScan) {
    // A scan covers all slots of the pass. Record the failure under any slot of this backend.
    const auto held = std::ranges::find_if(sweep_state_.pass_slots(), [&](uint16_t slot) {
      return sweep_state_.in_pass(slot) &&
             ReplicaSet(context_.table(), slot).mask_of(request.backend) != 0;
    });
    if (held == sweep_state_.pass_slots().end()) return;
    return problems_.note_failure(request.backend, *held, sweep_state_.pass(), {},
                                  problem_of_error(error));
  }
  if (request.about == About::kWatermark) {
    if (!sweep_state_.in_pass(request.slot)) return;
    return problems_.note_failure(request.backend, request.slot, sweep_state_.pass(), {},
                                  problem_of_error(error));
  }
  Operation* operation = operations_.find(request.operation);
  if (operation == nullptr) return;
  StateCopy& state = operation->state;
  base::Problem problem = problem_of_error(error);
  if (operation->proposal.is_state_known && state.form == acceptor::Form::kDump &&
      redis::is_dump_format_error(error)) {
    if (state.incompatibility.empty()) {
      // The server reads fewer dump formats than its release suggests, as forks of Redis do.
      servers_.note_release(request.backend, redis::kOldestRelease);
      state.incompatibility =
          redis::rewrite_dump_for(redis::kOldestRelease, state.payload).value_or("");
    }
    if (!state.incompatibility.empty()) problem = {std::string(state.incompatibility)};
  }
  // A client's write that misses a replica causes a sweep, which then records the same error.
  if (!operation->is_sweep() || !sweep_state_.in_pass(request.slot)) return;
  ++counters_.failed_copies;
  if (operation->check.failed_copies < UINT8_MAX) ++operation->check.failed_copies;
  problems_.note_failure(request.backend, request.slot, sweep_state_.pass(), operation->key->name,
                         std::move(problem));
}

void CopyErrorTracker::note_missing_value(const Operation& operation, ReplicaMask torn) {
  problems_.note_failure(operation.set.replicas[servers_.oldest_of(operation.set, torn)].serial,
                         operation.key->slot, sweep_state_.pass(), operation.key->name,
                         {"a value is missing, and a server that may have it is down"});
}

void CopyErrorTracker::note_given_up(const Operation& operation, ReplicaMask lagging) {
  for (const uint8_t i : operation.set.each(lagging)) {
    problems_.note_failure(operation.set.replicas[i].serial, operation.key->slot,
                           sweep_state_.pass(), operation.key->name, {});
  }
}

void CopyErrorTracker::note_lost_copy(cluster::BackendSerial backend, uint16_t slot,
                                      std::string_view key) {
  if (sweep_state_.in_pass(slot))
    problems_.note_failure(backend, slot, sweep_state_.pass(), key, {});
}

void CopyErrorTracker::note_lost_key(std::string_view key) {
  ++counters_.lost_keys;
  problems_.note_loss(key);
}

void CopyErrorTracker::forget_repaired() {
  problems_.forget_failures([this](uint16_t slot, uint32_t pass) {
    return sweep_state_.in_pass(slot) &&
           (pass != sweep_state_.pass() || sweep_state_[slot].lacking == 0);
  });
}

}  // namespace quorate::quorum
