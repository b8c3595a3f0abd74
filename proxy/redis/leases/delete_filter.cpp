#include "proxy/redis/leases/delete_filter.h"

#include <algorithm>
#include <vector>

#include "backends/link/error_replies.h"
#include "backends/redis/handshake.h"
#include "backends/redis/lease_script.h"
#include "backends/wire/key_walk.h"
#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"
#include "proxy/redis/leases/lease_classes.h"
#include "proxy/redis/prefixes/target_pools.h"

namespace quorate::redis {

namespace {

constexpr std::string_view kKeysOfPurgeStep = "500";

/// Returns one pattern for all listed keys and their records. It may match other keys, too.
std::string purge_pattern(const std::vector<std::string>& prefixes) {
  std::string_view shared = prefixes.empty() ? std::string_view() : prefixes.front();
  for (const std::string& prefix : prefixes) {
    while (!prefix.starts_with(shared)) shared.remove_suffix(1);
  }
  std::string pattern = "*";
  for (const char byte : shared) pattern.append({'\\', byte});
  return shared.empty() ? pattern : pattern + '*';
}

/// Returns false unless `reply` is a reply to SCAN. Appends its keys that have leases.
bool read_purge_scan(const PoolPlan& pool, std::string_view reply, std::string& cursor,
                     std::vector<std::string_view>& keys) {
  wire::RespCursor elements(reply);
  wire::RespElement element;
  if (!elements.read(element) || !element.is_array() || !elements.read(element)) return false;
  cursor = element.text;
  if (!elements.read(element) || !element.is_array()) return false;
  while (elements.read(element)) {
    const std::string_view key = placing_key(element.text);
    if (pool.has_lease(key) && !key.starts_with(cluster::kReservedKeyPrefix)) keys.push_back(key);
  }
  return true;
}

}  // namespace

// --- clients' commands ---

template <class Visit>
void DeleteFilter::for_each_key(const Command& command, Visit visit) {
  const Session& session = command.session;
  const PoolPlan& listener_pool = *relay_.pools[session.listener_pool].plan;
  for (const wire::KeyPosition position : wire::KeyWalk(command.spec, command.arguments)) {
    const std::string_view name = command.arguments[position.index];
    const TargetPool target = target_pool_of(listener_pool, name);
    if (target.unserved != nullptr || !relay_.pools[target.pool].plan->has_lease(name)) continue;
    if (!visit(Key{target.pool, link::database_of(session.database), name})) return;
  }
}

DispatchResult DeleteFilter::run(const Command& command, const Next& next) {
  using enum wire::RedisCommand;
  Session& session = command.session;
  if (command.spec.id == kDel || command.spec.id == kUnlink) return run_delete(command, next);
  if (command.spec.id == kExec && session.hooks != nullptr) return run_exec(command, next);
  if (names_channels(command.spec)) return next(command);
  const bool writes = may_write(command.spec);
  if (!writes && kept_.empty()) return next(command);

  Stop stop;
  for_each_key(command, [&](const Key& key) {
    if (writes) note_write(key);
    if (kept_.empty()) return true;
    link::Backend& owner = relay_.backends.for_only_key(relay_.pools[key.pool], key.name);
    if (const auto pick = admit(owner, key); pick.result != Pick::kLink)
      stop = replies_.check(session, owner, pick);
    return !stop;
  });
  if (!stop) return next(command);
  if (stop->is_done()) abort_transaction(session);
  return *stop;
}

DispatchResult DeleteFilter::run_delete(const Command& command, const Next& next) {
  Session& session = command.session;
  std::string note;
  for_each_key(command, [&note](const Key& key) {
    append_to_note(note, key);
    return true;
  });
  if (note.empty()) return next(command);
  const auto pass = [&] { return next(command); };
  if (!in_multi(session)) return send_delete(session, note, pass);

  if (session.own_hooks().exec_note_of(*this).size() + note.size() >
      relay_.pools[session.listener_pool].plan->limits.max_split) {
    return replies_.refuse_and_abort(session, "ERR the transaction is larger than max_split");
  }
  // Unlike queue_with_note(), this also notes the deletes of a transaction that is aborted.
  const DispatchResult progress = send_delete(session, note, pass);
  if (progress.is_done()) session.hooks->exec_note_of(*this).append(note);
  return progress;
}

DispatchResult DeleteFilter::run_exec(const Command& command, const Next& next) {
  Session& session = command.session;
  if (!in_multi(session)) return next(command);
  const std::string note = session.hooks->exec_note_of(*this);
  const uint32_t slot = session.slots.next();
  const DispatchResult progress = next(command);
  // With close_on_failure, a refused EXEC gets no reply, and so no hook.
  if (progress.is_done() && session.slots.next() == slot)
    on_failure(note, link::Failure::kUnavailable);
  return progress;
}

void DeleteFilter::on_link_closing(const link::Link& link, relay::LinkLoss) {
  const Session* owner = link.is_lent() ? relay_.clients.find_live(link.owner) : nullptr;
  if (owner != nullptr && in_multi(*owner)) link_lost_at_[link.backend()] = relay_.turn.now();
}

void DeleteFilter::on_failure(std::string_view note, link::Failure failure) {
  if (failure != link::Failure::kClientExecabort) return DeleteReplay::on_failure(note, failure);
  // EXECABORT does not tell whether a server or the client was at fault.
  keep_after_trouble(note);
}

void DeleteFilter::keep_after_trouble(std::string_view note) {
  while (!note.empty()) {
    const Key key = take_from_note(note);
    PoolRuntime& pool = relay_.pools[key.pool];
    if (pool.is_gone) continue;
    const link::Backend& owner = relay_.backends.for_only_key(pool, key.name);
    const base::Instant trouble = std::max(owner.refused_at, link_lost_at_[owner.number()]);
    if (!owner.available() || kept_.may_have(owner.number()) ||
        relay_.turn.now() < trouble + owner.limits().wait_limit()) {
      keep(key, true);
    }
  }
}

std::string_view DeleteFilter::on_reply(Session&, std::string_view note, std::string_view reply) {
  // A server may refuse a script only inside the reply to EXEC.
  if (refuses_lease_call(reply) ||
      (reply.starts_with('*') &&
       std::ranges::any_of(link::inner_errors(reply), link::is_about_server))) {
    on_failure(note, link::Failure::kRefused);
  } else if (reply.empty()) {  // the client wants no reply, so nobody has looked into it
    keep_after_trouble(note);
  }
  return reply;
}

std::string_view DeleteFilter::on_too_large(Session&, std::string_view note, link::ClientLimit) {
  keep_after_trouble(note);
  return "-ERR the reply to a delete under lease_prefixes is too large; the command was "
         "executed\r\n";
}

// --- replaying ---

void DeleteFilter::begin(link::Link& link, Replay& replay) {
  const relay::KeptDeletes::Batch& batch = replay.batch;
  if (!relay_.backends.of(link).databases.contains(batch.database))
    return send_step(link, replay, kSelect);
  const std::vector<std::string_view> keys(batch.keys.begin(), batch.keys.end());
  send_step(link, replay, batch.is_purge() ? kScan : kDelete, keys);
}

void DeleteFilter::send_step(link::Link& link, Replay& replay, Step step,
                             std::span<const std::string_view> keys) {
  const PoolPlan& pool = *relay_.backends.pool_of(link).plan;
  std::string request;
  if (step == kSelect) {
    append_select(request, replay.batch.database);
    link.redis.database = link::with_database(link.redis.database, link::kOpenDatabase);
  } else {
    relay_.requests.select_database(link, replay.batch.database);
  }
  if (step == kScan) {
    const std::string pattern = purge_pattern(pool.policies.lease_prefixes);
    wire::append_command(request,
                         {"SCAN", replay.cursor, "MATCH", pattern, "COUNT", kKeysOfPurgeStep});
  } else if (step == kDelete) {
    std::vector<std::string_view> words{"UNLINK"};
    words.insert(words.end(), keys.begin(), keys.end());
    append_lease_call(request, relay_, pool, words);
  }
  replay.step = step;
  send(link, replay, request);
}

void DeleteFilter::on_answer(link::Link* link, Replay& replay, std::string_view reply) {
  // A database that does not exist has no old value.
  if (replay.step == kSelect && reply.starts_with("-ERR DB index is out of range")) return;
  if (reply.starts_with('-')) return fail(replay, reply.substr(1));
  if (replay.step == kDelete && replay.cursor == "0") return;
  if (link == nullptr) return fail(replay, {});
  link::Backend& backend = relay_.backends.of(*link);
  if (replay.step == kSelect) {
    backend.databases.add(replay.batch.database);
    return begin(*link, replay);
  }
  std::vector<std::string_view> keys;
  if (replay.step == kScan &&
      !read_purge_scan(*relay_.pools[backend.pool()].plan, reply, replay.cursor, keys)) {
    return fail(replay, "its reply to SCAN is malformed");
  }
  if (!keys.empty()) return send_step(*link, replay, kDelete, keys);
  if (replay.cursor != "0") send_step(*link, replay, kScan);
}

}  // namespace quorate::redis
