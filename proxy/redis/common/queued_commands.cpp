#include "proxy/redis/common/queued_commands.h"

#include <memory>

#include "consensus/base/release.h"
#include "proxy/redis/common/command.h"

namespace quorate::redis {

namespace {

std::string_view abort_reason_of(link::ClientLimit limit) {
  if (limit == link::ClientLimit::kMaxSplit) return "ERR transaction is larger than max_split";
  return limit == link::ClientLimit::kMaxMemory
             ? "OOM the proxy has no room for this transaction within its max_memory"
             : "ERR the transaction was not complete within unfinished_timeout";
}

}  // namespace

size_t copies_of_command(const PoolPlan& pool) {
  // A quorum pool: the encoded command, its operation, its plan, and a batch for each replica,
  // of which one is on its way to its link.
  return pool.is_quorum() ? 4 + size_t{pool.replicas_per_key} : 1;
}

std::optional<std::string_view> admit_queued_commands(Core& relay, Session& session) {
  session::Transaction& transaction = *session.transaction;
  const PoolPlan& pool = *relay.pools[session.pool].plan;
  const size_t size = transaction.size();
  if (size > pool.limits.max_split) {
    drop_queued_commands(relay, session, link::ClientLimit::kMaxSplit);
    return transaction.abort_reason;
  }
  if (size <= limits::kReadBytes) return std::nullopt;
  if (!relay.memory.reserve(transaction.reservation, size * copies_of_command(pool))) {
    drop_queued_commands(relay, session, link::ClientLimit::kMaxMemory);
    return transaction.abort_reason;
  }
  relay.unfinished.watch(session);
  return std::nullopt;
}

void drop_queued_commands(Core& relay, Session& session, link::ClientLimit limit) {
  if (!in_multi(session)) return;
  relay.clients.report_limit(session, limit, "a transaction was discarded");
  session::Transaction& transaction = *session.transaction;
  transaction.aborted = true;
  transaction.abort_reason = abort_reason_of(limit);
  transaction.reservation.clear();
  transaction.held_bytes = 0;
  base::release(transaction.own);
  base::release(transaction.queued);
  base::release(transaction.scripts);
  if (transaction.quorum_queue != nullptr) {
    transaction.quorum_queue = std::make_unique<TransactionBuilder>();
  }
}

std::string abort_error(const session::Transaction& transaction) {
  const std::string text = "EXECABORT Transaction discarded because of";
  if (transaction.abort_reason.empty()) return text + " previous errors.";
  return text + ": " + std::string(transaction.abort_reason);
}

}  // namespace quorate::redis
