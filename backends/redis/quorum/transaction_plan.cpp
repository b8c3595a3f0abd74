#include "backends/redis/quorum/transaction_plan.h"

#include "backends/redis/quorum/exec_plan.h"
#include "backends/redis/quorum/move_plan.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/assert.h"

namespace quorate::redis {

std::shared_ptr<const TransactionPlan> TransactionPlan::of(const QuorumCommand& command) {
  ASSERT(command.has_several_keys());
  if (command.kind() == QuorumCommand::Kind::kTransaction) {
    return std::make_shared<ExecPlan>(command);
  }
  return std::make_shared<MovePlan>(command);
}

TransactionPlan::TransactionPlan(const QuorumCommand& command) : command_(command) {
  for (const WatchedKey& watched : command_.watched_keys()) {
    const uint32_t index = add_key(watched.name, false);
    Key& key = keys_[index];
    if (!key.watched) key.watched = watched.seen;
  }
}

uint32_t TransactionPlan::add_key(std::string_view name, bool is_written) {
  const auto [found, is_new] = indexes_.try_emplace(name, static_cast<uint32_t>(keys_.size()));
  if (is_new) keys_.push_back({name});
  keys_[found->second].is_written |= is_written;
  return found->second;
}

void TransactionPlan::add_message(std::span<const std::string_view> words) {
  for (const std::string_view word : words) wire::append_bulk(messages_, word);
}

}  // namespace quorate::redis
