// Users and their permissions, in the syntax of Redis ACL files:
//
//   user default on nopass ~* &* +@all -@dangerous
//   user app on #<sha256 of the password> ~app:* %R~shared:* +@read +@write -flushall +config|get
//
// Rules apply from left to right, as in Redis 7.0. Selectors, "(…)", are not supported. The rules
// are parsed into bit sets and patterns when a configuration is loaded. They are checked for every
// command, except for the unrestricted default user.
#pragma once

#include <bitset>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "backends/wire/glob.h"
#include "backends/wire/newer_client_commands.h"
#include "backends/wire/redis_commands.h"
#include "consensus/base/result.h"

namespace quorate::wire {

/// Returns 64 lower-case hexadecimal digits.
std::string sha256_hex(std::string_view text);

struct AclUser {
  struct KeyPattern {
    std::string pattern;
    bool read = false;
    bool write = false;
  };
  /// A rule that also covers learnt commands: "+@read", or "-script" for a new subcommand.
  struct GroupRule {
    std::variant<AclCategory, RedisCommand> group;  ///< a category or a container
    bool allowed;
  };

  std::string name;
  bool enabled = false;
  bool needs_no_password = false;
  std::vector<std::string> passwords;  ///< the sha256_hex() of each password
  std::bitset<kRedisCommandCount> commands;
  std::bitset<kNewerClientCommandCount> newer_client_commands;
  /// The default permission for learnt commands. `group_rules` override it, in order.
  bool other_commands = false;
  std::vector<GroupRule> group_rules;
  std::vector<KeyPattern> keys;
  std::vector<std::string> channels;
  std::string command_rules;  ///< as ACL LIST shows them

  bool accepts(std::string_view password) const;
  bool allows(const CommandSpec& spec) const;
  bool allows_all_keys() const;
  bool reads_all_keys() const;
  /// Returns "BY" or "GET" if SORT uses that option with a pattern, and the user may not read all
  /// keys. Otherwise returns nullopt. Such a pattern can reach a key of any name.
  std::optional<std::string_view> refused_pattern(const CommandSpec& spec,
                                                  std::span<const std::string_view> args) const;
  /// Returns true if the user may both read and write the key.
  bool allows_all_of(std::string_view key) const;
  /// REQUIRES: `args` are a call of `spec`.
  bool allows_keys(const CommandSpec& spec, std::span<const std::string_view> args) const;
  /// `is_pattern`: the channel is a pattern of PSUBSCRIBE.
  bool allows_channel(std::string_view channel, bool is_pattern) const;
  /// Returns true if the user may use every channel that the call names, or if it names none.
  bool allows_channels(const CommandSpec& spec, std::span<const std::string_view> args) const;
  /// Returns the user's line for ACL LIST: "user app on #… ~app:* resetchannels -@all +get".
  std::string line() const;
};

/// All users of a pool. The object is immutable once it is shared.
struct AclUsers {
  std::string text;  ///< the source text
  std::vector<AclUser> users;

  const AclUser* find(std::string_view name) const;
};

/// Returns the users of an ACL file, or an error with its line number.
base::Result<std::shared_ptr<const AclUsers>, std::string> parse_acl_users(std::string_view text);

}  // namespace quorate::wire
