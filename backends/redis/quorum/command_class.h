// The class of a command in a quorum pool, which says how the pool runs it, and the errors with
// which the pool refuses a command. QuorumCommand and the routers of proxy/redis call these
// functions.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "backends/redis/quorum/acceptor.h"
#include "backends/wire/command_traits.h"

namespace quorate::redis {

using wire::QuorumClass;

/// Returns the class in the command's traits, or kUnsupported for a learnt command.
inline QuorumClass class_of(const wire::CommandSpec& spec) {
  return wire::traits_of(spec.id).quorum_class;
}

/// Returns true if a command that a transaction has queued changes nothing.
bool only_reads(wire::RedisCommand id);
/// Returns true for the commands of one key whose result a proxy can compute from the key's string.
bool is_string_command(wire::RedisCommand id);
/// Returns true for MSET, MSETNX, RENAME, RENAMENX, COPY, SMOVE, LMOVE, RPOPLPUSH, and the last two
/// in their blocking forms.
bool moves_between_keys(wire::RedisCommand id);

/// Returns the way in which the command's reply leaves the acceptor's Lua script.
acceptor::ReplyFrom reply_from(wire::RedisCommand id);

/// Returns the error, without '-': "ERR 'sort' is not supported in pool 'x', whose consistency …".
std::string refusal_text(const wire::CommandSpec& spec, QuorumClass quorum_class,
                         std::string_view pool);

/// Returns refusal_text() for a command that Redis has added since 7.0, and nullopt for any other
/// name. No server is asked, because the servers of a pool may run different releases.
std::optional<std::string> refusal_of_newer(std::string_view name, std::string_view pool);

/// Returns the error if a quorum pool refuses this form of the command. Otherwise adjusts
/// `quorum_class` where one call differs from the command's line in the table.
std::optional<std::string> classify_call(const wire::CommandSpec& spec,
                                         std::span<const std::string_view> args,
                                         std::string_view pool, bool in_transaction,
                                         QuorumClass& quorum_class);

/// Returns false if QuorumCommand or the router refuses the command for the pool's consistency.
/// Copies nothing. Scripts, messages and the commands that steer a transaction do not come here.
bool is_served_by_quorum(const wire::CommandSpec& spec, std::span<const std::string_view> args,
                         bool in_transaction);

}  // namespace quorate::redis
