// ScriptGate: decides whether a script may go to a server now, in a pool where another server would
// take over from one that a script keeps busy. Every way of a script to a server passes the gate.
//
// The gate also tells the relay which requests are too dangerous to repeat after their server has
// failed (relay/shards/suspect_requests.h).
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>

#include "proxy/redis/busy/script_calls.h"
#include "proxy/redis/busy/script_watch.h"

namespace quorate::redis {

class ScriptGate {
 public:
  ScriptGate(Core& relay, ScriptCalls& calls, ScriptWatch& watch)
      : relay_(relay), calls_(calls), watch_(watch) {}

  /// Returns nullopt if the command calls no script, or the gate is not used in the session's pool.
  std::optional<ScriptCall> call_of(const Command& command);
  void add_calls_in(const acceptor::Request& request, std::vector<ScriptCall>& calls) {
    calls_.add_calls_in(request, relay_.turn.now(), calls);
  }

  /// `link` is the link that the calls would take, or nullptr if that is not known yet.
  relay::SendDecision admit(const PoolPlan& pool, std::span<const ScriptCall> calls,
                            const link::Link* link = nullptr);
  /// Like admit(), for a request that is sent again.
  relay::SendDecision admit(const Session& session, const PoolPlan& pool, std::string_view request);
  /// Returns Wait::kPrimary, and has the session resumed soon.
  Wait wait(const relay::SendDecision& decision);

  /// Notes that the link's next request makes these calls.
  void note_next(link::Link& link, std::span<const ScriptCall> calls);
  void note_next(const Session& session, link::Link& link, std::string_view request);
  /// Notes that FUNCTION LOAD may replace the code of some functions.
  void note_library(std::string_view code) { calls_.forget_functions_in(code); }

  /// Returns true if the request has a costly command, or a script that has never ended normally.
  bool is_dangerous(const PoolPlan& pool, std::string_view request);

 private:
  bool is_new(const ScriptCall& call) const {
    return !call.has_ended && !relay_.facts.ended_scripts.contains(call.script->hash);
  }

  Core& relay_;
  ScriptCalls& calls_;
  ScriptWatch& watch_;
  relay::BusyScriptList::Records records_;
  uint64_t version_ = 0;
};

}  // namespace quorate::redis
