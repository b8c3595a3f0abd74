#include "proxy/redis/quorum/quorum_transactions.h"

#include <memory>
#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "backends/redis/quorum/command_reply.h"
#include "backends/redis/quorum/quorum_command.h"
#include "backends/redis/quorum/waiting_command.h"
#include "backends/wire/resp_write.h"
#include "proxy/redis/blocking/blocking_timeouts.h"
#include "proxy/redis/common/errors.h"
#include "proxy/redis/common/queued_commands.h"
#include "proxy/redis/quorum/quorum_data_commands.h"

namespace quorate::redis {

using session::Transaction;
using wire::CommandSpec;
using wire::RedisCommand;

namespace {

static_assert(kMaxKeys == 1024 && kLargestTransaction == 8 * limits::kMiB);
constexpr std::string_view kWatchesTooMuch =
    "ERR too many watched keys for a pool that keeps replicas: at most 1024, of 8 MiB in all";

/// Returns true if the proxy answers this command of a transaction, without a replica.
bool is_answered_after_exec(const Command& command) {
  const RedisCommand id = command.spec.id;
  return id == RedisCommand::kPing || id == RedisCommand::kEcho || id == RedisCommand::kTime ||
         id == RedisCommand::kUnwatch || id == RedisCommand::kWait ||
         ExecReplies::is_own(command) ||
         (waits(id, command.arguments) && !timeout_of(id, command.arguments));
}

}  // namespace

Stop QuorumTransactions::intercept(const Command& command) {
  Session& session = command.session;
  const CommandSpec& spec = command.spec;
  const bool open = in_multi(session);
  switch (spec.id) {
    case RedisCommand::kMulti:
      if (open) return replies_.refuse(session, "ERR MULTI calls can not be nested");
      if (session.transaction == nullptr) session.transaction = std::make_unique<Transaction>();
      session.transaction->open = true;
      session.transaction->first_slot = session.slots.next();
      session.transaction->quorum_queue = std::make_unique<TransactionBuilder>();
      return replies_.ok(session);
    case RedisCommand::kExec:
      if (open) return exec(session);
      if (exec_replies_.send_kept(session)) return kDone;
      return replies_.refuse(session, "ERR EXEC without MULTI");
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

DispatchResult QuorumTransactions::watch(const Command& command) {
  Session& session = command.session;
  // A pipeline may go on with MULTI and EXEC, which must not run unguarded.
  const auto refuse = [&](std::string_view error) {
    session.begin_transaction().watch_lost = true;
    return replies_.refuse(session, error);
  };
  if (QuorumDataCommands::names_reserved_key(command)) return refuse(kReservedKey);
  const session::WatchedKeys none;
  const auto& before = session.transaction != nullptr ? session.transaction->watched : none;
  std::set<std::string_view> names;
  size_t bytes = 0;
  for (const std::string_view name : command.arguments.subspan(1)) {
    if (before.contains(name) || !names.insert(name).second) continue;
    bytes += name.size();
    if (before.size() + names.size() > kMaxKeys ||
        before.name_bytes() + bytes > kLargestTransaction) {
      return refuse(kWatchesTooMuch);
    }
  }
  if (names.empty()) return replies_.ok(session);
  if (bytes > limits::kReadBytes && !relay_.memory.fits(bytes)) return refuse(kNoMemoryForCommand);
  if (!quorum_driver_.multi_key().has_room(session, names.size(), bytes)) return Wait::kBackend;
  Transaction& transaction = session.begin_transaction();
  for (const std::string_view name : names) transaction.watched.add(name);
  const std::vector<std::string_view> keys(names.begin(), names.end());
  const Join& join =
      relay_.joins.open(session, JoinKind::kWatched, static_cast<uint32_t>(keys.size()), false);
  quorum_driver_.multi_key().submit_each(session, join, command.spec, keys);
  if (session.slots.in_flight() != 0) session.hold_later_commands(Wait::kAnswered);
  return kDone;
}

void QuorumTransactions::on_watched(const Session& session, const Join& join, std::string& out) {
  Transaction& transaction = *session.transaction;
  std::vector<Watched> states;
  for (const relay::Fragment& part : join.memory.fragments) {
    const auto state = watched_version(part.reply);
    if (!state) {
      transaction.watch_lost = true;
      if (part.reply.empty()) wire::append_error(out, kNoMemoryForReply);
      out.append(part.reply);
      return;
    }
    states.push_back(*state);
  }
  transaction.watched.set_unread(states);
  out.append(kOkReply);
}

DispatchResult QuorumTransactions::enqueue(const Command& command) {
  Session& session = command.session;
  Transaction& transaction = *session.transaction;
  if (!transaction.abort_reason.empty()) return replies_.send(session, "+QUEUED\r\n");
  if (is_answered_after_exec(command)) {
    if (const Stop stop = enqueue_own(command)) return *stop;
  } else if (QuorumDataCommands::names_reserved_key(command)) {
    return replies_.refuse_and_abort(session, kReservedKey);
  } else if (const auto refusal = transaction.quorum_queue->add(
                 command.spec, command.arguments, relay_.pools[session.pool].plan->name)) {
    return replies_.refuse_and_abort(session, *refusal);
  }
  if (const auto error = admit_queued_commands(relay_, session))
    return replies_.refuse(session, *error);
  ++transaction.queue_length;
  if (!may_write(command.spec)) ++transaction.read_commands;
  transaction.writes = transaction.writes || paused_writes_.may_replicate(command);
  return replies_.send(session, "+QUEUED\r\n");
}

Stop QuorumTransactions::enqueue_own(const Command& command) {
  if (const auto error = ExecReplies::error_of_one_more(command)) {
    return replies_.refuse_and_abort(command.session, *error);
  }
  // WAIT also counts for the writes before MULTI.
  if (command.spec.id == RedisCommand::kWait && command.session.slots.in_flight() != 0)
    return Wait::kAnswered;
  if (const Stop stop = local_.prepare(command)) return stop;
  Transaction& transaction = *command.session.transaction;
  if (transaction.aborted) return std::nullopt;
  transaction.held_bytes += kBytesOfQueued + command.raw.size();
  transaction.own.push_back(
      {transaction.queue_length, Transaction::Own::Kind::kCommand, std::string(command.raw)});
  return std::nullopt;
}

DispatchResult QuorumTransactions::exec(Session& session) {
  Transaction& transaction = *session.transaction;
  if (transaction.aborted) {
    const std::string error = abort_error(transaction);
    session.transaction.reset();
    return replies_.refuse(session, error);
  }
  if (transaction.watch_lost) {
    session.transaction.reset();
    return replies_.send(session, is_resp3(session) ? "_\r\n" : "*-1\r\n");
  }
  if (transaction.queue_length == transaction.own.size() && transaction.watched.empty()) {
    const auto own = std::move(transaction.own);
    session.transaction.reset();
    exec_replies_.send(session, "*0\r\n", own);
    return kDone;
  }
  if (const auto error = transaction.quorum_queue->end(transaction.watched.list(),
                                                       relay_.pools[session.pool].plan->name)) {
    session.transaction.reset();
    return replies_.refuse(session, "EXECABORT Transaction discarded because of: " + *error);
  }
  if (!transaction.own.empty()) return exec_with_own(session);
  const DispatchResult progress =
      quorum_driver_.operations().submit(session, transaction.quorum_queue->command());
  if (!progress.is_done()) return progress;
  session.transaction.reset();
  session.has_sent_exec = true;
  return kDone;
}

DispatchResult QuorumTransactions::exec_with_own(Session& session) {
  if (session.slots.in_flight() != 0) return Wait::kAnswered;
  ClientOperations& operations = quorum_driver_.operations();
  const size_t weight = operations.weight_of(session, session.transaction->quorum_queue->command());
  if (!operations.has_room(session, weight)) return Wait::kBackend;
  const Join& join = exec_replies_.await(session);
  const auto transaction = std::move(session.transaction);
  session.has_sent_exec = true;
  std::optional<TrackedCommands::Origin> tracked;
  if (session.tracking != nullptr) tracked = TrackedCommands::origin_of(session, join.slot);
  operations.submit_part(session.pool, session.id, weight, join.id, 0, is_resp3(session), tracked,
                         transaction->quorum_queue->command());
  if (session.slots.in_flight() != 0) return Wait::kAnswered;
  exec_replies_.send_kept(session);  // the operation has failed at once
  return kDone;
}

}  // namespace quorate::redis
