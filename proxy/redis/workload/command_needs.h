// Adds a Redis command to a Workload, with what it needs from a pool. It asks the functions by
// which the filters and the routers refuse. The workers call it, and so does `quorate advise` for
// the lines of MONITOR. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "backends/redis/script_keys.h"
#include "proxy/redis/common/command.h"
#include "proxy/relay/workload/workload.h"

namespace quorate::redis {

/// What the text of a script shows about its keys.
struct ScriptFacts {
  explicit ScriptFacts(std::string_view text);

  std::string name;
  bool uses_only_keys = false;
  bool names_all_keys = false;
  bool lists_keys = false;
  bool loops_over_keys = false;
  bool uses_hidden_global = false;
  bool may_use_any_key = false;
  bool publishes = false;
  std::vector<size_t> channels;  ///< the indexes of KEYS that are channels, from 1
  std::vector<ScriptKey> keys;
  std::vector<std::string> key_prefixes;  ///< see ScriptAnalysis
};

struct ObservedCall {
  const wire::CommandSpec& spec;
  Arguments arguments;                       ///< as many as `spec` accepts
  std::string_view hash_tag{};               ///< the pool's setting
  session::FirstKey* transaction = nullptr;  ///< from WATCH or MULTI on
  bool is_queued = false;                    ///< after MULTI
  const ScriptFacts* script = nullptr;       ///< nullptr if the text is not known
  bool has_script_trace = false;             ///< add_script_command() will follow
  bool follows_get = false;  ///< the client's last command was MGET, or GET of its key
};

/// Returns true if the command works in every pool and on every key, outside a transaction. A
/// sample of these commands is enough.
[[gnu::always_inline]] inline bool needs_nothing(wire::RedisCommand id, Arguments arguments) {
  using enum wire::RedisCommand;
  if (id == kGet) return true;
  if (id == kSet) {
    if (arguments.size() == 3) return true;
    // EX, PX, EXAT or PXAT
    const int option = arguments[3].empty() ? 0 : arguments[3][0] | ' ';
    return arguments.size() == 5 && (option == 'e' || option == 'p');
  }
  constexpr size_t kFewKeys = 1000;
  return id == kSetex || id == kPsetex ||
         ((id == kMget || id == kMset || id == kDel || id == kUnlink) &&
          arguments.size() <= kFewKeys);
}

/// Tells a key from its lock, such as "page:7" from "page:7:lock". Each GET pays for this, so it is
/// no hash.
[[gnu::always_inline]] inline uint16_t fingerprint_of_key(std::string_view key) {
  return key.empty() ? 0
                     : static_cast<uint16_t>(key.size() << 8U | static_cast<uint8_t>(key.back()));
}

/// Returns the needs that do not depend on the names of the keys.
relay::Needs needs_of(const ObservedCall& call);
void add_command(const ObservedCall& call, relay::Workload& workload);
/// Adds a command that the script of `call` has run.
void add_script_command(const ObservedCall& call, Arguments command, relay::Workload& workload);

}  // namespace quorate::redis
