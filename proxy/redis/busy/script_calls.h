// ScriptCalls: tells which script a command calls, and remembers the scripts and calls that this
// worker has seen. Its tables have fixed bounds, so the worker may forget anything.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "backends/redis/quorum/acceptor.h"
#include "backends/redis/script_call.h"
#include "proxy/redis/common/command.h"
#include "proxy/relay/shared/ended_scripts.h"

namespace quorate::redis {

/// Returns `wrapper` with a comment that gives it `name`, the name of the client's script.
std::string with_name(std::string wrapper, std::string_view name);
/// Returns true for kReplaceFields, also with such a comment.
bool is_field_script(std::string_view code);
/// Returns the name in such a comment, or else the script's own name.
std::string name_of_body(std::string_view body);
/// Returns true if the client's own script ends with such a comment. It could get another script
/// refused.
bool claims_name(const Command& command);
/// Returns `body` with comments that tell the owner of a quorum slot what only the client's proxy
/// knows of the call: its user, and ScriptCall::has_ended. Returns nullopt if the owner assumes the
/// same without them.
std::optional<std::string> with_caller(std::string_view body, const ScriptCall& call);
/// Returns the client's command that a script of the proxy runs, or nullopt for any other request.
std::optional<Arguments> command_in_own_script(Arguments arguments);
/// Returns true if the arguments of this EVAL run one of the proxy's own scripts. A client can send
/// their texts, too, so only the forms that the proxy sends count.
bool is_own_script(Arguments arguments);

class ScriptCalls {
 public:
  explicit ScriptCalls(relay::EndedScripts& ended) : ended_(ended) {}

  /// Returns nullopt if the command calls no script, or is so wrong that no server would run it.
  std::optional<ScriptCall> of(const wire::AclUser* user, const wire::CommandSpec& spec,
                               Arguments arguments, base::Instant now);
  /// Appends the calls of clients' scripts in the request to `calls`.
  void add_calls_in(const acceptor::Request& request, base::Instant now,
                    std::vector<ScriptCall>& calls);
  /// Returns the calls of clients' scripts in `request`, which is a command or a transaction.
  std::vector<ScriptCall> in(const wire::AclUser* user, std::string_view request,
                             base::Instant now);
  /// Makes EVALSHA of `alias`, the name of a wrapper, count as a call of the script `name`.
  void add_alias(std::string_view alias, std::string_view name, base::Instant now);
  /// Returns true if the call is rare: it was not sent often lately. Notes that it is sent now.
  bool note_sent(const ScriptCall& call);
  /// Makes each function that `library` may define a new script.
  void forget_functions_in(std::string_view library);

 private:
  enum class Given : uint8_t { kBody, kName };
  struct Sent {
    uint64_t arguments = 0;  ///< ScriptCall::arguments
    uint64_t times = 0;
  };

  ScriptCall call_of(Given given, std::string_view text, Arguments words, size_t keys,
                     std::string_view user, base::Instant now);

  relay::EndedScripts& ended_;
  std::map<std::string, std::shared_ptr<const std::string>, std::less<>> users_;
  std::unordered_map<uint64_t, std::shared_ptr<KnownScript>> scripts_;  // by a hash of body or name
  std::vector<Sent> sent_;               // each at the place that its arguments give
  std::vector<std::string_view> words_;  // scratch buffer
};

}  // namespace quorate::redis
