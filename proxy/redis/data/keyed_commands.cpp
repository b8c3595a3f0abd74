#include "proxy/redis/data/keyed_commands.h"

#include "backends/redis/modules/module_commands.h"
#include "backends/wire/key_walk.h"
#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"
#include "proxy/redis/common/backend_queries.h"
#include "proxy/redis/common/errors.h"

namespace quorate::redis {

namespace {

/// Returns the bulk strings of a RESP2 array. Other elements are skipped.
std::vector<std::string> bulks_of(std::string_view reply) {
  std::vector<std::string> bulks;
  wire::RespCursor cursor(reply);
  for (wire::RespElement element; cursor.read(element);) {
    if (element.is_bulk()) bulks.emplace_back(element.text);
  }
  return bulks;
}

}  // namespace

DispatchResult KeyedCommands::send(const Command& command) {
  Session& session = command.session;
  const Arguments arguments = command.arguments;
  PoolRuntime& pool = relay_.pools[session.pool];
  if (const auto error = sort_pattern_error(*pool.plan, command)) {
    return replies_.refuse(session, *error);
  }
  const wire::KeyWalk keys(command.spec, arguments);
  if (keys.error() == wire::KeyError::kAskServer) return send_by_getkeys(command);
  const bool is_script = command.spec.categories.has(wire::AclCategory::kScripting);
  // Any server can answer a command with no key or invalid arguments. Scripts without keys all run
  // on one backend, so that a script finds the data that it stored earlier.
  if (keys.empty()) {
    link::Backend& any =
        is_script ? first_backend(relay_, pool) : relay_.backends.any(pool, session);
    return is_script ? scripts_.run(command, any) : forwarder_.send(command, any);
  }
  link::Backend& backend = relay_.backends.for_key(pool, arguments[keys.front()]);
  if (pool.plan->nodes.size() > 1) {
    for (const auto key : keys) {
      if (&relay_.backends.for_key(pool, arguments[key.index]) != &backend) {
        return replies_.refuse(session, kCrossSlot);
      }
    }
  }
  return is_script ? scripts_.run(command, backend) : forwarder_.send(command, backend);
}

DispatchResult KeyedCommands::send_by_getkeys(const Command& command) {
  Session& session = command.session;
  PoolRuntime& pool = relay_.pools[session.pool];
  if (pool.plan->nodes.size() == 1) {
    return forwarder_.send(command, relay_.backends.any(pool, session));
  }
  if (failed_.has(session)) {
    return replies_.refuse_unavailable(session, relay_.backends.any(pool, session));
  }
  const std::vector<std::string>* keys = keys_.find(session);
  if (keys == nullptr) {
    std::vector<std::string_view> question = {"COMMAND", "GETKEYS"};
    question.insert(question.end(), command.arguments.begin(), command.arguments.end());
    std::string bytes;
    wire::append_command(bytes, question);
    if (ask_any_backend(session, bytes)) return Wait::kQuestion;
    return replies_.refuse_unavailable(session, relay_.backends.any(pool, session));
  }
  if (keys->empty() && pool.plan->hides_sharding()) {
    const auto refusal =
        refusal_without_keys(pool.plan->placement.spec(), command.spec, command.arguments);
    if (refusal) return replies_.refuse(session, *refusal);
  }
  link::Backend& backend =
      keys->empty() ? first_backend(relay_, pool) : relay_.backends.for_key(pool, keys->front());
  for (const std::string& key : *keys) {
    if (&relay_.backends.for_key(pool, key) != &backend) {
      return replies_.refuse(session, kCrossSlot);
    }
  }
  return forwarder_.send(command, backend);
}

void KeyedCommands::on_answer(Session* session, link::Link&, const link::Pending&,
                              std::string_view answer) {
  if (session == nullptr) return;
  if (answer.starts_with('-')) return failed_.on_error(*session, answer);
  keys_[*session] = bulks_of(answer);
}

}  // namespace quorate::redis
