#include "proxy/redis/busy/script_gate.h"

#include <algorithm>
#include <chrono>

#include "backends/redis/costly_commands.h"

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

std::string refusal_of_new(const cluster::BusyScripts& record,
                           const cluster::ScriptPattern& pattern, const ScriptCall& call) {
  return "ERR script " + call.script->name +
         " is refused, because it is new, and a script of the same user keeps backend " +
         record.backend +
         " busy; this lasts until that script ends, or until: quorate script allow " +
         pattern.name + " -p " + record.pool;
}

}  // namespace

std::optional<ScriptCall> ScriptGate::call_of(const Command& command) {
  if (!relay_.pools[command.session.pool].plan->fails_over) return std::nullopt;
  return calls_.of(command.session.user.get(), command.spec, command.arguments, relay_.turn.now());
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
    const bool stops_new = record.is_running && relay::are_of_one_user(record.patterns);
    for (const cluster::ScriptPattern& pattern : record.patterns) {
      for (const ScriptCall& call : calls) {
        if (!pattern.user.empty() && pattern.user != *call.user) continue;
        const bool is_named = matches(pattern, call);
        if (!is_named && !(stops_new && is_new(call))) continue;
        if (record.refuses()) {
          if (record.is_running) watch_.follow(pool, record);
          return {.refusal = is_named ? refusal_of(record, pattern)
                                      : refusal_of_new(record, pattern, call)};
        }
        if (relay_.cluster_time() < std::chrono::milliseconds(record.wait_until_ms))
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

relay::SendDecision ScriptGate::admit(const Session& session, const PoolPlan& pool,
                                      std::string_view request) {
  if (!pool.fails_over) return {};
  return admit(pool, calls_.in(session.user.get(), request, relay_.turn.now()));
}

Wait ScriptGate::wait(const relay::SendDecision& decision) {
  relay_.primaries.resume_soon(relay_.turn.now() + decision.pause);
  return Wait::kPrimary;
}

void ScriptGate::note_next(link::Link& link, std::span<const ScriptCall> calls) {
  for (const ScriptCall& call : calls) watch_.note_next(link, call);
}

void ScriptGate::note_next(const Session& session, link::Link& link, std::string_view request) {
  if (relay_.backends.pool_of(link).plan->fails_over)
    note_next(link, calls_.in(session.user.get(), request, relay_.turn.now()));
}

bool ScriptGate::is_dangerous(const PoolPlan& pool, std::string_view request) {
  std::string_view rest = request;
  for (wire::Request framed; frame_again(rest, framed); rest.remove_prefix(framed.size)) {
    const Arguments arguments = command_in_own_script(framed.arguments).value_or(framed.arguments);
    const auto lookup = wire::look_up_command(arguments);
    // A newer server may accept more arguments.
    if (lookup.spec != nullptr && is_costly(lookup.spec->id, arguments)) return true;
  }
  // Only a pool that fails over knows which scripts have ended.
  return pool.fails_over &&
         std::ranges::any_of(calls_.in(nullptr, request, relay_.turn.now()),
                             [this](const ScriptCall& call) { return is_new(call); });
}

}  // namespace quorate::redis
