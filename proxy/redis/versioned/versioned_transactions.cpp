#include "proxy/redis/versioned/versioned_transactions.h"

#include <array>
#include <memory>
#include <string>
#include <string_view>

#include "proxy/redis/common/errors.h"
#include "proxy/redis/common/queued_commands.h"
#include "proxy/redis/versioned/versioned_commands.h"

namespace quorate::redis {

using session::Transaction;
using wire::CommandSpec;
using wire::RedisCommand;

namespace {

std::string another_key(const PoolPlan& pool) {
  return "CROSSSLOT a transaction in " + cluster::describe_pool(pool.name, pool.consistency) +
         ", is about one key";
}

}  // namespace

Stop VersionedTransactions::intercept(const Command& command) {
  Session& session = command.session;
  const CommandSpec& spec = command.spec;
  const bool open = in_multi(session);
  const bool ends = spec.id == RedisCommand::kExec || spec.id == RedisCommand::kDiscard ||
                    spec.id == RedisCommand::kUnwatch || spec.id == RedisCommand::kReset;
  if (ends && session.transaction != nullptr && session.transaction->watch) {
    return Wait::kAnswered;  // WATCH has not read the key's version yet
  }
  switch (spec.id) {
    case RedisCommand::kMulti:
      if (open) return replies_.refuse(session, "ERR MULTI calls can not be nested");
      if (session.transaction == nullptr) session.transaction = std::make_unique<Transaction>();
      session.transaction->open = true;
      session.transaction->first_slot = session.slots.next();
      session.transaction->replicated = std::make_unique<ReplicatedCommand>();
      session.transaction->replicated->begin_transaction();
      return replies_.ok(session);
    case RedisCommand::kExec:
      if (!open) return replies_.refuse(session, "ERR EXEC without MULTI");
      return exec(session);
    case RedisCommand::kDiscard:
      if (!open) return replies_.refuse(session, "ERR DISCARD without MULTI");
      session.transaction.reset();
      return replies_.ok(session);
    case RedisCommand::kWatch:
      if (open) return replies_.refuse(session, "ERR WATCH inside MULTI is not allowed");
      return watch(command);
    case RedisCommand::kUnwatch:
      if (open) break;
      session.transaction.reset();
      return replies_.ok(session);
    case RedisCommand::kReset:
    case RedisCommand::kQuit: return std::nullopt;
    default:
      if (!open) return std::nullopt;
  }
  return enqueue(command);
}

Progress VersionedTransactions::watch(const Command& command) {
  Session& session = command.session;
  const Arguments arguments = command.arguments;
  if (VersionedCommands::names_reserved_key(command)) return replies_.refuse(session, kReservedKey);
  Transaction* transaction = session.transaction.get();
  const bool watches = transaction != nullptr && transaction->watched_key;
  const std::string_view key = watches ? std::string_view(*transaction->watched_key) : arguments[1];
  for (size_t i = 1; i < arguments.size(); ++i) {
    if (arguments[i] == key) continue;
    return replies_.refuse(session, another_key(*relay_.pools[session.pool].plan));
  }
  if (watches) return replies_.ok(session);
  const std::array<std::string_view, 2> one{arguments[0], key};
  ReplicatedCommand read;
  const auto refusal = read.assign(command.spec, one, relay_.pools[session.pool].plan->name);
  if (refusal) return replies_.refuse(session, *refusal);
  ClientOperations& operations = replication_.operations();
  if (!operations.has_room(session, operations.room().weight_of(session, read.size(), true)))
    return Wait::kBackend;
  if (transaction == nullptr) session.transaction = std::make_unique<Transaction>();
  session.transaction->watched_key = key;
  return operations.watch(session, read);
}

Progress VersionedTransactions::enqueue(const Command& command) {
  Session& session = command.session;
  PoolRuntime& pool = relay_.pools[session.pool];
  if (!session.transaction->abort_reason.empty()) return replies_.send(session, "+QUEUED\r\n");
  ReplicatedCommand& queued = *session.transaction->replicated;
  if (VersionedCommands::names_reserved_key(command)) {
    return replies_.refuse_and_abort(session, kReservedKey);
  }
  const auto refusal = queued.add_to_transaction(command.spec, command.arguments, pool.plan->name);
  if (refusal) return replies_.refuse_and_abort(session, *refusal);
  const auto& watched = session.transaction->watched_key;
  if (watched && !queued.touches_no_key() && queued.key() != *watched) {
    return replies_.refuse_and_abort(session, another_key(*pool.plan));
  }
  if (const auto error = admit_queued_commands(relay_, session))
    return replies_.refuse(session, *error);
  session.transaction->writes =
      session.transaction->writes || paused_writes_.may_replicate(command);
  return replies_.send(session, "+QUEUED\r\n");
}

Progress VersionedTransactions::exec(Session& session) {
  Transaction& transaction = *session.transaction;
  if (transaction.aborted) {
    const std::string error = abort_error(transaction);
    session.transaction.reset();
    return replies_.refuse(session, error);
  }
  if (transaction.replicated->empty() && !transaction.watched_key) {
    session.transaction.reset();
    return replies_.send(session, "*0\r\n");
  }
  if (transaction.watch_lost) {
    session.transaction.reset();
    return replies_.send(session, is_resp3(session) ? "_\r\n" : "*-1\r\n");
  }
  std::vector<WatchedKey> watched;
  if (transaction.watched_key) watched.push_back({*transaction.watched_key, transaction.watched});
  if (const auto error =
          transaction.replicated->end_transaction(watched, relay_.pools[session.pool].plan->name)) {
    session.transaction.reset();
    return replies_.refuse(session, *error);
  }
  const Progress progress = replication_.operations().submit(session, *transaction.replicated);
  if (!progress.is_done()) return progress;
  session.transaction.reset();
  return kDone;
}

}  // namespace quorate::redis
