#include "proxy/redis/large_commands.h"

#include <algorithm>
#include <memory>

#include "backends/wire/learned_call.h"
#include "backends/wire/route_class.h"
#include "consensus/base/release.h"
#include "consensus/base/text.h"
#include "proxy/redis/common/backend_queries.h"
#include "proxy/redis/common/queued_commands.h"
#include "proxy/redis/prefixes/target_pools.h"
#include "proxy/relay/shared/reserved_keys.h"

namespace quorate::redis {

using wire::CommandSpec;
using wire::RedisCommand;
using wire::RouteClass;

namespace {

/// Returns true if the command will probably end within limits::kModerateCommandBytes.
bool seems_moderate(const wire::Request& start, std::string_view rest) {
  constexpr size_t kShortOptions = 4;  // as in SET key value EX 10 NX
  const size_t left = static_cast<size_t>(start.declared_count) - start.arguments.size();
  const size_t average = start.size / start.arguments.size() + 1;
  size_t next = average;
  if (const size_t end = rest.find('\r'); rest.starts_with('$') && end != rest.npos) {
    next = base::parse_integer<size_t>(rest.substr(1, end - 1)).value_or(average);
  }
  const size_t like_next = left - std::min(left - 1, kShortOptions);
  return start.size + like_next * std::max(next, average) <= limits::kModerateCommandBytes;
}

/// Returns true if the command has one key, and the pool of that key needs no look at the rest.
bool may_stream_by_rules(const Core& relay, const Command& command) {
  const Session& session = command.session;
  const uint8_t key = wire::lone_key_of(command.spec.id);
  if (key == 0 || key != command.spec.single_key || key >= command.arguments.size()) return false;
  const PoolPlan& listener_pool = *relay.pools[session.listener_pool].plan;
  const TargetPool target = target_pool_of(listener_pool, command.arguments[key]);
  if (target == TargetPool{listener_pool.id}) return true;
  const PoolPlan& pool = *relay.pools[target.pool].plan;
  return !refusal_for(relay, session, target) && !pool.is_quorum() && !pool.by_slot &&
         pool.limits.max_value >= listener_pool.limits.max_value && session.tracking == nullptr;
}

/// Returns true if no key of the command can be among the arguments that are still to come.
bool shows_all_keys(const Command& command) {
  const size_t shown = command.arguments.size();
  if (wire::route_of(command.spec.id).to == RouteClass::kSplitSet) {
    const std::string_view count = command.raw.substr(1, command.raw.find('\r') - 1);
    return base::parse_integer<size_t>(count) == shown + 1 && shown % 2 == 0;
  }
  if (command.spec.id == RedisCommand::kSmove) return shown > 2;
  if (!runs_script(command.spec) || shown < 3) return false;
  return base::parse_integer<size_t>(command.arguments[2]).value_or(shown) <= shown - 3;
}

/// Returns true if a filter may replace a command of the session.
bool may_have_listed_keys(const Core& relay, const Session& session) {
  return relay.values.of_any_key(session, "") ||
         relay.values.any_target(*relay.pools[session.listener_pool].plan, &PoolPlan::has_leases);
}

/// Returns true if the start of the command does not rule out a key that a filter must see.
bool may_name_listed_key(const Core& relay, const Command& command) {
  const uint8_t key = command.spec.single_key;
  if (key == 0 || key >= command.arguments.size())
    return may_have_listed_keys(relay, command.session);
  const std::string_view name = command.arguments[key];
  const relay::ListedKey listed = relay.values.find(command.session, name);
  return listed || relay.pools[listed.pool].plan->has_lease(name);
}

}  // namespace

DispatchResult LargeCommands::begin(Session& session, const wire::Request& start,
                                    std::string_view raw, std::string_view rest) {
  const CommandSpec* spec = start.arguments.empty() ? nullptr : wire::find_command(start.name());
  if (spec == nullptr) return collect(session, spec, start, raw);
  const Command command{session, *spec, start.arguments, raw};
  if (must_collect(command)) return collect(session, spec, start, raw);
  if (const auto count = static_cast<size_t>(start.declared_count); !spec->accepts_count(count)) {
    if (wire::server_may_accept({spec, wire::CommandError::kWrongArity}, count)) {
      return collect(session, spec, start, raw);
    }
    const DispatchResult refused = replies_.refuse_arity(session, *spec);
    read_rest(session, start, Sink::kNowhere);
    return refused;
  }
  link::Backend* backend = target_of(command);
  if (backend == nullptr) return collect(session, spec, start, raw);
  // A complete command can take a main link.
  if (!backend->has_free(link::LinkKind::kSide, session.flavor) && seems_moderate(start, rest)) {
    const DispatchResult collecting = collect(session, spec, start, raw);
    session.large->may_stream = true;
    return collecting;
  }
  link::Link* link = nullptr;
  if (const Stop stop = pick(command, *backend, link)) {
    if (stop->is_done()) read_rest(session, start, Sink::kNowhere);
    return *stop;
  }
  read_rest(session, start, Sink::kLink);
  upload(command, *link);
  return kDone;
}

DispatchResult LargeCommands::stream_held(Session& session) {
  session::LargeInput& large = *session.large;
  wire::Request start;
  const char* begin = large.held.data();
  wire::frame_request(begin, begin + std::min(large.held.size(), 2 * limits::kReadBytes), {},
                      start);
  const Command command{session, *wire::find_command(start.name()), start.arguments, large.held};
  // A reload or CLIENT PAUSE may have come since the command began.
  link::Backend* backend = must_collect(command) ? nullptr : target_of(command);
  link::Link* link = nullptr;
  const Stop stop = backend != nullptr ? pick(command, *backend, link) : std::nullopt;
  if (stop && !stop->is_done()) return *stop;
  large.may_stream = false;
  if (backend == nullptr) return kDone;
  large.sink = link != nullptr ? Sink::kLink : Sink::kNowhere;
  if (link != nullptr) upload(command, *link);
  large.reservation.clear();
  base::release(large.held);
  return kDone;
}

Stop LargeCommands::pick(const Command& command, link::Backend& backend, link::Link*& link) {
  if (backend.lacks_copies() &&
      needs_copies(*relay_.pools[backend.pool()].plan, command.spec, command.arguments)) {
    if (const Stop stop = replies_.check_copies(command.session, backend)) return stop;
  }
  return databases_.pick(command.session, backend, Use::kLarge, link);
}

void LargeCommands::upload(const Command& command, link::Link& link) {
  Session& session = command.session;
  const uint32_t slot = session.slots.next();
  relay_.requests.before_command(link, may_write(command.spec) && !follows_caching(session));
  relay_.uploads.begin(session, link, command.raw,
                       {.is_write = may_write(command.spec),
                        .detail = session.database,
                        .runs_script = runs_script(command.spec)});
  if (session.restricted) write_filter_.on_upload(command, slot);
  workload_.record_start(command);
  // Other commands may have further keys in the bytes that are still to come.
  if (link.is_lent() && command.spec.single_key != 0) {
    link.pendings().back().needs_no_acks =
        is_exempt_from_acks(*relay_.backends.pool_of(link).plan, command);
  }
  if (relay_.backends.of(link).pool() != session.listener_pool && may_write(command.spec)) {
    session.has_uncounted_write = true;
  }
}

bool LargeCommands::must_collect(const Command& command) const {
  const Session& session = command.session;
  if (session.is_canary || !users_.may_stream(command)) return true;
  // A Redis Cluster can redirect the command, which is then sent again.
  if (relay_.pools[session.pool].plan->by_slot) return true;
  // A script is refused by its name and its arguments.
  if (runs_script(command.spec) && relay_.pools[session.pool].plan->fails_over) return true;
  const auto is_own_key = [](std::string_view word) {
    return word.starts_with(cluster::kReservedKeyPrefix);
  };
  if (std::ranges::any_of(command.arguments, is_own_key)) return true;
  if (session.routes_keys && !may_stream_by_rules(relay_, command)) return true;
  if ((session.has_policies || session.routes_keys) && may_name_listed_key(relay_, command))
    return true;
  // These commands may name another database.
  if (command.spec.id == RedisCommand::kCopy || command.spec.id == RedisCommand::kMove) return true;
  return in_multi(session) || follows_caching(session) || relay_.pauses.holds_writes(session.pool);
}

link::Backend* LargeCommands::target_of(const Command& command) {
  const CommandSpec& spec = command.spec;
  const Arguments arguments = command.arguments;
  PoolRuntime& pool = relay_.pools[command.session.pool];
  const auto to = wire::route_of(spec, arguments).to;
  const bool by_one_key =
      to == RouteClass::kByKey && spec.single_key != 0 && spec.single_key < arguments.size();
  // In a pool with reserved keys, every key must be seen. must_collect() has checked those that
  // have come, and that is enough in a pool that uses no key of its own.
  const bool needs_whole_command = relay::uses_reserved_keys(*pool.plan) ||
                                   (pool.plan->is_clustered && !shows_all_keys(command));
  const bool any_key_will_do = pool.plan->nodes.size() == 1 && !needs_whole_command &&
                               (to == RouteClass::kByKey || is_split(to));
  if (by_one_key)
    return &relay_.backends.for_client_key(command.session, arguments[spec.single_key]);
  return any_key_will_do ? &relay_.backends[pool.plan->nodes.front()] : nullptr;
}

bool LargeCommands::splits_plainly(const Session& session, const CommandSpec& spec) const {
  return is_split(wire::route_of(spec.id).to) && !session.restricted &&
         session.tracking == nullptr && !relay_.pauses.any();
}

Stop LargeCommands::try_to_split(Session& session, const session::LargeInput& large) {
  // The start of the command frames as an incomplete command, with its first arguments.
  wire::Request start;
  const std::string_view raw = large.held;
  wire::frame_request(raw.data(), raw.data() + std::min(raw.size(), limits::kKiB), {}, start);
  const CommandSpec* spec = start.arguments.empty() ? nullptr : wire::find_command(start.name());
  if (spec == nullptr || !splits_plainly(session, *spec) || relay_.primaries.any_lacks_copies())
    return std::nullopt;
  const PoolPlan& pool = *relay_.pools[session.pool].plan;
  const bool has_own_keys = relay::has_reserved_keys(pool);
  if (has_own_keys && raw.contains(cluster::kReservedKeyPrefix)) return std::nullopt;
  const wire::Route route = wire::route_of(spec->id);
  const uint32_t step = route.to == RouteClass::kSplitSet ? 2 : 1;
  if (large.arguments <= step || (large.arguments - 1) % step != 0) return std::nullopt;
  session.last_command = static_cast<uint16_t>(spec->id);
  return split_.send_unframed({session, *spec, Arguments(start.arguments).first(1), raw}, route,
                              step, large.arguments);
}

session::LargeInput::Cost LargeCommands::cost_of(const Session& session,
                                                 const CommandSpec* spec) const {
  const PoolPlan& pool = *relay_.pools[session.pool].plan;
  // The view of an argument takes 16 bytes. Blocking commands and quorum pools copy each key.
  if (pool.is_quorum()) return {static_cast<uint32_t>(copies_of_command(pool)), 128};
  if (session.routes_keys) {  // the costliest pool may get the command
    size_t copies =
        3 + (spec != nullptr && spec->first_key_spec != nullptr ? 0 : pool.nodes.size());
    for (const relay::PrefixPlan& rule : pool.prefixes) {
      copies = std::max(copies, copies_of_command(*relay_.pools[rule.target_pool].plan));
    }
    return {static_cast<uint32_t>(copies), 128};
  }
  if (spec == nullptr) return {3, 48};
  if (splits_plainly(session, *spec)) return {pool.by_slot ? 3u : 1u, 6};
  if (spec->flags.has(wire::CommandFlag::kBlocking)) return {3, 128};
  const RouteClass to = wire::route_of(spec->id).to;
  const bool may_go_to_all = to == RouteClass::kAllBackends || to == RouteClass::kAdminDenied ||
                             spec->subcommand_count != 0;
  return {3 + (may_go_to_all ? static_cast<uint32_t>(pool.nodes.size()) : 0), 48};
}

DispatchResult LargeCommands::collect(Session& session, const CommandSpec* spec,
                                      const wire::Request& start, std::string_view raw) {
  read_rest(session, start, Sink::kHold);
  session.large->held = raw;
  session.large->arguments = start.arguments.size();
  session.large->cost = cost_of(session, spec);
  // The codec's result, and the changed command with its arguments and its note.
  if (may_have_listed_keys(relay_, session)) {
    session.large->cost.per_byte += 2;
    session.large->cost.per_argument += 96;
  }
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
