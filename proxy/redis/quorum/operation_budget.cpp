#include "proxy/redis/quorum/operation_budget.h"

#include "consensus/base/error.h"

namespace quorate::redis {

namespace {

/// A small operation takes about this much, with the copies of its command.
constexpr size_t kBytesOfSmallOperation = 4 * limits::kKiB;
/// The small operations of all workers take at most max_memory divided by this.
constexpr size_t kSmallOperationsDivisor = 16;
/// The same for one share of weights. An operation takes up to ten times its weight.
constexpr size_t kWeightsDivisor = 128;

}  // namespace

void OperationBudget::adopt_memory_limit() {
  capacity_ = std::clamp(relay_.memory.share(kSmallOperationsDivisor) / kBytesOfSmallOperation,
                         size_t{2} * limits::kPartsWhenCrowded, limits::kQuorumOperations);
  share_ = std::max(relay_.memory.share(kWeightsDivisor), 2 * kLight);
}

void OperationBudget::note_error(Session& session, std::string_view error) {
  for (const auto kind :
       {base::ErrorKind::kNoRoom, base::ErrorKind::kTooLarge, base::ErrorKind::kTooLongToPassOn}) {
    if (base::tells_of(error, kind))
      session.expected_reply = std::max(session.expected_reply, 4 * kMedium);
  }
}

void OperationBudget::wait(const Session& session, size_t weight) {
  if (weight <= kLight) return waiters_.add(session);
  large_[class_of(weight)].waiters.push_back({session.id, weight});
}

void OperationBudget::wake(size_t running) {
  constexpr size_t kWokenAtOnce = 256;
  const size_t room = std::min(room_left(capacity_, running), kWokenAtOnce);
  if (room == 0) return;
  // The session that is resumed last runs first, so the many light ones cannot take all places.
  waiters_.wake(relay_.clients, running == 0 ? SIZE_MAX : room);
  // Each attempt copies the command, so only those are woken that will be admitted. Without a
  // running operation no further call is certain, so all sessions are resumed then.
  for (Large& large : large_) {
    size_t weights = large.weights;
    for (; !large.waiters.empty() && (weights < share_ || running == 0);
         large.waiters.pop_front()) {
      weights += large.waiters.front().weight;
      relay_.clients.on_room(large.waiters.front().session);
    }
  }
}

}  // namespace quorate::redis
