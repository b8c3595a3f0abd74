#include "proxy/drill/canary/verdicts.h"

#include <algorithm>
#include <bit>

#include "proxy/drill/canary/commands.h"

namespace quorate::canary {

namespace {

constexpr size_t kMostNamedWrites = 100;
/// A history without unknown outcomes needs one step for each write.
constexpr uint64_t kSearchSteps = 5'000;

uint64_t number_of(Writes writes) { return static_cast<uint64_t>(std::popcount(writes)); }

}  // namespace

void Verdicts::add(const BookedKey& booked, bool is_checked, const Rules& rules,
                   const Tally& tally) {
  const KeyBook& book = booked.book;
  sum_.lost += number_of(book.lost());
  sum_.missed += number_of(book.missed());
  if (!is_checked) sum_.unchecked += number_of(book.acknowledged() & ~book.lost() & ~book.missed());
  sum_.stale_reads += book.stale_reads();
  sum_.unexpected += book.unexpected();
  for (Writes rest = book.lost(); rest != 0 && sum_.lost_writes.size() < kMostNamedWrites;
       rest &= rest - 1) {
    const auto write = static_cast<uint32_t>(std::countr_zero(rest));
    sum_.lost_writes.push_back({booked.key.name, describe_write(rules.protocol, booked.key, write),
                                tally.wall_ms(book.acknowledged_at(write))});
  }
  // These are violations, whatever the search has found in the part of the history that it saw.
  if (!rules.checks_linearizability || !sum_.violation.empty()) return;
  if (book.lost() != 0) {
    sum_.violation = booked.key.name + ": an acknowledged write is missing";
  } else if (book.stale_reads() != 0) {
    sum_.violation = booked.key.name + ": a read missed a write that was acknowledged before it";
  } else if (book.unexpected() != 0) {
    sum_.violation = booked.key.name + ": a write took effect twice, or although it had failed";
  }
}

void Verdicts::search(const BookedKey& booked, const Rules& rules) {
  if (!rules.checks_linearizability || !sum_.violation.empty() || booked.book.was_forgotten()) {
    return;
  }
  const History history = booked.book.history(booked.created);
  if (history.size() == 0) return;
  const std::optional<bool> is_linearizable = history.is_linearizable(kSearchSteps);
  has_searched_ = true;
  has_given_up_ = has_given_up_ || !is_linearizable.has_value();
  if (is_linearizable == false) {
    sum_.violation =
        booked.key.name + ": no order of the commands explains their replies" + history.describe();
  }
}

drill::Findings Verdicts::findings() const {
  drill::Findings findings = sum_;
  std::ranges::stable_sort(findings.lost_writes, {}, &drill::LostWrite::acknowledged_ms);
  if (!findings.violation.empty()) {
    findings.linearizable = false;
  } else if (has_searched_ && !has_given_up_) {
    findings.linearizable = true;
  }
  return findings;
}

}  // namespace quorate::canary
