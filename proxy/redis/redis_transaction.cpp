// MULTI, EXEC, DISCARD, WATCH, UNWATCH: a transaction lives on one backend connection, which the
// session keeps for as long as it lasts. Its first key chooses the backend; a key of another one is
// refused.
//
//   MULTI            answered here: no backend is known yet
//   PING, …          without a key: the same if the pool has one backend. Of several none is
//                    chosen yet: answered QUEUED here, and told to the one that will be
//   SET k v          its backend is told MULTI and what was queued; from here on it answers itself
//   CLIENT ID, …     answered QUEUED here, and told to nobody: redis_transaction_own.cpp
//   EXEC             the backend's reply; the connection is given back
//
// WATCH keeps the connection, too. If it is lost, its keys count as changed: EXEC answers nil,
// nothing is executed. If it is lost after MULTI was told, EXEC is refused: nothing was executed
// either.
#include <algorithm>

#include "backends/wire/command_error.h"
#include "backends/wire/key_walk.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"
#include "proxy/redis/redis_dialect.h"
#include "proxy/relay/process_facts.h"

namespace quorate::relay {

using session::Transaction;
using wire::CommandSpec;
using wire::RedisCommand;
using wire::RouteClass;

namespace {

constexpr std::string_view kAborted = "EXECABORT Transaction discarded because of previous errors.";
constexpr std::string_view kTooLarge = "ERR transaction is larger than max_split";

Transaction& transaction_of(Session& session) { return session.begin_transaction(); }

/// Commands that change what the connection is, and not data: on a lent connection they would
/// outlast the transaction. (A server allows some of them.)
bool changes_connection(const CommandSpec& spec) {
  switch (spec.id) {
    case RedisCommand::kPing:
    case RedisCommand::kEcho:
    case RedisCommand::kWait:
    case RedisCommand::kTime:
    case RedisCommand::kUnwatch:
    case RedisCommand::kInfo:                   // the backend's own, then
    case RedisCommand::kUnknown: return false;  // a command that was learned from a backend
    default: break;
  }
  const auto to = wire::route_of(spec.id).to;
  return to == RouteClass::kLocal || to == RouteClass::kAdminDenied ||
         (to == RouteClass::kConnectionBound && !spec.flags.has(wire::CommandFlag::kBlocking));
}

/// A command like CONFIG SET, of a user that may: of one server, which can queue it.
bool operates_server(const Session& session, const CommandSpec& spec) {
  return session.user != nullptr && wire::route_of(spec.id).to == RouteClass::kAdminDenied &&
         spec.container != RedisCommand::kAcl && spec.container != RedisCommand::kCluster &&
         spec.id != RedisCommand::kReplconf && spec.id != RedisCommand::kScriptDebug;
}

/// What it does, or tells, is of all backends. (A script that is loaded gets to them in time.)
bool needs_all_backends(const CommandSpec& spec, std::span<const std::string_view> arguments) {
  const auto to = wire::route_of(spec, arguments).to;
  return spec.id != RedisCommand::kScriptLoad &&
         (to == RouteClass::kAllBackends || to == RouteClass::kByCursor);
}

}  // namespace

// Every command of a session that is in a transaction or watches keys comes through here first.
bool RedisDialect::transact(Session& session, const CommandSpec& spec, std::string_view raw) {
  const bool open = session.transaction != nullptr && session.transaction->open;
  switch (spec.id) {
    case RedisCommand::kMulti:
      if (open) return refuse(session, "ERR MULTI calls can not be nested");
      transaction_of(session).open = true;
      transaction_of(session).multi = raw;
      return ok(session);
    case RedisCommand::kExec:
      if (open) return exec(session, raw);
      return tell_exec(session, raw) || refuse(session, "ERR EXEC without MULTI");
    case RedisCommand::kDiscard:
      if (!open) return refuse(session, "ERR DISCARD without MULTI");
      return discard(session);
    case RedisCommand::kWatch:
      if (open) return refuse(session, "ERR WATCH inside MULTI is not allowed");
      return watch(session, spec, raw);
    case RedisCommand::kUnwatch:
      if (!open) return unwatch(session);
      break;
    case RedisCommand::kReset:
    case RedisCommand::kQuit: return answer_locally(session, spec, raw);
    default: break;
  }
  return enqueue(session, spec, raw);
}

void RedisDialect::abort_transaction(Session& session, const CommandSpec* refused) {
  if (session.transaction == nullptr) return;
  if (refused != nullptr && refused->id == RedisCommand::kExec) return drop_transaction(session);
  if (session.transaction->open) session.transaction->aborted = true;
}

/// Ends it, and the watching, without a word to the client.
void RedisDialect::drop_transaction(Session& session) {
  const Transaction& transaction = *session.transaction;
  if (session.pin != nullptr && (transaction.begun || transaction.watching)) {
    say_quietly(session, transaction.begun ? "DISCARD" : "UNWATCH");
  }
  end_transaction(session);
}

bool RedisDialect::refuse_in_transaction(Session& session, std::string_view error) {
  session.transaction->aborted = true;
  return refuse(session, error);
}

/// The one backend of all keys; nullptr without keys.
link::Backend* RedisDialect::backend_of_keys(Session& session, const CommandSpec& spec,
                                             bool& crosses) {
  PoolRuntime& pool = relay_.pools[session.pool];
  const wire::KeyWalk keys(spec, request_.arguments);
  crosses = false;
  if (keys.empty()) return nullptr;
  const auto group_of = [&](std::string_view key) {
    return pool.plan->group_of(key, relay_.backends.for_key(pool, key).number());
  };
  const uint32_t group = group_of(request_.arguments[keys.front()]);
  for (const auto key : keys) {
    crosses = crosses || group_of(request_.arguments[key.index]) != group;
  }
  return &relay_.backends.for_key(pool, request_.arguments[keys.front()]);
}

// The connection of a transaction that has ended is kept until all is answered there. If the next
// one belongs to another backend, it begins after that.
bool RedisDialect::waits_for_pin(Session& session, const link::Backend& backend) {
  if (session.pin == nullptr || session.holds_pin || session.pin->backend() == backend.number()) {
    return false;
  }
  session.wait = Wait::kAnswered;
  return true;
}

bool RedisDialect::watch(Session& session, const CommandSpec& spec, std::string_view raw) {
  bool crosses = false;
  link::Backend& backend = *backend_of_keys(session, spec, crosses);
  if (waits_for_pin(session, backend)) return false;
  const bool elsewhere = session.holds_pin && session.pin->backend() != backend.number();
  if (crosses || elsewhere) return refuse(session, kCrossSlot);
  if (!begin_there(session, backend)) return session.wait == Wait::kNone;
  relay_.requests.forward(session, *session.pin, raw.data(), raw.size(),
                          {.opcode = kWatching, .detail = session.database});
  Transaction& transaction = transaction_of(session);
  transaction.watching = true;
  if (transaction.watches++ == 0) {
    transaction.first_watch = session.pin->pendings().back().slot;
  }
  return true;
}

bool RedisDialect::on_watch_refused(Session& session, uint32_t slot) {
  Transaction* transaction = session.transaction.get();
  if (transaction == nullptr || transaction->watches == 0) return true;
  if (static_cast<int32_t>(slot - transaction->first_watch) < 0) return true;  // of an earlier one
  if (--transaction->watches > 0) return false;
  transaction->watching = false;
  if (!transaction->open) end_transaction(session);
  return true;
}

bool RedisDialect::unwatch(Session& session) {
  if (session.pin == nullptr || session.transaction == nullptr) {
    session.end_transaction();
    return ok(session);
  }
  text_.clear();
  wire::append_command(text_, {"UNWATCH"});
  relay_.requests.forward(session, *session.pin, text_.data(), text_.size(),
                          {.detail = session.database});
  end_transaction(session);
  return true;
}

void RedisDialect::end_transaction(Session& session) {
  session.end_transaction();
  relay_.lent.unpin(session);
}

bool RedisDialect::discard(Session& session) {
  const Transaction& transaction = *session.transaction;
  if (session.pin != nullptr && (transaction.begun || transaction.watching)) {
    text_.clear();
    wire::append_command(text_, {transaction.begun ? "DISCARD" : "UNWATCH"});
    relay_.requests.forward(session, *session.pin, text_.data(), text_.size(),
                            {.detail = session.database});
  } else {
    ok(session);
  }
  end_transaction(session);
  return true;
}

bool RedisDialect::exec(Session& session, std::string_view raw) {
  Transaction& transaction = *session.transaction;
  if (transaction.aborted) {
    if (!transaction.begun && relay_.facts.pool_monitors[session.pool] != 0) {
      show_as_empty(session, raw);
    }
    drop_transaction(session);
    return refuse(session, kAborted);
  }
  if (transaction.watch_lost) {
    relay_.output.reply(session, session.flavor == link::Flavor::kResp3 ? "_\r\n" : "*-1\r\n");
    end_transaction(session);
    return true;
  }
  if (!session.holds_pin && transaction.queued.empty()) {
    const auto own = std::move(transaction.own);
    end_transaction(session);
    tell_exec(session, "*0\r\n", own, raw);
    return true;
  }
  if (!transaction.begun) {
    // No key has chosen a backend, or WATCH has and nothing with a key came: the one that watches,
    // or the first, where scripts without keys run.
    link::Backend& backend = session.pin != nullptr  // if only until all is answered there
                                 ? relay_.backends[session.pin->backend()]
                                 : first_backend(relay_.pools[session.pool]);
    if (!begin_there(session, backend)) {
      if (session.wait != Wait::kNone) return false;
      end_transaction(session);  // it was refused, and nothing of it will run
      return true;
    }
  }
  if (!transaction.own.empty()) {
    exec_there(session, raw);
    return false;
  }
  relay_.requests.forward(session, *session.pin, raw.data(), raw.size(),
                          {.is_write = true, .detail = session.database});
  end_transaction(session);
  return true;
}

// A client says MONITOR, and no server has heard of this transaction, which comes to nothing: it is
// shown as one of no commands, as a server would show it.
void RedisDialect::show_as_empty(Session& session, std::string_view exec) {
  link::Backend& any = relay_.backends.any(relay_.pools[session.pool], session);
  link::Link* link = relay_.links.for_question(any);
  if (link == nullptr) return;
  relay_.requests.forward_quietly(session, *link, session.transaction->multi, link->database());
  relay_.requests.forward_quietly(session, *link, exec, link->database());
}

// It waits for EXEC, or for a key that chooses the backend. What will not be executed is answered
// alone.
bool RedisDialect::hold_in_transaction(Session& session, const CommandSpec& spec,
                                       std::string_view raw) {
  Transaction& transaction = *session.transaction;
  if (transaction.aborted || transaction.watch_lost) {
    relay_.output.reply(session, "+QUEUED\r\n");
    return true;
  }
  transaction.held_bytes += sizeof(std::string) + raw.size();
  if (transaction.held_bytes > relay_.pools[session.pool].plan->limits.max_split) {
    return refuse_in_transaction(session, kTooLarge);
  }
  if (is_own(session, spec)) {
    transaction.own.push_back({transaction.queue_length, std::string(raw)});
  } else {
    transaction.queued.emplace_back(raw);
    if (spec.id == RedisCommand::kConfigGet)
      transaction.own.push_back({transaction.queue_length, {}});
    note_script_command(session, spec);
    const bool by_name = spec.id == RedisCommand::kEvalsha || spec.id == RedisCommand::kEvalshaRo;
    if (by_name) transaction.scripts.insert(base::lower(request_.arguments[1]));
  }
  ++transaction.queue_length;
  relay_.output.reply(session, "+QUEUED\r\n");
  return true;
}

// A command of an open transaction.
bool RedisDialect::enqueue(Session& session, const CommandSpec& spec, std::string_view raw) {
  Transaction& transaction = *session.transaction;
  if (spec.flags.has(wire::CommandFlag::kNoMulti)) {
    return refuse_in_transaction(session, "ERR Command not allowed inside a transaction");
  }
  const bool is_config_get = spec.id == RedisCommand::kConfigGet;
  constexpr size_t kMostLists = 16;  // each may be long, and all are in memory at once
  const size_t most = spec.id == RedisCommand::kClientList ? kMostLists : limits::kOwnInTransaction;
  if (transaction.own.size() >= most && !transaction.aborted &&
      (is_config_get || is_own(session, spec))) {
    return refuse_in_transaction(session, "ERR too many commands of this kind in a MULTI");
  }
  if (is_own(session, spec)) return hold_in_transaction(session, spec, raw);
  const std::vector<cluster::BackendId>& members = relay_.pools[session.pool].plan->members;
  const bool one_backend = members.size() == 1;
  if (changes_connection(spec) && !(one_backend && operates_server(session, spec))) {
    return refuse_in_transaction(
        session, std::string("ERR '").append(spec.name).append("' is not queued by this proxy"));
  }
  if (!one_backend && needs_all_backends(spec, request_.arguments)) {
    return refuse_in_transaction(session, std::string("ERR '").append(spec.name).append(
                                              "' is about all backends, and a transaction is on "
                                              "one of them"));
  }
  transaction.writes = transaction.writes || may_replicate(session, spec);
  const wire::KeyWalk keys(spec, request_.arguments);
  if (keys.error() == wire::KeyError::kAskServer && !one_backend) {
    return refuse_in_transaction(
        session, std::string("ERR the keys of '").append(spec.name).append("' cannot be told"));
  }
  bool crosses = false;
  link::Backend* backend = backend_of_keys(session, spec, crosses);
  if (backend == nullptr && session.holds_pin) {
    backend = relay_.backends.find(session.pin->backend());
  } else if (backend == nullptr && one_backend) {
    backend = relay_.backends.find(members.front());
  }
  if (backend != nullptr && waits_for_pin(session, *backend)) return false;
  const bool elsewhere =
      backend != nullptr && session.holds_pin && session.pin->backend() != backend->number();
  if (crosses || elsewhere) return refuse_in_transaction(session, kCrossSlot);
  if (backend == nullptr || transaction.aborted || transaction.watch_lost) {
    return hold_in_transaction(session, spec, raw);
  }
  if (spec.categories.has(wire::AclCategory::kScripting)) {
    switch (prepare_script(session, spec, *backend)) {
      case Prepared::kReady: break;
      case Prepared::kWait: return false;
      case Prepared::kRefused: transaction.aborted = true; return true;
    }
    note_script_command(session, spec);
  }
  if (!begin_there(session, *backend)) {
    if (session.wait == Wait::kNone) transaction.aborted = true;
    return session.wait == Wait::kNone;
  }
  if (is_config_get) {
    transaction.own.push_back({transaction.queue_length, {}});
    forward_config_get(session, *session.pin, raw);  // a server that refused MULTI answers at once
  } else {
    relay_.requests.forward(session, *session.pin, raw.data(), raw.size(),
                            {.detail = session.database});
  }
  if (!form_of(spec).is_known) session.pin->fences.ran_unknown = true;
  ++transaction.queue_length;
  return true;
}

// Pins a connection to `backend` and tells it what it has missed. False: the session has to wait,
// or was refused.
bool RedisDialect::begin_there(Session& session, link::Backend& backend) {
  switch (relay_.links.pin(session, backend)) {
    case PinResult::kWait: return false;
    case PinResult::kUnavailable: refuse_pick(session, backend); return false;
    case PinResult::kAllLent: refuse(session, Links::all_lent_error(backend)); return false;
    case PinResult::kPinned: break;
  }
  session.holds_pin = true;
  if (relay_.links.waits_for(session, *session.pin)) return false;
  relay_.requests.select_database(*session.pin, session.database);
  Transaction& transaction = transaction_of(session);
  if (!transaction.open || transaction.begun) return true;
  transaction.begun = true;
  load_queued_scripts(session);
  invalidations_.say_caching(session, *session.pin);
  relay_.requests.forward_quietly(session, *session.pin, transaction.multi, session.database);
  for (const std::string& command : transaction.queued) {
    relay_.requests.forward_quietly(session, *session.pin, command, session.database);
  }
  if (!transaction.queued.empty()) session.pin->fences.ran_unknown = true;  // scripts, mostly
  transaction.queued.clear();
  return true;
}

void RedisDialect::say_quietly(Session& session, std::string_view command) {
  std::string bytes;
  wire::append_command(bytes, {command});
  relay_.requests.forward_quietly(session, *session.pin, bytes, session.database);
}

// What was queued is refused by the server itself, at EXEC. Keys that were to be watched there are
// not: they count as changed, and the connection is of no more use.
void RedisDialect::on_pin_moved(Session& session) {
  if (session.transaction == nullptr || session.transaction->begun) return;
  on_pin_lost(session);
  relay_.lent.unpin(session);
}

void RedisDialect::on_pin_lost(Session& session) {
  if (session.transaction == nullptr) return;
  Transaction& transaction = *session.transaction;
  if (transaction.begun) transaction.aborted = true;
  if (transaction.watching) transaction.watch_lost = true;
  transaction.begun = transaction.watching = false;
}

}  // namespace quorate::relay
