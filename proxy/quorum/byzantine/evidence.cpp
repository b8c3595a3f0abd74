#include "proxy/quorum/byzantine/evidence.h"

#include <bit>

#include "consensus/base/format.h"
#include "proxy/quorum/gc/write_tracker.h"
#include "proxy/quorum/key_table.h"
#include "proxy/quorum/ownership/slot_ownership.h"
#include "proxy/quorum/reads/agreement.h"
#include "proxy/quorum/repair/sweep_schedule.h"
#include "proxy/quorum/repair/sweep_state.h"
#include "proxy/quorum/servers.h"
#include "proxy/quorum/suspect_servers.h"

namespace quorate::quorum {
namespace {

/// Returns true if the replica's answer is older than a state that it must have.
bool is_rolled_back(const Operation& operation, const Acknowledged& known, uint8_t replica) {
  const Vote& vote = operation.votes[replica];
  const base::Version shown = vote.effective_version();
  if ((known.proposal & bit_of(replica)) != 0 && shown < operation.proposal.version) return true;
  if ((known.up_to_date & bit_of(replica)) == 0) return false;
  for (uint8_t i = 0; i < operation.set.count; ++i) {
    const Vote& other = operation.votes[i];
    const base::Version held = other.effective_version();
    if (other.kind != Vote::Kind::kRead || held <= shown || held > known.closed_through) continue;
    // The replicas drop a tombstone at different times.
    if (other.is_blank && vote.type == acceptor::Type::kNone) continue;
    const unsigned holders = agreeing_with(operation, i, true) & known.up_to_date;
    if (std::popcount(holders) >= 2) return true;
  }
  return false;
}

}  // namespace

Evidence::Evidence(const Context& context, Servers& servers, const SlotOwnership& slots,
                   SweepSchedule& schedule, const SweepState& sweep_state,
                   const WriteTracker& writes, SuspectServers& suspects)
    : context_(context),
      servers_(servers),
      slots_(slots),
      schedule_(schedule),
      sweep_state_(sweep_state),
      writes_(writes),
      suspects_(suspects) {}

void Evidence::accuse(cluster::BackendSerial backend, const Key& key, std::string_view what) {
  const ServerDamage damage{backend, key.slot, what,
                            base::printable(key.name, CopyProblems::kTextBytes)};
  suspects_.report_damage(damage, context_.now());
  if (damage.is_of_drill()) return;
  servers_.note_faulty(backend);
  schedule_.want_pass(context_.now() + limits::kRepairDelay);
}

Acknowledged Evidence::acknowledged_for(const Operation& operation) const {
  if (context_.faults().trusts_values() || slots_.is_term_over(operation)) return {};
  const uint16_t slot = operation.key->slot;
  const bool has_proposed =
      operation.is<Proposing>() && operation.proposal.version.term == operation.attempt.term;
  return {.up_to_date = sweep_state_[slot].up_to_date,
          .proposal = has_proposed ? operation.voted(Vote::Kind::kAccepted) : ReplicaMask{},
          .closed_through = {operation.attempt.term, writes_.closed_through(slot)}};
}

void Evidence::find_rollbacks(Operation& operation) {
  const Acknowledged& known = operation.as<OwnerReading>().acknowledged;
  if ((known.up_to_date | known.proposal) == 0) return;
  for (uint8_t i = 0; i < operation.set.count; ++i) {
    const Vote& vote = operation.votes[i];
    if (vote.kind != Vote::Kind::kRead || vote.is_forged || !is_rolled_back(operation, known, i)) {
      continue;
    }
    accuse(operation.set.replicas[i].serial, *operation.key,
           vote.is_blank ? "the server has lost a write that it had acknowledged"
                         : "the server shows an older version than it had acknowledged");
  }
}

}  // namespace quorate::quorum
