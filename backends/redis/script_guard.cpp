#include "backends/redis/script_guard.h"

#include <algorithm>
#include <functional>

#include "backends/wire/glob.h"
#include "backends/wire/route_class.h"

namespace quorate::redis {

namespace {

constexpr std::string_view kGuardCode =
#include "backends/redis/script_guard.inc"
    ;

std::string lua_boolean(bool value) { return value ? "true" : "false"; }

/// Returns true if any server lets a script call the command. Since Redis 7.2, scripts may call the
/// blocking commands and WAIT, which then do not block.
bool is_for_scripts(const wire::CommandSpec& spec) {
  return !spec.flags.has(wire::CommandFlag::kNoscript) ||
         spec.flags.has(wire::CommandFlag::kBlocking) || spec.id == wire::RedisCommand::kWait;
}

bool may_call_everything(const wire::AclUser& user) {
  const auto is_denied = [&user](const wire::CommandSpec& spec) {
    return is_for_scripts(spec) && spec.subcommand_count == 0 && !user.allows(spec);
  };
  return user.other_commands && std::ranges::none_of(wire::redis_command_table(), is_denied);
}

/// Returns the name of the list in guard.lua's `rules` that has the command.
std::string_view list_with(const wire::AclUser& user, const wire::CommandSpec& spec) {
  if (spec.subcommand_count != 0) return "containers";
  if (!user.allows(spec)) return "denied";
  if (spec.key_spec_count == 0) return "keyless";
  if (spec.single_key == 1 && spec.key_spec_count == 1) return "first";
  const wire::RouteClass to = wire::route_of(spec.id).to;
  const bool has_only_keys =
      to == wire::RouteClass::kSplitGet || to == wire::RouteClass::kSplitCount;
  return has_only_keys ? "each" : "complex";
}

std::string command_rules(const wire::AclUser& user) {
  std::string text;
  for (const auto* list : {"containers", "denied", "keyless", "first", "each", "complex"}) {
    text.append(list).append("=' ");
    for (const wire::CommandSpec& spec : wire::redis_command_table()) {
      if (list_with(user, spec) != list) continue;
      // The guard denies every subcommand that no list has.
      const bool is_subcommand = spec.container != wire::RedisCommand::kUnknown;
      if (is_subcommand && !(is_for_scripts(spec) && user.allows(spec))) continue;
      text.append(spec.name).append(" ");
    }
    text.append("',");
  }
  text += "others=" + lua_boolean(user.other_commands) + ",categories={";
  for (const auto& rule : user.group_rules) {
    const auto* category = std::get_if<wire::AclCategory>(&rule.group);
    if (category == nullptr) continue;
    text.append("{'@")
        .append(wire::FlagWords<wire::AclCategory>::words[static_cast<size_t>(*category)])
        .append("'," + lua_boolean(rule.allowed) + "},");
  }
  return text + "},";
}

std::string key_rules(const wire::AclUser& user, bool is_routed) {
  std::string text = "sorts=" + lua_boolean(user.reads_all_keys() && !is_routed) + ",keys={";
  for (const auto& rule : user.keys) {
    text += "{" + lua_string(wire::glob_as_lua_pattern(rule.pattern)) + "," +
            lua_boolean(rule.read) + "," + lua_boolean(rule.write) + "},";
  }
  return text + "},";
}

std::string channel_rules(const wire::AclUser& user) {
  std::string text = "channels={";
  for (const auto& glob : user.channels) text += lua_string(wire::glob_as_lua_pattern(glob)) + ",";
  return text + "},";
}

/// Returns the rights of the scripts of `user` in another pool. A rule names keys, so they get no
/// channel, no other database, and no command about the whole server.
wire::AclUser rights_on_route(const wire::AclUser* user) {
  using enum wire::RedisCommand;
  wire::AclUser rights{.other_commands = true, .keys = {{"*", true, true}}};
  rights.commands.set();
  if (user != nullptr) rights = *user;
  for (const wire::CommandSpec& spec : wire::redis_command_table()) {
    if (spec.id == kTime || spec.id == kEcho || spec.id == kPing) continue;
    if (spec.key_spec_count == 0 || spec.id == kMove || wire::administers(spec)) {
      rights.commands.reset(static_cast<size_t>(spec.id));
    }
  }
  rights.group_rules.push_back({wire::AclCategory::kAdmin, false});
  rights.channels.clear();
  return rights;
}

/// Returns the place of a guard in `script`.
size_t start_of_code(std::string_view script) {
  const size_t line_end = script.starts_with("#!") ? script.find('\n') : std::string_view::npos;
  return line_end == std::string_view::npos ? 0 : line_end + 1;
}

std::string guard_of(const wire::AclUser& user, const ScriptScope& scope) {
  const bool is_routed = !scope.route.empty();
  const bool checks_keys = !scope.is_confined && (is_routed || !user.allows_all_keys());
  const bool has_all_channels = user.allows_channel("*", true);
  if (!checks_keys && has_all_channels && may_call_everything(user)) return {};
  std::string guard = "local redis=(function(real,rules)";
  guard.append(kGuardCode).append("end)(redis,{").append(command_rules(user));
  if (checks_keys) guard.append(key_rules(user, is_routed));
  if (is_routed) guard.append(route_rules(scope.route));
  // Valkey calls the table `server`. The semicolon keeps the script from continuing the statement.
  // Before 7.0 a server pastes a script into a function, which the script could end. The dots do
  // not compile there.
  return guard.append(channel_rules(user))
      .append("},...) local server,_G,load,loadstring,getfenv,setfenv,newproxy,debug=redis; ");
}

}  // namespace

std::string lua_string(std::string_view bytes) {
  std::string text = "'";
  for (const char c : bytes) {
    if (c >= ' ' && c <= '~' && c != '\'' && c != '\\') {
      text.push_back(c);
    } else {
      text.append("\\").append(std::to_string(1000 + static_cast<unsigned char>(c)), 1);
    }
  }
  return text + "'";
}

std::string route_rules(std::vector<ScriptScope::Prefix> route) {
  std::ranges::sort(route, std::greater<>());  // a prefix then precedes its own prefixes
  std::string text = "route={";
  for (const auto& prefix : route) {
    text += "{" + lua_string(prefix.text) + "," + lua_boolean(prefix.leads_here) + "},";
  }
  return text + "},";
}

std::string script_guard(const wire::AclUser* user, const ScriptScope& scope) {
  if (!scope.route.empty()) return guard_of(rights_on_route(user), scope);
  return user != nullptr ? guard_of(*user, scope) : std::string();
}

std::string guarded_script(std::string_view guard, std::string_view script) {
  return std::string(script).insert(start_of_code(script), guard);
}

std::string_view behind_guard(std::string_view guard, std::string_view script) {
  const std::string_view code = script.substr(start_of_code(script));
  return code.substr(code.starts_with(guard) ? guard.size() : 0);
}

}  // namespace quorate::redis
