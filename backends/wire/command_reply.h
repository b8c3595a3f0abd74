// Parses the reply to COMMAND INFO <name> into a CommandSpec, so that the commands of modules and
// of newer servers are routed like built-in commands.
//
// The parser reads RESP2 replies of Redis 7 and later (key specifications, subcommands) and of
// Redis 2.8 to 6 (first key, last key, step). If the reply does not describe the keys reliably,
// CommandSpec::asks_server is set.
//
// The reply is not trusted: its depth, size and numbers are bounded.
#pragma once

#include <cstddef>
#include <list>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "backends/wire/redis_commands.h"

namespace quorate::wire {

struct RespTree;

/// The longest accepted reply, in bytes. The longest reply of Redis 7.0 (CLUSTER) has 7 KiB.
inline constexpr size_t kMaxCommandReply = size_t{1} << 20;

/// Owns a learnt command, its subcommands, and the memory that they point to.
class DynamicCommandSpec {
 public:
  /// Parses the whole reply to COMMAND INFO <one name>. Returns nullptr if the server does not know
  /// the command either, has replied with an error, or if the reply is malformed or beyond a limit.
  static std::unique_ptr<const DynamicCommandSpec> parse(std::string_view reply);

  DynamicCommandSpec(const DynamicCommandSpec&) = delete;
  DynamicCommandSpec& operator=(const DynamicCommandSpec&) = delete;

  /// Returns a spec that lives as long as this object. Its id is RedisCommand::kUnknown.
  const CommandSpec& spec() const { return spec_; }

 private:
  DynamicCommandSpec() = default;

  /// Returns a copy of `text` that outlives the tree.
  std::string_view keep(std::string_view text) { return texts_.emplace_back(text); }
  bool read_command(const RespTree& answer, CommandSpec& spec);
  void read_key_specs(const RespTree& answer, CommandSpec& spec);
  bool read_subcommands(const RespTree& answer);

  std::list<std::string> texts_;  ///< names and keywords point into these strings
  std::vector<std::vector<KeySpec>> key_specs_;
  std::vector<CommandSpec> subcommands_;
  CommandSpec spec_;
};

}  // namespace quorate::wire
