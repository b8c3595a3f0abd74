// Users and what each may do, in the words of Redis' ACL files:
//
//   user default on nopass ~* &* +@all -@dangerous
//   user app on #<sha256 of the password> ~app:* %R~shared:* +@read +@write -flushall +config|get
//
// Rules are read from left to right, as Redis 7.0 does. Selectors, "(…)", are not known here. Pure:
// text in, bit sets and patterns out. Read when a configuration is loaded; asked for each command
// of a user that is not the unlimited default.
#pragma once

#include <bitset>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "backends/wire/glob.h"
#include "backends/wire/redis_commands.h"
#include "consensus/base/result.h"

namespace quorate::wire {

/// 64 lower-case hexadecimal digits.
std::string sha256_hex(std::string_view text);

struct AclUser {
  struct KeyPattern {
    std::string pattern;
    bool read = false;
    bool write = false;
  };
  struct CategoryRule {
    AclCategory category;
    bool allowed;
  };

  std::string name;
  bool enabled = false;
  bool needs_no_password = false;
  std::vector<std::string> passwords;  ///< sha256_hex() of each
  std::bitset<kRedisCommandCount> commands;
  /// For commands that the table does not know: the default, then the rules that change it, in
  /// order.
  bool other_commands = false;
  std::vector<CategoryRule> category_rules;
  std::vector<KeyPattern> keys;
  std::vector<std::string> channels;
  std::string command_rules;  ///< as ACL LIST shows them

  bool accepts(std::string_view password) const;
  bool allows(const CommandSpec& spec) const;
  bool allows_all_keys() const;
  bool reads_all_keys() const;
  /// SORT looks at keys of any name that a pattern makes of the elements. The option by which
  /// `args` would, though the user may not read every key: "BY" or "GET"; empty: there is none.
  std::string_view refused_pattern(const CommandSpec& spec,
                                   std::span<const std::string_view> args) const;
  /// Whether the key may be read and written.
  bool allows_all_of(std::string_view key) const;
  /// REQUIRES: `args` are a call of `spec`.
  bool allows_keys(const CommandSpec& spec, std::span<const std::string_view> args) const;
  /// `is_pattern`: the channel is a pattern of PSUBSCRIBE.
  bool allows_channel(std::string_view channel, bool is_pattern) const;
  /// The channels that PUBLISH, SUBSCRIBE and the like name; of any other command: true.
  bool allows_channels(const CommandSpec& spec, std::span<const std::string_view> args) const;
  /// "user app on #… ~app:* resetchannels -@all +get"
  std::string line() const;
};

/// All users of a pool. Never edited once it is shared.
struct AclUsers {
  std::string text;  ///< that they were read from
  std::vector<AclUser> users;

  const AclUser* find(std::string_view name) const;
};

/// Reads the lines of an ACL file. The error says what is wrong, with the line's number.
base::Result<std::shared_ptr<const AclUsers>, std::string> parse_acl_users(std::string_view text);

}  // namespace quorate::wire
