#include "proxy/redis/busy/script_gate.h"

#include <algorithm>
#include <chrono>
#include <functional>

namespace quorate::redis {

namespace {

constexpr base::Duration kLookForVerdict = std::chrono::milliseconds(20);
constexpr base::Duration kLookForReply = std::chrono::milliseconds(1);

bool matches(const cluster::ScriptPattern& pattern, const ScriptCall& call) {
  return (pattern.keys == 0 || pattern.keys == call.keys) &&
         (pattern.arguments == 0 || pattern.arguments == call.arguments) &&
         pattern.name == call.script->name;
}

std::string refusal_of(const cluster::BusyScripts& record, const cluster::ScriptPattern& pattern) {
  const std::string cause =
      pattern.arguments == 0
          ? " is refused, because it has kept backend " + record.backend + " busy"
          : " is refused with these arguments, because this call or one sent with it has kept "
            "backend " +
                record.backend + " busy";
  return "ERR script " + pattern.name + cause + "; to allow it again: quorate script allow " +
         pattern.name + " -p " + record.pool;
}

}  // namespace

std::optional<ScriptCall> ScriptGate::call_of(const Command& command) {
  if (!relay_.pools[command.session.pool].plan->fails_over) return std::nullopt;
  return calls_.of(command.spec, command.arguments, relay_.turn.now());
}

relay::SendDecision ScriptGate::admit(const PoolPlan& pool, std::span<const ScriptCall> calls,
                                      const link::Link* link) {
  const relay::BusyScriptList& list = relay_.facts.busy_scripts;
  if (const uint64_t version = list.version(); version != version_) [[unlikely]] {
    version_ = version;
    records_ = list.all();
  }
  relay::SendDecision decision;
  for (const cluster::BusyScripts& record : records_) {
    if (record.pool != pool.name) continue;
    for (const cluster::ScriptPattern& pattern : record.patterns) {
      if (std::ranges::none_of(calls, std::bind_front(matches, std::cref(pattern)))) continue;
      if (record.refuses()) return {.refusal = refusal_of(record, pattern)};
      if (relay_.cluster_time() < std::chrono::milliseconds(record.wait_until_ms)) {
        decision.pause = kLookForVerdict;
      }
    }
  }
  const auto is_too_early = [&](const ScriptCall& call) {
    return watch_.is_too_early(*link, call);
  };
  if (decision.passes() && link != nullptr && std::ranges::any_of(calls, is_too_early)) {
    decision.pause = kLookForReply;
  }
  return decision;
}

relay::SendDecision ScriptGate::admit(const PoolPlan& pool, std::string_view request) {
  if (!pool.fails_over) return {};
  return admit(pool, calls_.in(request, relay_.turn.now()));
}

Wait ScriptGate::wait(const relay::SendDecision& decision) {
  relay_.primaries.resume_soon(relay_.turn.now() + decision.pause);
  return Wait::kPrimary;
}

void ScriptGate::note_next(link::Link& link, std::span<const ScriptCall> calls) {
  for (const ScriptCall& call : calls) watch_.note_next(link, call);
}

void ScriptGate::note_next(link::Link& link, std::string_view request) {
  if (relay_.backends.pool_of(link).plan->fails_over)
    note_next(link, calls_.in(request, relay_.turn.now()));
}

}  // namespace quorate::redis
