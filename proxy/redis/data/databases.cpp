#include "proxy/redis/data/databases.h"

#include <algorithm>
#include <string>

#include "backends/redis/handshake.h"
#include "backends/wire/key_walk.h"
#include "consensus/base/text.h"
#include "proxy/redis/common/backend_queries.h"

namespace quorate::redis {

using wire::RedisCommand;

namespace {

constexpr std::string_view kOutOfRange = "ERR DB index is out of range";

}  // namespace

DispatchResult Databases::select(const Command& command) {
  Session& session = command.session;
  const auto index = base::parse_integer<int64_t>(command.arguments[1]);
  if (!index) return replies_.refuse(session, "ERR value is not an integer or out of range");
  if (*index < INT32_MIN || *index > INT32_MAX) {
    return replies_.refuse(
        session, "ERR value is out of range, value must between -2147483648 and 2147483647");
  }
  PoolRuntime& pool = relay_.pools[session.pool];
  if (*index >= 0 && has_one_database(relay_, *pool.plan)) {
    if (*index == pool.plan->limits.database) return replies_.ok(session);
    close_after_select(session);
    relay_.meter.expect_refusal(link::RefusalReason::kDatabase);
    return replies_.refuse(session, kOutOfRange);
  }
  if (*index < 0 || *index >= link::kOpenDatabase) return replies_.refuse(session, kOutOfRange);
  const auto database = static_cast<uint16_t>(*index);
  if (database != 0) {
    // One backend decides whether the database exists. The other backends are asked at first use.
    link::Backend& backend = relay_.backends.any(pool, session);
    if (!backend.databases.contains(database)) {
      // After a lost SELECT, many clients would continue in the wrong database.
      const bool is_refused = failed_.has(session) && !failed_.is_lost(session);
      const DispatchResult progress = verify(session, backend, database);
      if (progress.is_done() && !is_refused) session.closing = true;
      if (is_refused && pool.plan->by_slot) close_after_select(session);
      return progress;
    }
  }
  session.database = link::with_database(session.database, database);
  return replies_.ok(session);
}

void Databases::close_after_select(Session& session) {
  relay_.clients.report_limit(session, link::ClientLimit::kDatabase,
                              "the client was closed, because it has selected another database");
  session.closing = true;
}

Stop Databases::check_target(const Command& command) {
  Session& session = command.session;
  const auto names_database = [&] {
    if (command.spec.id != RedisCommand::kCopy) {
      return has_trait(command.spec.id, wire::CommandTrait::kNamesDatabase);
    }
    return std::ranges::any_of(command.arguments.subspan(3),
                               [](std::string_view one) { return wire::is_option(one, "DB"); });
  };
  if (!names_database()) return std::nullopt;
  if (!relay_.pools.plan().names_databases(*relay_.pools[session.pool].plan)) return std::nullopt;
  const bool is_here = command.spec.id == RedisCommand::kMove && command.arguments[2] == "0";
  if (!is_here) relay_.meter.expect_refusal(link::RefusalReason::kDatabase);
  return replies_.refuse_and_abort(
      session, is_here ? "ERR source and destination objects are the same" : kOutOfRange);
}

Stop Databases::pick(Session& session, link::Backend& backend, Use use, link::Link*& link) {
  const auto picked = relay_.links.pick(session, backend, use, link);
  if (picked.result != Pick::kLink) return replies_.check(session, backend, picked);
  if (session.database != link->redis.database) [[unlikely]] {
    if (!backend.databases.contains(session.database)) {
      if (failed_.has(session)) return replies_.refuse_unavailable(session, backend);
      return try_select(session, *link, link::database_of(session.database));
    }
    relay_.requests.select_database(*link, session.database);
  }
  if (session.has_lent) [[unlikely]]
    invalidations_.send_caching(session, *link);
  return std::nullopt;
}

Stop Databases::require(Session& session, link::Backend& backend) {
  if (backend.databases.contains(session.database)) return std::nullopt;
  return verify(session, backend, link::database_of(session.database));
}

DispatchResult Databases::verify(Session& session, link::Backend& backend, uint16_t database) {
  link::Link* link = failed_.has(session) ? nullptr : relay_.links.for_question(backend);
  if (link == nullptr) return replies_.refuse_unavailable(session, backend);
  return try_select(session, *link, database);
}

DispatchResult Databases::try_select(Session& session, link::Link& link, uint16_t database) {
  std::string command;
  append_select(command, database);
  link.redis.database = link::with_database(link.redis.database, link::kOpenDatabase);
  ask(session, link, command, database);
  return Wait::kQuestion;
}

void Databases::on_answer(Session* session, link::Link& link, const link::Pending& question,
                          std::string_view answer) {
  if (answer.starts_with('+')) {
    const auto database = static_cast<uint16_t>(question.detail);
    if (link::database_of(link.redis.database) == link::kOpenDatabase) {
      link.redis.database = link::with_database(link.redis.database, database);
    }
    relay_.backends.of(link).databases.add(database);
  } else if (session != nullptr) {
    failed_.on_error(*session, answer);
  }
}

}  // namespace quorate::redis
