#include "proxy/redis/workload/workload_recorder.h"

#include <vector>

#include "backends/wire/key_walk.h"
#include "consensus/base/text.h"
#include "consensus/ring/hash.h"

namespace quorate::redis {

void WorkloadRecorder::before_dispatch(const Command& command) {
  Session& session = command.session;
  if (const wire::KeyWalk keys(command.spec, command.arguments); !keys.empty()) {
    relay::Tracer::note_key(session, command.arguments[keys.front()]);
  } else if (command.spec.id == wire::RedisCommand::kExec && in_multi(session)) {
    relay::Tracer::note_key(session, session.transaction->first_key.start.view());
  }
}

void WorkloadRecorder::record(const Command& command) {
  Session& session = command.session;
  if (!session.is_application()) return;
  const wire::KeyWalk keys(command.spec, command.arguments);
  PoolRuntime& pool = keys.empty() ? relay_.pools[session.listener_pool]
                                   : relay_.pools.of_key(session, command.arguments[keys.front()]);
  add_command(
      {.spec = command.spec,
       .arguments = command.arguments,
       .hash_tag = pool.plan->placement.spec().hash_tag,
       .transaction = session.transaction != nullptr ? &session.transaction->first_key : nullptr,
       .is_queued = in_multi(session),
       .script = script_of(command)},
      pool.workload);
}

[[gnu::noinline]] void WorkloadRecorder::record_lone_key(const Command& command) {
  constexpr size_t kFewArguments = 1000;
  const auto id = static_cast<size_t>(command.spec.id);
  const size_t count = command.arguments.size();
  if (!command.session.is_application()) return;
  relay::Workload& workload = relay_.pools[command.session.pool].workload;
  RecentKind of_call;
  const bool is_usual = count <= wire::kPlainForms[id].max_arguments && count <= kFewArguments;
  RecentKind& kind = is_usual ? recent_[id] : of_call;
  if (kind.workload != &workload) {
    kind = {&workload,
            &workload.rows_of({command.spec.name, needs_of({command.spec, command.arguments})})};
  }
  workload.begin_call();
  ++workload.row_of(*kind.rows, relay::pattern_of(command.arguments[command.spec.single_key]))
        .count;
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
