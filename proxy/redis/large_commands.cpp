#include "proxy/redis/large_commands.h"

#include <memory>

#include "backends/wire/learnt_call.h"
#include "backends/wire/route_class.h"

namespace quorate::redis {

using wire::CommandSpec;
using wire::RedisCommand;
using wire::RouteClass;

Progress LargeCommands::begin(Session& session, const wire::Request& start, std::string_view raw) {
  const CommandSpec* spec = start.arguments.empty() ? nullptr : wire::find_command(start.name());
  if (spec == nullptr) return collect(session, start, raw);
  const Command command{session, *spec, start.arguments, raw};
  if (must_collect(command)) return collect(session, start, raw);
  if (const auto count = static_cast<size_t>(start.declared_count); !spec->accepts_count(count)) {
    if (wire::server_may_accept({spec, wire::CommandError::kWrongArity}, count)) {
      return collect(session, start, raw);
    }
    const Progress refused = replies_.refuse_arity(session, *spec);
    read_rest(session, start, Sink::kNowhere);
    return refused;
  }
  link::Backend* backend = target_of(command);
  if (backend == nullptr) return collect(session, start, raw);
  link::Link* link = nullptr;
  if (const Stop stop = databases_.pick(session, *backend, Use::kLarge, link)) {
    if (stop->is_done()) read_rest(session, start, Sink::kNowhere);
    return *stop;
  }
  read_rest(session, start, Sink::kLink);
  relay_.uploads.begin(session, *link, raw,
                       {.is_write = may_write(*spec), .detail = session.database});
  return kDone;
}

bool LargeCommands::must_collect(const Command& command) const {
  const Session& session = command.session;
  if (!users_.may_stream(command)) return true;
  // A Redis Cluster can redirect the command, which is then sent again.
  if (relay_.pools[session.pool].plan->by_slot) return true;
  // These commands may name another database.
  if (command.spec.id == RedisCommand::kCopy || command.spec.id == RedisCommand::kMove) return true;
  const bool follows_caching = session.tracking != nullptr && session.tracking->caching;
  return in_multi(session) || follows_caching || relay_.pauses.holds_writes(session.pool);
}

link::Backend* LargeCommands::target_of(const Command& command) {
  const CommandSpec& spec = command.spec;
  const Arguments arguments = command.arguments;
  PoolRuntime& pool = relay_.pools[command.session.pool];
  const auto to = wire::route_of(spec, arguments).to;
  const bool by_one_key =
      to == RouteClass::kByKey && spec.single_key != 0 && spec.single_key < arguments.size();
  const bool any_key_will_do = pool.plan->members.size() == 1 &&
                               (to == RouteClass::kByKey || to == RouteClass::kSplitGet ||
                                to == RouteClass::kSplitSet || to == RouteClass::kSplitCount);
  if (by_one_key) return &relay_.backends.for_key(pool, arguments[spec.single_key]);
  return any_key_will_do ? &relay_.backends[pool.plan->members.front()] : nullptr;
}

Progress LargeCommands::collect(Session& session, const wire::Request& start,
                                std::string_view raw) {
  read_rest(session, start, Sink::kHold);
  session.large->held = raw;
  return kDone;
}

void LargeCommands::read_rest(Session& session, const wire::Request& start, Sink sink) {
  session.large = std::make_unique<session::LargeInput>(
      wire::RequestScanner(
          {.count = start.declared_count - static_cast<int64_t>(start.arguments.size()),
           .bulk = session.authenticated
                       ? static_cast<int64_t>(relay_.pools[session.pool].plan->limits.max_value)
                       : limits::kUnauthenticatedBulk,
           .authenticated = session.authenticated}),
      sink);
}

}  // namespace quorate::redis
