#include "backends/redis/quorum/transaction_builder.h"

#include "backends/redis/costly_commands.h"
#include "backends/redis/quorum/script_effects.h"
#include "backends/wire/key_walk.h"

namespace quorate::redis {

TransactionBuilder::TransactionBuilder() {
  exec_.kind_ = QuorumCommand::Kind::kTransaction;
  exec_.class_ = QuorumClass::kState;
  exec_.id_ = wire::RedisCommand::kExec;
  exec_.script_key_ = kNoKey;
}

std::optional<std::string> TransactionBuilder::add(const wire::CommandSpec& spec,
                                                   std::span<const std::string_view> args,
                                                   std::string_view pool) {
  if (spec.id == wire::RedisCommand::kPublish || spec.id == wire::RedisCommand::kSpublish) {
    if (has_long_channel(spec.id, args)) return std::string(kChannelTooLong);
    if (exec_.arguments_.count() + args.size() >= acceptor::kMaxArguments)
      return std::string(QuorumCommand::kTooMany);
    exec_.arguments_.add("P3");
    for (const std::string_view arg : args) exec_.arguments_.add(arg);
    return std::nullopt;
  }
  const uint32_t first_key = exec_.key_index_;
  QuorumClass quorum_class{};
  if (auto refusal = exec_.add_command(spec, args, pool, quorum_class, true)) return refusal;
  if (first_key != 0) exec_.key_index_ = first_key;
  for (const wire::KeyPosition key : wire::KeyWalk(spec, args)) {
    exec_.has_several_keys_ |= args[key.index] != exec_.arguments_[exec_.key_index_];
  }
  return std::nullopt;
}

std::optional<std::string> TransactionBuilder::end(std::span<const WatchedKey> watched,
                                                   std::string_view pool) {
  if (!watched.empty() && exec_.touches_no_key()) exec_.script_key_ = watched.front().name;
  for (const WatchedKey& one : watched) exec_.has_several_keys_ |= one.name != exec_.key();
  if (exec_.has_several_keys_) {
    exec_.script_key_.clear();
    exec_.watched_keys_.assign(watched.begin(), watched.end());
  } else if (!watched.empty()) {
    exec_.watched_ = watched.front().seen;
  }
  exec_.classify_reading();
  return exec_.has_several_keys_ ? exec_.check_bounds(pool) : std::nullopt;
}

}  // namespace quorate::redis
