// Command: one framed command of a client, as the command families see it, and the facts about
// commands and sessions that several families need.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "backends/wire/command_traits.h"
#include "backends/wire/known_forms.h"
#include "backends/wire/resp_request.h"
#include "backends/wire/route_class.h"
#include "consensus/base/release.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/relay/clients/join.h"
#include "proxy/relay/dispatch_result.h"
#include "proxy/session/session.h"

namespace quorate::redis {

using Arguments = std::span<const std::string_view>;

/// The views are valid only while the command is being dispatched.
struct Command {
  session::Session& session;
  const wire::CommandSpec& spec;
  Arguments arguments;         ///< the first argument is the command's name
  std::string_view raw;        ///< the whole command, as a RESP array
  bool is_substitute = false;  ///< a filter sends this read for a command that returns no value

  /// Returns the reply types that the command can have with these options.
  wire::CommandForm form() const { return wire::form_of(spec.id, arguments); }
};

/// The result of one stage of a dispatch: nothing if the next stage follows, otherwise the
/// command's result.
using Stop = std::optional<DispatchResult>;

inline bool is_resp3(const session::Session& session) {
  return session.flavor == link::Flavor::kResp3;
}

/// Returns true between MULTI and its EXEC or DISCARD.
inline bool in_multi(const session::Session& session) {
  return session.transaction != nullptr && session.transaction->open;
}

/// Returns true if CLIENT CACHING applies to this command, so that nothing may come between them.
inline bool follows_caching(const session::Session& session) {
  return session.tracking != nullptr && session.tracking->caching;
}

/// Makes the EXEC of an open transaction fail.
inline void abort_transaction(session::Session& session) {
  if (in_multi(session)) session.transaction->aborted = true;
}

inline bool is_evalsha(wire::RedisCommand id) { return has_trait(id, wire::CommandTrait::kBySha); }

/// Returns true for EVAL, EVALSHA and FCALL in all their forms.
inline bool runs_script(const wire::CommandSpec& spec) {
  return spec.categories.has(wire::AclCategory::kScripting) &&
         spec.container != wire::RedisCommand::kScript &&
         spec.container != wire::RedisCommand::kFunction;
}

/// Returns true if the command may write, so that a lost reply means an unknown outcome.
inline bool may_write(const wire::CommandSpec& spec) {
  if (spec.flags.has(wire::CommandFlag::kReadonly)) return false;
  if (spec.id == wire::RedisCommand::kUnknown) return !spec.name.ends_with("|help");
  return wire::traits_of(spec.id).effect == wire::CommandEffect::kMayWrite;
}

/// Returns true for the commands of Pub/Sub. The "keys" of SPUBLISH and SSUBSCRIBE are channels.
inline bool names_channels(const wire::CommandSpec& spec) {
  return spec.categories.has(wire::AclCategory::kPubsub);
}

/// Returns true for MGET, MSET, DEL and the other commands whose keys may go to several backends.
inline bool is_split(wire::RouteClass to) {
  using enum wire::RouteClass;
  return to == kSplitGet || to == kSplitSet || to == kSplitCount;
}

/// Frees a scratch buffer that a client's arguments have made large. Otherwise every family of
/// every worker could keep max_split bytes.
inline void trim_scratch(std::string& buffer) {
  if (buffer.capacity() > limits::kMiB) [[unlikely]]
    base::release(buffer);
}

/// A pattern of SORT that has a star. Any other pattern reads no key: "BY nosort", "GET #".
struct SortPattern {
  std::string_view option;  ///< "BY" or "GET"
  std::string_view start;   ///< the text before the star
};
/// Returns nothing unless the command is SORT or SORT_RO, which a server may have renamed.
std::vector<SortPattern> sort_patterns_of(const wire::CommandSpec& spec, Arguments arguments);
inline std::vector<SortPattern> sort_patterns_of(const Command& command) {
  return sort_patterns_of(command.spec, command.arguments);
}

/// Returns true if the command reads or changes all backends. SCRIPT LOAD is an exception, because
/// the other backends get the script when they need it.
bool needs_all_backends(const wire::CommandSpec& spec, Arguments arguments);

/// Returns the pattern of KEYS or SCAN.
std::string_view key_pattern_of(wire::RedisCommand id, Arguments arguments);

/// Returns the kind of join that combines replies as `how` demands.
JoinKind join_kind(wire::ReplyJoin how);

/// Returns true if the reply proves that the command has changed its key.
bool has_changed_key(wire::RedisCommand id, std::string_view reply);

/// Returns false if `request` is not a whole command. Frames a request that was accepted before.
bool frame_again(std::string_view request, wire::Request& framed);
/// Frames the first command of `request`. Returns nullptr if the built-in table lacks that command.
const wire::CommandSpec* frame_first(std::string_view request, wire::Request& framed);

}  // namespace quorate::redis
