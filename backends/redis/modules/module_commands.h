// The commands of modules in a pool of several shards. A search, or a command without keys, may
// read any key of its server, so one shard would give a part of the answer, and no error. Such a
// command runs on the default shard, and is refused if the pool has none. Pure.
//
// `spec` is the server's description of the command, or nullptr if none is at hand. Then only the
// names of well-known modules count. `arguments` begin with the command's name.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "backends/wire/redis_commands.h"
#include "consensus/ring/placement.h"

namespace quorate::redis {

/// Returns true for a command of a module that may use keys which it does not name.
bool uses_unnamed_keys(const wire::CommandSpec* spec, std::span<const std::string_view> arguments);

/// Takes a key, or with `is_whole` false the start of keys.
using SearchedKeyTest = std::function<bool(std::string_view key, bool is_whole)>;
/// Returns true if `test` holds for one of the keys that the command gives to later searches.
bool any_searched_keys(const wire::CommandSpec* spec, std::span<const std::string_view> arguments,
                       const SearchedKeyTest& test);

/// Returns the error, without its "-", that a pool of several shards gives to a module's command.
/// Returns nullopt for a command that it serves, and for any command of Redis itself.
std::optional<std::string> refusal_of_module_command(const ring::PlacementSpec& placement,
                                                     const wire::CommandSpec* spec,
                                                     std::span<const std::string_view> arguments);

/// The same for a command in which COMMAND GETKEYS has found no key.
std::optional<std::string> refusal_without_keys(const ring::PlacementSpec& placement,
                                                const wire::CommandSpec& spec,
                                                std::span<const std::string_view> arguments);

}  // namespace quorate::redis
