#include "tests/simulation/shards/oracle.h"

#include <algorithm>

namespace quorate::shard_simulation {

Elements Oracle::without_later_losses(Elements before, Instant began) const {
  for (const auto& [when, lost] : losses_) {
    if (when >= began) before &= ~lost;
  }
  return before;
}

void Oracle::judge_reply(uint32_t since, const Elements& before, const Elements& reply) {
  if (!has_guarantee_ || since < judged_from_) return;
  if (!includes(reply, before & shown_)) {
    scheduler_.violate("a reply lacks what was acknowledged or read before its command began");
  } else if (!includes(reply, shown_) && !includes(shown_, reply)) {
    scheduler_.violate("two replies fit no single order of the writes");
  }
  shown_ |= reply;
}

void Oracle::judge_early_read(uint32_t since, const Elements& before, const Elements& reply) {
  if (has_guarantee_ && since >= judged_from_ && !includes(reply, before & shown_))
    scheduler_.violate("a read below min_copies lacks what was acknowledged before it began");
}

void Oracle::judge_emptying(const Server& server, const Server& source) {
  if (&server == protected_ && !server.is_spoiled() && server.elements()[kForeignKeys] &&
      !source.elements()[kForeignKeys]) {
    scheduler_.violate("a join has deleted a stranger's keys");
  }
  if (guards_original_ && server.elements()[kOriginalKeys] && !source.elements()[kOriginalKeys]) {
    scheduler_.violate("a primary that came back empty has emptied a server that had the data");
  }
}

void Oracle::judge_primary(const Server& primary) {
  if ((primary.doubled() & resent_).any()) scheduler_.violate("a write was applied twice");
  if (has_guarantee_ && !includes(primary.elements(), shown_)) {
    scheduler_.violate("the primary lacks what was acknowledged or read");
  }
}

void Oracle::note_written(const Server& server, size_t element) {
  written_.set(element);
  written_at_[server.run_id()].set(element);
}

void Oracle::note_losses(const cluster::Losses& before, const cluster::Losses& after,
                         const Server& primary) {
  for (const cluster::Loss& loss : after.records) {
    if (loss.findings.stage == cluster::LossStage::kHarmless) continue;
    const auto known = std::ranges::find(before.records, loss.number, &cluster::Loss::number);
    if (known != before.records.end() && known->findings.is_final()) continue;
    if (known == before.records.end() && loss.cause != cluster::LossCause::kRejoin) {
      // A server that an operator has chosen may lose its data before it is promoted. So may the
      // first primary of a shard that a recovery opens again.
      const bool is_given = loss.cause == cluster::LossCause::kGivenUp || loss.shard.empty();
      admitted_ |= is_given ? written_ : written_ & ~primary.elements();
    }
    admitted_ |= written_at_[loss.former.run_id];
  }
}

void Oracle::judge_acknowledged(const Server& primary) {
  const Elements lost = acknowledged_ & ~primary.elements();
  if (lost.any()) scheduler_.count(kAdmittedLosses);
  for (size_t element = 0; element < lost.size(); ++element) {
    if (!lost[element] || admitted_[element] || unrecorded_[element]) continue;
    scheduler_.say("write %zu is lost", element);
    return scheduler_.violate("an acknowledged write is lost, and no record admits it");
  }
}

void Oracle::note_cover(bool is_covered, uint32_t since, const Server& primary) {
  if (!is_covered) {
    if (has_guarantee_)
      scheduler_.say("no server of primary term %u is left that must have all writes", since);
    has_guarantee_ = false;
    broken_in_ = since;
  } else if (!has_guarantee_ && since > broken_in_) {
    has_guarantee_ = true;
    judged_from_ = since;
    losses_.emplace_back(scheduler_.now(), shown_ & ~primary.elements());
    shown_ &= primary.elements();
  }
}

}  // namespace quorate::shard_simulation
