#include "proxy/redis/leases/lease_filter.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "backends/redis/lease_script.h"
#include "consensus/base/text.h"
#include "proxy/redis/common/backend_queries.h"
#include "proxy/redis/filters/command_hooks.h"
#include "proxy/redis/prefixes/target_pools.h"

namespace quorate::redis {

namespace {

constexpr int64_t kLongestLockMs = 300'000;
constexpr size_t kLockTokenDigits = 32;

bool is_prepare(Arguments arguments) { return wire::is_option(arguments[1], "PREPARE"); }

/// No token has the name of another field of the record.
bool is_lock_token(std::string_view word) {
  return word.size() == kLockTokenDigits && word.find_first_not_of("0123456789abcdef") == word.npos;
}

std::optional<std::string_view> first_leased_key(const PoolPlan& pool, const Command& command,
                                                 const wire::KeyWalk& keys) {
  if (names_channels(command.spec)) return std::nullopt;
  const Arguments arguments = command.arguments;
  for (size_t i = 1; keys.error() == wire::KeyError::kAskServer && i < arguments.size(); ++i) {
    if (pool.has_lease(arguments[i])) return arguments[i];
  }
  for (const wire::KeyPosition key : keys) {
    if (pool.has_lease(arguments[key.index])) return arguments[key.index];
  }
  return std::nullopt;
}

}  // namespace

bool is_lock_command(Arguments arguments) {
  return arguments.size() >= 2 &&
         (is_prepare(arguments) || wire::is_option(arguments[1], "RELEASE"));
}

std::optional<std::string> refusal_of_lock(const Core& relay, const Session& session,
                                           Arguments arguments) {
  if (arguments.size() != 4 && !(arguments.size() == 3 && is_prepare(arguments)))
    return "ERR try QUORATE PREPARE key [milliseconds] or QUORATE RELEASE key token";
  const TargetPool target = target_pool_of(*relay.pools[session.listener_pool].plan, arguments[2]);
  if (auto refusal = refusal_for(relay, session, target)) return refusal;
  if (!relay.pools[target.pool].plan->has_lease(arguments[2]))
    return "ERR only a key under lease_prefixes can be locked";
  if (!is_prepare(arguments) || arguments.size() == 3) return std::nullopt;
  const int64_t time = base::parse_integer<int64_t>(arguments[3]).value_or(0);
  if (time >= 1 && time <= kLongestLockMs) return std::nullopt;
  return fmt::format("ERR the time of a lock must be 1 to {} milliseconds", kLongestLockMs);
}

DispatchResult LeaseFilter::run(const Command& command, const Next& next) {
  Session& session = command.session;
  const PoolPlan& pool = *relay_.pools[session.pool].plan;
  if (!pool.has_leases()) return next(command);
  const wire::KeyWalk keys(command.spec, command.arguments);
  const auto leased = first_leased_key(pool, command, keys);
  if (!leased) return next(command);

  const LeaseClass kind = lease_class_of(command);
  if (kind == LeaseClass::kUnchanged) return next(command);
  if (kind == LeaseClass::kRefused) {
    relay::Tracer::note_key(session, *leased);
    return replies_.refuse_and_abort(
        session,
        fmt::format("ERR '{}' is not available {}on a key under lease_prefixes", command.spec.name,
                    command.spec.id == wire::RedisCommand::kSet ? "with these options " : ""));
  }
  if (kind == LeaseClass::kGet && waits_.is_full()) {
    relay_.primaries.resume_soon();
    return Wait::kPrimary;
  }
  if (const auto refusal = refusal_of_size(command.spec.id, command.arguments.size() - 1))
    return replies_.refuse_and_abort(session, *refusal);
  const DispatchResult progress =
      in_multi(session) ? queue(command, kind, next) : send(command, kind, keys);
  if (kind == LeaseClass::kFill && progress.is_done())
    waits_.forget_miss(session, command.arguments[1]);
  trim_scratch(call_);
  return progress;
}

void LeaseFilter::make_call(const Command& command, LeaseClass kind) {
  const PoolPlan& pool = *relay_.pools[command.session.pool].plan;
  call_.clear();
  if (kind != LeaseClass::kLock) return append_lease_call(call_, relay_, pool, command.arguments);

  wire::Request framed;
  frame_again(command.raw, framed);
  const Arguments given = framed.arguments;
  if (!is_prepare(given)) {
    const std::array words{given[1], given[2], is_lock_token(given[3]) ? given[3] : "-"};
    return append_lease_call(call_, relay_, pool, words);
  }
  const std::string token =
      fmt::format("{:016x}{:016x}", relay_.random.next(), relay_.random.next());
  const std::string time = std::to_string(pool.limits.lease_timeout / std::chrono::milliseconds(1));
  const std::array<std::string_view, 4> words{given[1], given[2], token,
                                              given.size() == 4 ? given[3] : time};
  append_lease_call(call_, relay_, pool, words);
}

FillCounter::Place LeaseFilter::place_of_fill(const Command& command) const {
  using Form = FillCounter::Place::Form;
  const Session& session = command.session;
  FillCounter::Place place{.pool = session.pool, .is_resp3 = is_resp3(session)};
  if (in_multi(session)) place.index = next_index_in(*session.transaction);
  const auto is_nx = [](std::string_view word) { return wire::is_option(word, "NX"); };
  if (command.spec.id == wire::RedisCommand::kSetnx) {
    place.form = Form::kSetnx;
  } else if (command.spec.id == wire::RedisCommand::kSet &&
             std::ranges::any_of(command.arguments.subspan(3), is_nx)) {
    place.form = Form::kSetWithNx;
  }
  place.follows_miss =
      place.form != Form::kPlain && waits_.has_missed(session, command.arguments[1]);
  return place;
}

DispatchResult LeaseFilter::queue(const Command& command, LeaseClass kind, const Next& next) {
  Session& session = command.session;
  make_call(command, kind);
  // A server that is no longer primary queues a script, and refuses its writes only in EXEC.
  session.transaction->runs_script = true;
  const auto pass = [&] { return next({session, command.spec, command.arguments, call_}); };
  if (kind != LeaseClass::kFill) return pass();
  const FillCounter::Place place = place_of_fill(command);
  return queue_with_note(relay_, replies_, session, fill_counter_, place.note(), pass);
}

DispatchResult LeaseFilter::send(const Command& command, LeaseClass kind,
                                 const wire::KeyWalk& keys) {
  Session& session = command.session;
  const cluster::PoolId id = session.pool;
  PoolRuntime& pool = relay_.pools[id];
  link::Backend* backend = nullptr;
  for (const wire::KeyPosition key : keys) {
    link::Backend& owner = relay_.backends.for_only_key(pool, command.arguments[key.index]);
    if (backend != nullptr && backend != &owner) {
      const DispatchResult progress = splitter_.send(command);
      relay_.pools.switch_pool(session, id);
      return progress;
    }
    backend = &owner;
  }
  const auto pass = [&] { return forward(command, kind, *backend); };
  if (kind != LeaseClass::kFill) return pass();
  const FillCounter::Place place = place_of_fill(command);
  return send_with_hook(session, fill_counter_, place.note(), pass);
}

DispatchResult LeaseFilter::forward(const Command& command, LeaseClass kind,
                                    link::Backend& backend) {
  Session& session = command.session;
  link::Link* link = nullptr;
  const Use use = relay::Links::use_for(session, backend, command.raw);
  if (const Stop stop = databases_.pick(session, backend, use, link)) return *stop;

  const wire::CommandForm form = command.form();
  relay::RequestTraits traits{.is_write = may_write(command.spec), .detail = session.database};
  std::string_view request = command.raw;
  if (kind == LeaseClass::kGet) {
    traits.shape = relay::kLeasedGet;
  } else {
    make_call(command, kind);
    request = call_;
  }
  if (kind == LeaseClass::kGet || kind == LeaseClass::kScript)
    traits.wrong_types = form.wrong_types;
  before_command(relay_, *link, command);
  const relay::SyncScope checked(relay_.sync_markers, *link, !form.is_known);
  relay_.requests.forward(session, *link, request.data(), request.size(), traits);
  return kDone;
}

}  // namespace quorate::redis
