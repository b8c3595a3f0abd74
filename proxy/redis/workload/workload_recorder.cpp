#include "proxy/redis/workload/workload_recorder.h"

#include <vector>

#include "backends/wire/key_walk.h"
#include "consensus/base/text.h"
#include "consensus/ring/hash.h"
#include "proxy/redis/prefixes/target_pools.h"

namespace quorate::redis {

namespace {

bool follows_get(const Session& session, Arguments arguments) {
  const auto last = static_cast<wire::RedisCommand>(session.last_command);
  return last == wire::RedisCommand::kMget ||
         (last == wire::RedisCommand::kGet && arguments.size() > 1 &&
          session.last_read_key == fingerprint_of_key(arguments[1]));
}

/// Returns a number that differs between calls of the fast path whose needs differ, or 0 if only
/// needs_of() can tell.
size_t number_of_form(const Session& session, wire::RedisCommand id, Arguments arguments) {
  using enum wire::RedisCommand;
  constexpr size_t kFewArguments = 1000;
  if (id == kSet || id == kSetnx) {
    size_t options =
        follows_get(session, arguments) ? 3 : 1;  // and a bit for the first letter of each
    for (const std::string_view word : arguments.subspan(3)) {
      if (!word.empty() && word[0] > '9') options |= size_t{1} << (word[0] % 32);
    }
    return options;
  }
  const bool has_bounds = id == kBitfield || id == kSscan || id == kHscan || id == kZscan ||
                          id == kSrandmember || id == kHrandfield || id == kZrandmember;
  return has_bounds || arguments.size() > kFewArguments ? 0 : 1;
}

}  // namespace

void WorkloadRecorder::before_dispatch(const Command& command) {
  Session& session = command.session;
  follows_get_ = follows_get(session, command.arguments);
  if (has_trait(command.spec.id, wire::CommandTrait::kRunsScript)) {
    if (command.arguments.size() > 3 && command.arguments[2] != "0")
      relay::Tracer::note_key(session, command.arguments[3]);
  } else if (const wire::KeyWalk keys(command.spec, command.arguments); !keys.empty()) {
    relay::Tracer::note_key(session, command.arguments[keys.front()]);
  } else if (command.spec.id == wire::RedisCommand::kExec && in_multi(session)) {
    relay::Tracer::note_key(session, session.transaction->first_key.start.view());
  }
}

void WorkloadRecorder::record(const Command& command) {
  Session& session = command.session;
  if (!session.is_application()) return;
  PoolRuntime& pool =
      relay_
          .pools[session.routes_keys ? pool_of_first_key(relay_, command) : session.listener_pool];
  add_command(
      {.spec = command.spec,
       .arguments = command.arguments,
       .hash_tag = pool.plan->placement.spec().hash_tag,
       .transaction = session.transaction != nullptr ? &session.transaction->first_key : nullptr,
       .is_queued = in_multi(session),
       .script = script_of(command),
       .follows_get = follows_get_},
      pool.workload);
}

[[gnu::noinline]] void WorkloadRecorder::record_lone_key(const Session& session,
                                                         const wire::CommandSpec& spec,
                                                         Arguments arguments) {
  if (!session.is_application()) return;
  relay::Workload& workload = relay_.pools[session.pool].workload;
  RecentKind& kind = recent_[static_cast<size_t>(spec.id)];
  const size_t form = number_of_form(session, spec.id, arguments);
  if (kind.workload != &workload || kind.form != form || form == 0) [[unlikely]]
    kind = {
        &workload,
        &workload.rows_of({spec.name, needs_of({.spec = spec,
                                                .arguments = arguments,
                                                .follows_get = follows_get(session, arguments)})}),
        form};
  workload.add_call(*kind.rows, arguments[spec.single_key]);
}

void WorkloadRecorder::record_start(const Command& command) {
  const wire::CommandSpec& spec = command.spec;
  // No argument that is still to come is a key of these commands, or a key that others depend on.
  const bool shows_keys = spec.single_key != 0 || is_split(wire::route_of(spec).to) ||
                          (spec.flags.has(wire::CommandFlag::kMovablekeys) &&
                           !wire::KeyWalk(spec, command.arguments).empty());
  std::vector<std::string_view> words(command.arguments.begin(), command.arguments.end());
  words.resize(std::max(words.size(), static_cast<size_t>(std::abs(spec.arity))), "");
  if (shows_keys) return record({command.session, spec, words, command.raw});
  if (!command.session.is_application()) return;
  namespace need = relay::need;
  relay::Workload& workload = relay_.pools[command.session.pool].workload;
  workload.add(workload.begin_call(),
               {spec.name, need::kNoPolicy | need::kNoQuorum | need::kOneShard | need::kComputed},
               relay::pattern_under(""));
}

const ScriptFacts* WorkloadRecorder::script_of(const Command& command) {
  constexpr size_t kMaxScripts = 512;
  const bool loads = command.spec.id == wire::RedisCommand::kScriptLoad;
  if (!loads && !has_trait(command.spec.id, wire::CommandTrait::kRunsScript)) return nullptr;
  const std::string_view word = command.arguments[loads ? 2 : 1];
  const bool by_name = is_evalsha(command.spec.id);
  const cluster::PoolId pool = command.session.listener_pool;
  if (scripts_.size() >= kMaxScripts) scripts_.clear();
  const auto [place, is_new] = scripts_.try_emplace(ring::hash_of(ring::HashKind::kXxh3, word) +
                                                    2 * uint64_t{pool} + (by_name ? 1 : 0));
  Script& script = place->second;
  const relay::ScriptCache& cache = relay_.facts.scripts;
  if (!script.facts && !by_name) script.facts.emplace(word);
  if (!script.facts && (is_new || script.missed_at != cache.puts())) {
    script.missed_at = cache.puts();
    if (const auto text = cache.find(pool, base::lower(word.substr(0, relay::kScriptNameSize))))
      script.facts.emplace(*text);
  }
  return script.facts ? &*script.facts : nullptr;
}

}  // namespace quorate::redis
