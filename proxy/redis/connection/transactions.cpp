#include "proxy/redis/connection/transactions.h"

#include <algorithm>
#include <span>
#include <utility>
#include <vector>

#include "backends/wire/key_walk.h"
#include "backends/wire/resp_write.h"
#include "backends/wire/route_class.h"
#include "consensus/base/text.h"
#include "proxy/redis/blocking/blocking_timeouts.h"
#include "proxy/redis/blocking/write_marks.h"
#include "proxy/redis/common/backend_queries.h"
#include "proxy/redis/common/errors.h"
#include "proxy/redis/common/queued_commands.h"
#include "proxy/redis/common/script_probes.h"

namespace quorate::redis {

using session::Transaction;
using wire::CommandSpec;
using wire::RedisCommand;
using wire::RouteClass;

namespace {

/// Returns true if the command changes the connection's state. On a lent link, that change would
/// outlast the transaction. A server allows some of these commands inside MULTI.
bool changes_connection(const CommandSpec& spec) {
  if (has_trait(spec.id, wire::CommandTrait::kBackendInMulti)) return false;
  const auto to = wire::route_of(spec).to;
  return to == RouteClass::kLocal || to == RouteClass::kAdminDenied ||
         (to == RouteClass::kConnectionBound && !spec.flags.has(wire::CommandFlag::kBlocking));
}

/// Returns true if a configured user sends an admin command that a server can queue, such as CONFIG
/// SET.
bool operates_server(const Session& session, const CommandSpec& spec) {
  return session.user != nullptr && wire::route_of(spec).to == RouteClass::kAdminDenied &&
         !wire::is_denied_to_all(spec);
}

}  // namespace

DispatchResult Transactions::run(const Command& command) {
  Session& session = command.session;
  const bool open = in_multi(session);
  switch (command.spec.id) {
    case RedisCommand::kMulti:
      if (open) return refuse_nested(command, "ERR MULTI calls can not be nested");
      session.begin_transaction().open = true;
      session.transaction->multi = command.raw;
      session.transaction->first_slot = session.slots.next();
      return replies_.ok(session);
    case RedisCommand::kExec:
      if (open) return exec(command);
      return exec_replies_.send_kept(session) ? kDone
                                              : replies_.refuse(session, "ERR EXEC without MULTI");
    case RedisCommand::kDiscard:
      if (!open) return replies_.refuse(session, "ERR DISCARD without MULTI");
      return discard(session);
    case RedisCommand::kWatch:
      if (open) return refuse_nested(command, "ERR WATCH inside MULTI is not allowed");
      return watch(command);
    case RedisCommand::kUnwatch:
      if (!open) return unwatch(session);
      break;
    case RedisCommand::kReset:
    case RedisCommand::kQuit: return local_.run(command);
    default: break;
  }
  return enqueue(command);
}

DispatchResult Transactions::enqueue(const Command& command) {
  Session& session = command.session;
  Transaction& transaction = *session.transaction;
  if (const auto error = queueing_error(command)) return replies_.refuse_and_abort(session, *error);
  if (ExecReplies::is_own(command)) {
    if (const Stop stop = local_.prepare(command)) return *stop;
    return hold(command);
  }
  const bool one_backend = relay_.pools[session.pool].plan->has_one_backend();
  transaction.writes = transaction.writes || paused_writes_.may_replicate(command);
  if (runs_script(command.spec)) {
    if (const Stop stop = note_script(command)) return *stop;
  }
  if (!is_exempt_from_acks(*relay_.pools[session.pool].plan, command))
    transaction.needs_acks = true;
  const wire::KeyWalk keys(command.spec, command.arguments);
  const bool on_default = needs_default_shard(*relay_.pools[session.pool].plan, command);
  if (keys.error() == wire::KeyError::kAskServer && !one_backend && !on_default) {
    return replies_.refuse_and_abort(session, std::string("ERR the keys of '")
                                                  .append(command.spec.name)
                                                  .append("' cannot be determined"));
  }
  bool crosses = false;
  link::Backend* backend = backend_of_keys(relay_, command, crosses);
  link::Backend* destination = chosen_backend(session);
  crosses = crosses || (destination != nullptr && backend != nullptr && backend != destination);
  if (backend != nullptr && !crosses && reads_.takes(command)) return hold(command);
  if (backend == nullptr && destination != nullptr) {
    backend = destination;
  } else if (backend == nullptr && session.holds_pin) {
    backend = relay_.backends.find(session.pin->backend());
  } else if (backend == nullptr && one_backend) {
    backend = &first_backend(relay_, relay_.pools[session.pool]);
  }
  if (backend != nullptr && waits_for_pin(session, *backend)) return Wait::kAnswered;
  const bool elsewhere =
      backend != nullptr && session.holds_pin && session.pin->backend() != backend->number();
  if (crosses || elsewhere) return replies_.refuse_and_abort(session, kCrossSlot);
  if (is_sent_whole(session)) {
    if (on_default && !transaction.shard_key) transaction.shard_key = ring::kUnshardedKey;
    if (!keys.empty() && !transaction.shard_key)
      transaction.shard_key = command.arguments[keys.front()];
    return hold(command);
  }
  if (backend == nullptr || transaction.aborted || transaction.watch_lost) return hold(command);
  const Stop stop = queue_on(command, *backend);
  if (stop && stop->is_done()) transaction.aborted = true;  // the command was refused
  return stop.value_or(kDone);
}

Stop Transactions::note_script(const Command& command) {
  Session& session = command.session;
  session.transaction->runs_script = true;
  auto call = gate_.call_of(command);
  if (!call) return std::nullopt;
  const relay::SendDecision decision = gate_.admit(*relay_.pools[session.pool].plan, {&*call, 1});
  if (!decision.refusal.empty()) return replies_.refuse_and_abort(session, decision.refusal);
  // Each script gets its place, but not each of a thousand calls.
  std::vector<ScriptCall>& calls = session.transaction->script_calls;
  const bool is_listed = std::ranges::contains(calls, call->script, &ScriptCall::script);
  if (calls.size() < cluster::kMaxScriptPatterns * (is_listed ? 1 : 4))
    calls.push_back(std::move(*call));
  return std::nullopt;
}

void Transactions::on_refused(Session& session, const CommandSpec* spec) {
  if (session.transaction == nullptr) return;
  if (spec != nullptr && spec->id == RedisCommand::kExec) return drop(session);
  abort_transaction(session);
}

bool Transactions::on_watch_refused(Session& session, uint32_t slot) {
  Transaction* transaction = session.transaction.get();
  if (transaction == nullptr || transaction->watches == 0) return true;
  if (static_cast<int32_t>(slot - transaction->first_watch) < 0) return true;  // an old transaction
  if (--transaction->watches > 0) return false;
  transaction->watching = false;
  if (!transaction->open) end(session);
  return true;
}

void Transactions::on_pin_moved(Session& session) {
  if (session.transaction == nullptr || session.transaction->begun) return;
  on_pin_lost(session);
  relay_.lent.unpin(session);
}

void Transactions::on_pin_lost(Session& session) {
  if (session.transaction == nullptr) return;
  Transaction& transaction = *session.transaction;
  if (transaction.begun) transaction.aborted = true;
  if (transaction.watching) transaction.watch_lost = true;
  transaction.begun = transaction.watching = false;
}

DispatchResult Transactions::watch(const Command& command) {
  Session& session = command.session;
  bool crosses = false;
  link::Backend& backend = *backend_of_keys(relay_, command, crosses);
  if (waits_for_pin(session, backend)) return Wait::kAnswered;
  const bool elsewhere = session.holds_pin && session.pin->backend() != backend.number();
  if (crosses || elsewhere) return replies_.refuse(session, kCrossSlot);
  if (const Stop stop = begin_on(session, backend)) return *stop;
  relay_.requests.forward(session, *session.pin, command.raw.data(), command.raw.size(),
                          {.opcode = kWatching, .detail = session.database});
  Transaction& transaction = session.begin_transaction();
  transaction.watching = true;
  if (!is_exempt_from_acks(*relay_.pools[session.pool].plan, command))
    transaction.needs_acks = true;
  transaction.watched_keys += command.arguments.size() - 1;
  if (transaction.watches++ == 0) {
    transaction.first_watch = session.pin->pendings().back().slot;
  }
  return kDone;
}

DispatchResult Transactions::unwatch(Session& session) {
  if (session.pin == nullptr || session.transaction == nullptr) {
    session.end_transaction();
    return replies_.ok(session);
  }
  return end_with(session, "UNWATCH");
}

DispatchResult Transactions::discard(Session& session) {
  const Transaction& transaction = *session.transaction;
  if (session.pin != nullptr && (transaction.begun || transaction.watching))
    return end_with(session, transaction.begun ? "DISCARD" : "UNWATCH");
  relay_.output.reply(session, kOkReply);
  end(session);
  return kDone;
}

DispatchResult Transactions::end_with(Session& session, std::string_view command) {
  text_.clear();
  wire::append_command(text_, {command});
  relay_.requests.forward(session, *session.pin, text_.data(), text_.size(),
                          {.detail = session.database});
  end(session);
  return kDone;
}

DispatchResult Transactions::exec(const Command& command) {
  Session& session = command.session;
  Transaction& transaction = *session.transaction;
  if (transaction.aborted) {
    if (!transaction.begun && relay_.facts.pool_monitors[session.pool] != 0) {
      show_as_empty(session, command.raw);
    }
    const std::string error = abort_error(transaction);
    drop(session);
    return replies_.refuse(session, error);
  }
  if (transaction.watch_lost) {
    relay_.output.reply(session, wire::null_array(is_resp3(session)));
    drop(session);  // a later WATCH may have reached a server
    return kDone;
  }
  if (!session.holds_pin && transaction.queued.empty()) {
    const auto own = std::move(transaction.own);
    end(session);
    exec_replies_.send(session, "*0\r\n", own);
    return kDone;
  }
  if (const auto error = transaction.keys_moved ? rerouter_.route_queued(session) : std::nullopt) {
    drop(session);
    return replies_.refuse(session, *error);
  }
  if (!transaction.script_calls.empty()) {
    const auto decision = gate_.admit(*relay_.pools[session.pool].plan, transaction.script_calls);
    if (!decision.refusal.empty()) {
      drop(session);
      return replies_.refuse(session, std::string(kDiscardedFor) + decision.refusal);
    }
    if (!decision.passes()) return gate_.wait(decision);
  }
  if (is_sent_whole(session)) return exec_whole(command);
  link::Backend* destination = reads_.backend_of(session);
  if (destination != nullptr && transaction.reads == transaction.queue_length) {
    const DispatchResult progress = reads_.exec(session, *destination);
    if (progress.is_done()) end(session);
    return progress;
  }
  if (!transaction.begun) {
    // If no queued command has a key, EXEC uses the pinned link if the session still has that link,
    // and otherwise the backend where scripts without keys run.
    link::Backend& backend = destination != nullptr ? *destination
                             : session.pin != nullptr
                                 ? relay_.backends[session.pin->backend()]
                                 : first_backend(relay_, relay_.pools[session.pool]);
    if (const Stop stop = begin_on(session, backend)) {
      if (stop->is_done()) end(session);  // EXEC was refused, so nothing will run
      return *stop;
    }
  }
  gate_.note_next(*session.pin, transaction.script_calls);
  if (!transaction.own.empty()) {
    exec_replies_.forward(command);
    end(session);
    return Wait::kAnswered;
  }
  relay_.requests.forward(
      session, *session.pin, command.raw.data(), command.raw.size(),
      {.is_write = true, .detail = session.database, .runs_script = transaction.runs_script});
  end(session);
  return kDone;
}

void Transactions::show_as_empty(Session& session, std::string_view exec) {
  link::Backend& any = relay_.backends.any(relay_.pools[session.pool], session);
  link::Link* link = relay_.links.for_question(session, any);
  if (link == nullptr) return;
  relay_.requests.forward_quietly(session, *link, session.transaction->multi, link->redis.database);
  relay_.requests.forward_quietly(session, *link, exec, link->redis.database);
}

std::optional<std::string> Transactions::queueing_error(const Command& command) {
  Session& session = command.session;
  const CommandSpec& spec = command.spec;
  if (spec.flags.has(wire::CommandFlag::kNoMulti)) return not_in_multi(command);
  if (const auto error = ExecReplies::error_of_one_more(command);
      error && (change_of_reply(command) || ExecReplies::is_own(command))) {
    return std::string(*error);
  }
  if (ExecReplies::is_own(command)) return std::nullopt;
  const bool one_backend = relay_.pools[session.pool].plan->has_one_backend();
  if (changes_connection(spec) && !(one_backend && operates_server(session, spec))) {
    return std::string("ERR '").append(spec.name).append("' is not queued by this proxy");
  }
  if (!one_backend && needs_all_backends(spec, command.arguments)) {
    return std::string("ERR '").append(spec.name).append(
        "' is about all backends, and a transaction is on "
        "one of them");
  }
  return sort_pattern_error(*relay_.pools[session.pool].plan, command);
}

DispatchResult Transactions::refuse_nested(const Command& command, std::string_view error) {
  // Valkey flags these commands "no_multi", so they make EXEC fail. Redis only refuses them.
  if (!server_.release(command.session).is_valkey()) return replies_.refuse(command.session, error);
  return replies_.refuse_and_abort(command.session, not_in_multi(command));
}

std::string Transactions::not_in_multi(const Command& command) const {
  constexpr uint32_t kFirstWithName = 900;
  const bool has_name = server_.release(command.session).valkey >= kFirstWithName;
  return "ERR Command " + (has_name ? "'" + std::string(command.spec.name) + "' " : "") +
         "not allowed inside a transaction";
}

std::optional<Transaction::Own::Kind> Transactions::change_of_reply(const Command& command) const {
  if (command.spec.id == RedisCommand::kConfigGet) return Transaction::Own::Kind::kSettings;
  if (!waits_for_writes(command.spec, command.arguments) || !command.session.has_written) {
    return std::nullopt;
  }
  // Inside MULTI a server counts at once, and no mark can precede it. The count would miss the
  // client's writes on other links. 0 is also a server's reply just after a write.
  const auto& nodes = relay_.pools[command.session.pool].plan->nodes;
  if (nodes.size() == 1 && WriteMarks::is_implied(relay_.backends[nodes.front()])) {
    return std::nullopt;
  }
  return Transaction::Own::Kind::kCounts;
}

DispatchResult Transactions::hold(const Command& command) {
  Session& session = command.session;
  Transaction& transaction = *session.transaction;
  if (transaction.aborted || transaction.watch_lost) return replies_.send(session, "+QUEUED\r\n");
  transaction.held_bytes += kBytesOfQueued + command.raw.size();
  if (const auto error = admit_queued_commands(relay_, session))
    return replies_.refuse(session, *error);
  if (ExecReplies::is_own(command)) {
    transaction.own.push_back(
        {transaction.queue_length, Transaction::Own::Kind::kCommand, std::string(command.raw)});
  } else {
    transaction.queued.emplace_back(command.raw);
    if (const auto change = change_of_reply(command)) {
      transaction.own.push_back({transaction.queue_length, *change, {}});
    }
    scripts_.update_cache(command);
    const bool by_name = is_evalsha(command.spec.id);
    if (by_name) transaction.scripts.insert(base::lower(command.arguments[1]));
    scripts_.count_queued(command);
  }
  ++transaction.queue_length;
  return replies_.send(session, "+QUEUED\r\n");
}

Stop Transactions::queue_on(const Command& command, link::Backend& backend) {
  Session& session = command.session;
  Transaction& transaction = *session.transaction;
  if (command.spec.categories.has(wire::AclCategory::kScripting)) {
    if (const Stop stop = scripts_.prepare(command, backend)) return stop;
    scripts_.update_cache(command);
  }
  if (const Stop stop = begin_on(session, backend)) return stop;
  if (const auto change = change_of_reply(command)) {
    transaction.own.push_back({transaction.queue_length, *change, {}});
  }
  if (command.spec.id == RedisCommand::kConfigGet) {
    // A server that refused MULTI sends the settings at once, so this reply is masked too.
    forwarder_.send_config_get(command, *session.pin);
  } else {
    relay_.requests.forward(session, *session.pin, command.raw.data(), command.raw.size(),
                            {.opcode = kQueued, .detail = session.database});
  }
  if (!command.form().is_known) session.pin->sync.ran_unknown = true;
  scripts_.count_queued(command);
  ++transaction.queue_length;
  return std::nullopt;
}

bool Transactions::waits_for_pin(const Session& session, const link::Backend& backend) {
  return session.pin != nullptr && !session.holds_pin && session.pin->backend() != backend.number();
}

Stop Transactions::begin_on(Session& session, link::Backend& backend) {
  if (const Stop stop = replies_.check(session, backend, relay_.links.pin(session, backend))) {
    return stop;
  }
  session.holds_pin = true;
  if (relay_.links.waits_for(session, *session.pin)) return Wait::kBackend;
  relay_.requests.select_database(*session.pin, session.database);
  Transaction& transaction = session.begin_transaction();
  if (!transaction.open || transaction.begun) return std::nullopt;
  transaction.begun = true;
  scripts_.load_queued(session);
  invalidations_.send_caching(session, *session.pin);
  relay_.requests.forward_quietly(session, *session.pin, transaction.multi, session.database);
  for (const std::string& command : transaction.queued) {
    relay_.requests.forward_quietly(session, *session.pin, command, session.database);
  }
  if (!transaction.queued.empty()) session.pin->sync.ran_unknown = true;  // mostly scripts
  for (const std::string& command : std::exchange(transaction.queued, {})) {
    transaction.held_bytes -= kBytesOfQueued + command.size();
  }
  if (transaction.own.empty()) transaction.reservation.clear();
  return std::nullopt;
}

void Transactions::drop(Session& session) {
  const Transaction& transaction = *session.transaction;
  if (session.pin != nullptr && (transaction.begun || transaction.watching)) {
    forwarder_.send_quietly(session, transaction.begun ? "DISCARD" : "UNWATCH");
  }
  end(session);
}

void Transactions::end(Session& session) {
  session.end_transaction();
  relay_.lent.unpin(session);
}

// --- pools with replicas or a migration, where a transaction is sent as one request ---

bool Transactions::is_sent_whole(const Session& session) const {
  // The pool's consistency may change while a transaction is open.
  const session::Transaction& transaction = *session.transaction;
  const PoolPlan& pool = *relay_.pools[session.pool].plan;
  return transaction.shard_key ||
         (!transaction.begun && (pool.has_shard_replicas() || pool.migration.state));
}

link::Backend* Transactions::chosen_backend(const Session& session) {
  const auto& key = session.transaction->shard_key;
  if (!key) return reads_.backend_of(session);
  return &relay_.backends.for_key(relay_.pools[session.pool], *key);
}

DispatchResult Transactions::exec_whole(const Command& command) {
  Session& session = command.session;
  session::Transaction& transaction = *session.transaction;
  link::Backend* backend =
      session.holds_pin ? &relay_.backends.of(*session.pin) : chosen_backend(session);
  if (backend == nullptr) backend = &first_backend(relay_, relay_.pools[session.pool]);
  const auto is_write = [&](const std::string& queued) {
    return request_needs_copies(*relay_.pools[session.pool].plan, queued);
  };
  Stop stop;
  if (backend->lacks_copies() && std::ranges::any_of(transaction.queued, is_write)) [[unlikely]]
    stop = replies_.check_copies(session, *backend, kDiscardedFor);
  if (!stop) stop = replies_.check(session, *backend, relay_.links.pin(session, *backend));
  if (stop) {
    if (stop->is_done()) drop(session);  // EXEC was refused, so nothing will run
    return *stop;
  }
  session.holds_pin = true;
  link::Link& pin = *session.pin;
  if (relay_.links.waits_for(session, pin)) return Wait::kBackend;
  relay_.requests.select_database(pin, session.database);
  relay_.requests.before_command(pin, transaction.needs_acks);
  scripts_.load_queued(session);
  if (transaction.runs_script && !follows_caching(session)) {
    probe_before_transaction(relay_, pin, 1 + transaction.queued.size());
  }
  invalidations_.send_caching(session, pin);
  expect_before_exec(relay_, pin, session.database, 1 + transaction.queued.size());
  relay_.requests.append(pin, transaction.multi);
  for (const std::string& queued : transaction.queued) relay_.requests.append(pin, queued);
  pin.sync.ran_unknown = true;
  gate_.note_next(pin, transaction.script_calls);
  const bool has_own = !transaction.own.empty();
  if (has_own) {
    exec_replies_.forward(command);
  } else {
    relay_.requests.forward(
        session, pin, command.raw.data(), command.raw.size(),
        {.is_write = true, .shape = relay::kRepeat, .detail = session.database});
  }
  link::Pending& request = pin.pendings().back();
  request.opcode = transaction.watching ? kWatchedExec : 0;
  request.needs_sync = true;  // a retry uses a shared link, and nobody has checked the forms
  request.runs_script = transaction.runs_script;
  request.needs_no_acks = !transaction.needs_acks;
  end(session);
  return has_own ? DispatchResult(Wait::kAnswered) : kDone;
}

void Transactions::expect_before_exec(Core& relay, link::Link& link, link::Selection selection,
                                      size_t count) {
  for (size_t i = 0; i < count; ++i) {
    relay.requests.expect(
        link, {.detail = selection, .arrival = relay.turn.now(), .opcode = kBeforeExec});
  }
}

std::string_view Transactions::substitute_reply(const Session& session,
                                                const link::Pending& pending) {
  if (pending.opcode == kWatching) return kOkReply;
  if (pending.opcode != kWatchedExec) return {};
  return wire::null_array(is_resp3(session));
}

}  // namespace quorate::redis
