// The part of Transactions for pools with replicas or a migration, where a transaction is sent as
// one request.
#include <string>

#include "backends/wire/resp_write.h"
#include "proxy/redis/common/backend_queries.h"
#include "proxy/redis/common/errors.h"
#include "proxy/redis/common/script_probes.h"
#include "proxy/redis/connection/transactions.h"

namespace quorate::redis {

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
  if (const Stop stop = replies_.check(session, *backend, relay_.links.pin(session, *backend))) {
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
