#include "backends/wire/acl.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>

#include <algorithm>
#include <array>

#include "backends/wire/key_walk.h"
#include "consensus/base/assert.h"
#include "consensus/base/hex.h"
#include "consensus/base/text.h"

namespace quorate::wire {
namespace {

constexpr size_t kHashSize = 64;

bool is_hash(std::string_view text) {
  return text.size() == kHashSize && std::ranges::all_of(text, [](char c) {
           return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f');
         });
}

/// Reads the rules of one user, one after the other.
class RuleReader {
 public:
  explicit RuleReader(AclUser& user) : user_(user) {}

  /// Returns the error in the rule, or nullopt after applying the rule.
  std::optional<std::string> read(std::string_view rule);

 private:
  std::optional<std::string> add_password(std::string hash);
  std::optional<std::string> remove_password(std::string_view hash);
  std::optional<std::string> add_keys(AclUser::KeyPattern pattern);
  std::optional<std::string> read_word(std::string_view rule);
  std::optional<std::string> read_key_pattern(std::string_view rule);
  std::optional<std::string> read_commands(std::string_view rule);
  void set_all(bool allowed) {
    allowed ? user_.commands.set() : user_.commands.reset();
    set_newer_client_commands(allowed);
    user_.other_commands = allowed;
    user_.group_rules.clear();
    user_.command_rules = allowed ? "+@all" : "-@all";
  }
  void set_newer_client_commands(bool allowed) {
    allowed ? user_.newer_client_commands.set() : user_.newer_client_commands.reset();
  }
  void set(const CommandSpec& spec, bool allowed) {
    if (const auto newer = as_newer_client_command(spec)) {
      user_.newer_client_commands[static_cast<size_t>(*newer)] = allowed;
      return;
    }
    if (spec.id == RedisCommand::kClient) set_newer_client_commands(allowed);
    user_.commands[static_cast<size_t>(spec.id)] = allowed;
    if (spec.subcommand_count != 0) user_.group_rules.push_back({spec.id, allowed});
    for (const CommandSpec& one : spec.subcommands()) {
      user_.commands[static_cast<size_t>(one.id)] = allowed;
    }
  }

  AclUser& user_;
};

std::optional<std::string> RuleReader::read(std::string_view rule) {
  switch (rule.front()) {
    case '>': return add_password(sha256_hex(rule.substr(1)));
    case '<': return remove_password(sha256_hex(rule.substr(1)));
    case '#':
    case '!':
      if (!is_hash(rule.substr(1))) {
        return "takes \"" + std::string(rule.substr(0, 1)) +
               "\" and 64 hexadecimal digits of SHA-256";
      }
      return rule.front() == '#' ? add_password(std::string(rule.substr(1)))
                                 : remove_password(rule.substr(1));
    case '~':
      if (rule == "~*") return read_word("allkeys");
      return add_keys({std::string(rule.substr(1)), true, true});
    case '%': return read_key_pattern(rule);
    case '&': user_.channels.emplace_back(rule.substr(1)); return std::nullopt;
    case '+':
    case '-': return read_commands(rule);
    case '(': return "is a selector, which quorate does not support";
    default: return read_word(base::lower(rule));
  }
}

std::optional<std::string> RuleReader::add_password(std::string hash) {
  user_.needs_no_password = false;
  if (std::ranges::find(user_.passwords, hash) == user_.passwords.end()) {
    user_.passwords.push_back(std::move(hash));
  }
  return std::nullopt;
}

std::optional<std::string> RuleReader::remove_password(std::string_view hash) {
  if (std::erase(user_.passwords, hash) == 0) return "names a password that the user does not have";
  return std::nullopt;
}

std::optional<std::string> RuleReader::add_keys(AclUser::KeyPattern pattern) {
  if (user_.allows_all_keys())
    return "has no effect after \"~*\" or \"allkeys\"; begin with \"resetkeys\"";
  user_.keys.push_back(std::move(pattern));
  return std::nullopt;
}

std::optional<std::string> RuleReader::read_word(std::string_view rule) {
  if (rule == "on" || rule == "off") {
    user_.enabled = rule == "on";
  } else if (rule == "nopass") {
    user_.needs_no_password = true;
    user_.passwords.clear();
  } else if (rule == "resetpass") {
    user_.needs_no_password = false;
    user_.passwords.clear();
  } else if (rule == "allkeys") {
    user_.keys = {{"*", true, true}};
  } else if (rule == "resetkeys") {
    user_.keys.clear();
  } else if (rule == "allchannels") {
    user_.channels = {"*"};
  } else if (rule == "resetchannels") {
    user_.channels.clear();
  } else if (rule == "allcommands" || rule == "nocommands") {
    set_all(rule == "allcommands");
  } else if (rule == "reset") {
    user_ = {.name = user_.name, .command_rules = "-@all"};
  } else if (rule != "sanitize-payload" && rule != "skip-sanitize-payload" &&
             rule != "clearselectors") {
    return "is not a Redis ACL rule";
  }
  return std::nullopt;
}

std::optional<std::string> RuleReader::read_key_pattern(std::string_view rule) {
  const size_t tilde = std::min(rule.find('~'), rule.size());
  const std::string marks = base::lower(rule.substr(1, tilde - 1));
  const bool is_valid = marks == "r" || marks == "w" || marks == "rw" || marks == "wr";
  if (!is_valid || tilde == rule.size()) {
    return "takes \"%R~\", \"%W~\" or \"%RW~\" and a pattern";
  }
  return add_keys({std::string(rule.substr(tilde + 1)), marks.contains('r'), marks.contains('w')});
}

std::optional<std::string> RuleReader::read_commands(std::string_view rule) {
  const bool allowed = rule.front() == '+';
  const std::string what = base::lower(rule.substr(1));
  if (what == "@all") {
    set_all(allowed);
    return std::nullopt;
  }
  if (what.starts_with('@')) {
    const auto& words = FlagWords<AclCategory>::words;
    const auto word = std::ranges::find(words, std::string_view(what).substr(1));
    if (word == words.end()) return "is not a command category";
    const auto category = static_cast<AclCategory>(word - words.begin());
    user_.group_rules.push_back({category, allowed});
    for (size_t newer = 0; newer < kNewerClientCommandCount; ++newer) {
      const CommandSpec& spec = spec_of(static_cast<NewerClientCommand>(newer));
      if (spec.categories.has(category)) set(spec, allowed);
    }
    for (const CommandSpec& spec : redis_command_table()) {
      if (spec.categories.has(category)) user_.commands[static_cast<size_t>(spec.id)] = allowed;
    }
  } else {
    const size_t bar = what.find('|');
    const CommandSpec* spec = find_command(std::string_view(what).substr(0, bar));
    if (spec != nullptr && bar != std::string::npos) {
      const std::string_view name = std::string_view(what).substr(bar + 1);
      const auto newer =
          spec->id == RedisCommand::kClient ? find_newer_client_command(name) : std::nullopt;
      spec = newer ? &spec_of(*newer) : find_subcommand(*spec, name);
    }
    if (spec == nullptr) return "is not a command of Redis 7.0";
    set(*spec, allowed);
  }
  user_.command_rules.append(" ").append(rule.substr(0, 1)).append(what);
  return std::nullopt;
}

/// Returns true for a SET without the option GET, which does not reveal the old value.
bool only_writes(const CommandSpec& spec, std::span<const std::string_view> args) {
  return spec.id == RedisCommand::kSet &&
         std::none_of(args.begin() + std::min<ptrdiff_t>(std::ssize(args), 3), args.end(),
                      [](auto arg) { return is_option(arg, "GET"); });
}

/// Returns true for a BITFIELD that has only GET operations.
bool only_reads(const CommandSpec& spec, std::span<const std::string_view> args) {
  if (spec.id != RedisCommand::kBitfield) return false;
  for (size_t i = 2; i < args.size(); i += 3) {
    if (!is_option(args[i], "GET")) return false;
  }
  return true;
}

/// Returns the next word and removes it from `line`, or "" at the end.
std::string_view next_word(std::string_view& line) {
  const size_t begin = std::min(line.find_first_not_of(" \t\r"), line.size());
  const size_t end = std::min(line.find_first_of(" \t\r", begin), line.size());
  const std::string_view word = line.substr(begin, end - begin);
  line.remove_prefix(end);
  return word;
}

}  // namespace

std::string sha256_hex(std::string_view text) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest;
  unsigned size = 0;
  const int done =
      EVP_Digest(text.data(), text.size(), digest.data(), &size, EVP_sha256(), nullptr);
  ASSERT(done == 1);
  return base::hex_of({digest.data(), size});
}

bool AclUser::accepts(std::string_view password) const {
  if (!enabled) return false;
  if (needs_no_password) return true;
  // Whole hashes are compared, so the timing reveals nothing about the password.
  const std::string hash = sha256_hex(password);
  bool accepted = false;
  for (const std::string& one : passwords) {
    accepted |= CRYPTO_memcmp(one.data(), hash.data(), kHashSize) == 0;
  }
  return accepted;
}

bool AclUser::allows(const CommandSpec& spec) const {
  if (spec.flags.has(CommandFlag::kNoAuth)) return true;
  if (spec.id == RedisCommand::kClient) {
    const auto newer = as_newer_client_command(spec);
    if (newer) return newer_client_commands[static_cast<size_t>(*newer)];
  }
  if (spec.id != RedisCommand::kUnknown) return commands[static_cast<size_t>(spec.id)];
  bool allowed = other_commands;
  for (const GroupRule& rule : group_rules) {
    const auto* category = std::get_if<AclCategory>(&rule.group);
    const bool applies = category != nullptr ? spec.categories.has(*category)
                                             : spec.container == std::get<RedisCommand>(rule.group);
    if (applies) allowed = rule.allowed;
  }
  return allowed;
}

bool AclUser::allows_all_keys() const {
  return std::ranges::any_of(
      keys, [](const KeyPattern& one) { return one.pattern == "*" && one.read && one.write; });
}

bool AclUser::reads_all_keys() const {
  return std::ranges::any_of(keys,
                             [](const KeyPattern& one) { return one.pattern == "*" && one.read; });
}

// A syntax error before the first pattern is left for the server to report.
std::optional<std::string_view> AclUser::refused_pattern(
    const CommandSpec& spec, std::span<const std::string_view> args) const {
  const bool may_store = spec.id == RedisCommand::kSort;
  if ((!may_store && spec.id != RedisCommand::kSortRo) || reads_all_keys()) return std::nullopt;
  for (size_t i = 2; i < args.size(); ++i) {
    const size_t left = args.size() - i - 1;
    if (is_option(args[i], "GET") && left >= 1) return "GET";
    if (is_option(args[i], "BY") && left >= 1) {
      if (args[i + 1].contains('*')) return "BY";
      ++i;
    } else if (is_option(args[i], "LIMIT") && left >= 2) {
      if (!base::parse_integer<int64_t>(args[i + 1]) ||
          !base::parse_integer<int64_t>(args[i + 2])) {
        return std::nullopt;
      }
      i += 2;
    } else if (may_store && is_option(args[i], "STORE") && left >= 1) {
      ++i;
    } else if (!is_option(args[i], "ASC") && !is_option(args[i], "DESC") &&
               !is_option(args[i], "ALPHA")) {
      return std::nullopt;
    }
  }
  return std::nullopt;
}

bool AclUser::allows_keys(const CommandSpec& spec, std::span<const std::string_view> args) const {
  if (allows_all_keys()) return true;
  const KeyWalk walk(spec, args);
  if (walk.error() == KeyError::kAskServer) return false;
  for (const auto key : walk) {
    const bool writes = (key.flags.has(KeyFlag::kUpdate) || key.flags.has(KeyFlag::kInsert) ||
                         key.flags.has(KeyFlag::kDelete)) &&
                        !only_reads(spec, args);
    const bool reads = key.flags.has(KeyFlag::kAccess) && !only_writes(spec, args);
    const bool any = std::ranges::any_of(keys, [&](const KeyPattern& one) {
      return (one.read || !reads) && (one.write || !writes) &&
             matches_glob(one.pattern, args[key.index]);
    });
    if (!any) return false;
  }
  return true;
}

bool AclUser::allows_all_of(std::string_view key) const {
  return std::ranges::any_of(keys, [&](const KeyPattern& one) {
    return one.read && one.write && matches_glob(one.pattern, key);
  });
}

bool AclUser::allows_channel(std::string_view channel, bool is_pattern) const {
  return std::ranges::any_of(channels, [&](const std::string& one) {
    if (one == "*") return true;
    return is_pattern ? one == channel : matches_glob(one, channel);
  });
}

bool AclUser::allows_channels(const CommandSpec& spec,
                              std::span<const std::string_view> args) const {
  const bool is_pattern = spec.id == RedisCommand::kPsubscribe;
  size_t last = 0;
  switch (spec.id) {
    case RedisCommand::kPublish:
    case RedisCommand::kSpublish: last = 1; break;
    case RedisCommand::kSubscribe:
    case RedisCommand::kPsubscribe:
    case RedisCommand::kSsubscribe: last = args.size() - 1; break;
    default: return true;
  }
  for (size_t i = 1; i <= last; ++i) {
    if (!allows_channel(args[i], is_pattern)) return false;
  }
  return true;
}

std::string AclUser::line() const {
  std::string text = "user " + name + (enabled ? " on" : " off");
  if (needs_no_password) text += " nopass";
  for (const std::string& one : passwords) text += " #" + one;
  for (const KeyPattern& one : keys) {
    const std::string_view mark = one.read && one.write ? "~" : one.read ? "%R~" : "%W~";
    text.append(" ").append(mark).append(one.pattern);
  }
  if (keys.empty()) text += " resetkeys";
  if (channels.empty()) text += " resetchannels";
  for (const std::string& one : channels) text += " &" + one;
  return text + " " + command_rules;
}

const AclUser* AclUsers::find(std::string_view name) const {
  const auto found = std::ranges::find(users, name, &AclUser::name);
  return found == users.end() ? nullptr : &*found;
}

base::Result<std::shared_ptr<const AclUsers>, std::string> parse_acl_users(std::string_view text) {
  auto read = std::make_shared<AclUsers>();
  read->text = text;
  size_t number = 0;
  while (!text.empty()) {
    std::string_view line = base::cut_at(text, '\n');
    ++number;
    const auto wrong = [number](const std::string& what) {
      return base::Failure{"line " + std::to_string(number) + ": " + what};
    };
    const std::string_view first = next_word(line);
    if (first.empty() || first.starts_with('#')) continue;
    if (first != "user") return wrong("does not begin with \"user\"");
    const std::string_view name = next_word(line);
    if (name.empty()) return wrong("names no user");
    if (read->find(name) != nullptr)
      return wrong("user " + std::string(name) + " is defined twice");
    AclUser user{.name = std::string(name), .command_rules = "-@all"};
    RuleReader rules(user);
    for (std::string_view rule = next_word(line); !rule.empty(); rule = next_word(line)) {
      const auto problem = rules.read(rule);
      // An error must never show a password.
      const bool is_secret = rule.front() == '>' || rule.front() == '#';
      if (problem) {
        return wrong((is_secret ? "a password" : "\"" + std::string(rule) + "\"") + " " + *problem);
      }
    }
    read->users.push_back(std::move(user));
  }
  return std::shared_ptr<const AclUsers>(std::move(read));
}

}  // namespace quorate::wire
