#include "proxy/relay/clients/unfinished.h"

#include <algorithm>
#include <utility>

namespace quorate::relay {

namespace {

constexpr int kSweepsPerTimeout = 8;

}  // namespace

void Unfinished::watch(const Session& session) {
  const base::Duration timeout = pools_[session.pool].plan->limits.unfinished_timeout;
  if (timeout == base::Duration::zero()) return;
  next_sweep_ = std::min(next_sweep_, turn_.now() + timeout / kSweepsPerTimeout);
  turn_.wake_at(next_sweep_);
}

void Unfinished::on_time() {
  if (turn_.now() < next_sweep_) return turn_.wake_at(next_sweep_);
  next_sweep_ = base::kNever;
  const Marks commands = std::exchange(commands_, {});
  const Marks transactions = std::exchange(transactions_, {});
  constexpr auto kLimit = link::ClientLimit::kUnfinishedTimeout;
  clients_.for_each([&](Session& session) {
    if (session.closing) return;
    Dialect& dialect = dialects_.of(session);
    if (is_overdue(session, command_of(session), commands, commands_)) {
      clients_.report_limit(session, kLimit,
                            "the client was closed: it did not send the rest of a command");
      const bool has_reply = session.large != nullptr && session.large->has_reply();
      uploads_.give_up(session, has_reply ? "" : dialect.closing_error(kLimit));
    } else if (is_overdue(session, transaction_of(session), transactions, transactions_)) {
      dialect.abort_transaction(session, kLimit);
    }
  });
}

std::optional<Unfinished::Mark> Unfinished::command_of(const Session& session) {
  const session::LargeInput* large = session.large.get();
  if (large != nullptr ? large->complete : session.carry.empty()) return std::nullopt;
  return Mark{.slot = session.slots.next(), .bytes = large != nullptr ? large->received : 0};
}

std::optional<Unfinished::Mark> Unfinished::transaction_of(const Session& session) {
  const session::Transaction* transaction = session.transaction.get();
  if (transaction == nullptr || transaction->size() <= limits::kReadBytes) return std::nullopt;
  return Mark{.slot = transaction->first_slot, .bytes = transaction->size()};
}

bool Unfinished::is_overdue(const Session& session, std::optional<Mark> now, const Marks& before,
                            Marks& marks) {
  const base::Duration timeout = pools_[session.pool].plan->limits.unfinished_timeout;
  if (!now || timeout == base::Duration::zero()) return false;
  now->since = turn_.now();
  if (const auto found = before.find(session.client_id); found != before.end()) {
    const Mark& earlier = found->second;
    if (earlier.slot == now->slot && now->bytes < earlier.bytes + limits::kUnfinishedProgress) {
      now = earlier;
    }
  }
  if (session.wait == Wait::kNone) {
    if (now->since + timeout <= turn_.now()) return true;
    marks.emplace(session.client_id, *now);
  }
  watch(session);
  return false;
}

}  // namespace quorate::relay
