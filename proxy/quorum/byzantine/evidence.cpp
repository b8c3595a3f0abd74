#include "proxy/quorum/byzantine/evidence.h"

#include <bit>

#include "consensus/base/format.h"
#include "proxy/quorum/acceptor_requests.h"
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

/// Returns the answer of two replicas that have every write, or nullptr. One of them is correct.
const Vote* proven_state(const Operation& operation, const Acknowledged& known) {
  const Vote* newest = nullptr;
  for (uint8_t i = 0; i < operation.set.count; ++i) {
    const Vote& vote = operation.votes[i];
    const base::Version held = vote.effective_version();
    if (vote.kind != Vote::Kind::kRead || held > known.closed_through) continue;
    const unsigned holders = agreeing_with(operation, i, true) & known.up_to_date;
    if (std::popcount(holders) < 2) continue;
    if (newest == nullptr || held > newest->effective_version()) newest = &vote;
  }
  return newest;
}

std::string_view rollback_text(bool is_blank) {
  return is_blank ? "the server has lost a write that it had acknowledged"
                  : "the server shows an older version than it had acknowledged";
}

}  // namespace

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
  const Vote* proven = proven_state(operation, known);
  if (proven != nullptr && !proven->is_blank) {
    operation.attempt.late_reads = {operation.step, known.up_to_date, proven->version};
  }
  for (uint8_t i = 0; i < operation.set.count; ++i) {
    const Vote& vote = operation.votes[i];
    if (vote.kind != Vote::Kind::kRead || vote.is_forged) continue;
    const base::Version shown = vote.effective_version();
    const bool lacks_proposal =
        (known.proposal & bit_of(i)) != 0 && shown < operation.proposal.version;
    // A tombstone beside blank replicas is no rollback: they drop it at different times.
    const bool lacks_proven = proven != nullptr && (known.up_to_date & bit_of(i)) != 0 &&
                              shown < proven->effective_version() &&
                              (!proven->is_blank || vote.type != acceptor::Type::kNone);
    if (lacks_proposal || lacks_proven) {
      accuse(operation.set.replicas[i].serial, *operation.key, rollback_text(vote.is_blank));
    }
  }
}

void Evidence::find_late_rollback(const Operation& operation, const AcceptorRequest& request,
                                  const acceptor::Answer& answer) {
  const Operation::LateReads& late = operation.attempt.late_reads;
  if (late.step != request.step || (late.up_to_date & bit_of(request.replica)) == 0) return;
  if ((answer.blank ? answer.gc_watermark : answer.meta.version) < late.oldest) {
    accuse(request.backend, *operation.key, rollback_text(answer.blank));
  }
}

}  // namespace quorate::quorum
