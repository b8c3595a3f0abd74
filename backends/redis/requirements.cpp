#include "backends/redis/requirements.h"

#include <algorithm>
#include <map>
#include <vector>

#include "backends/redis/lease_script.h"
#include "backends/wire/own_spelling.h"
#include "backends/wire/redis_commands.h"
#include "backends/wire/resp_tree.h"
#include "consensus/base/error.h"
#include "consensus/base/text.h"

namespace quorate::redis {
namespace {

enum class Need : uint8_t {
  kOfCopy,     ///< without the command, the server can be no copy
  kOfReplica,  ///< the same, but the proxy's user does not need the right to run it
  kOfFeature,  ///< without the command, one feature fails
};

struct Purpose {
  std::string_view text;  ///< continues "refuses COMMAND, "
  Need need = Need::kOfFeature;
};

constexpr Purpose kForReplication{"with which the cluster controls replication", Need::kOfCopy};
constexpr Purpose kForQuorum{"with which a quorum pool stores and copies its keys", Need::kOfCopy};
constexpr Purpose kForExpiry{"as which a replica receives the expiry of keys", Need::kOfReplica};
constexpr Purpose kForDrain{"which backend drain needs"};
constexpr Purpose kForFencing{
    "without which a fence closes all connections, and a leader's late command can put old "
    "settings back"};
constexpr Purpose kForListing{
    "which SCAN, KEYS, DBSIZE, RANDOMKEY and FLUSHALL need in a pool with shards"};
constexpr Purpose kForScripts{"without which a script is not retried after a failover"};
constexpr Purpose kForSequence{
    "with which a pool of `all` tells the newest of its servers' files after a restart"};
constexpr Purpose kForReadBack{"with which the cluster reads lost writes back"};

struct Requirement {
  std::string_view words;  ///< the command; a subcommand is in capitals
  Purpose purpose;
};

// The arguments are harmless, because a server without DISCARD would run them at the next EXEC.
constexpr Requirement kOfShard[] = {
    {"REPLICAOF no-host no-port", kForReplication},
    {"FAILOVER no-option", kForDrain},
    {"CONFIG GET maxmemory", kForReplication},
    {"CONFIG SET no-setting 0", kForReplication},
    {"ACL SETUSER quorate-replica no-rule", kForReplication},
    {"CLIENT KILL id 0", kForReplication},
    {"REPLCONF capa eof", kForDrain},
    {"PUBLISH ~q:e:trial 0", kForReplication},
    {"SUBSCRIBE ~q:e:trial", kForReplication},
    {"SET ~q:view 0 no-option", kForReplication},
    {"GET ~q:view", kForReplication},
    {"GETRANGE ~q:view 0 0", kForReplication},
    {"DEL ~q:0", kForExpiry},
    {"UNLINK ~q:0", kForExpiry},
    {"PEXPIREAT ~q:0 0", kForExpiry},
    {"SELECT 0", kForReplication},
    {"HELLO", kForReplication},
    {"PING", kForReplication},
    {"CLIENT LIST type normal", kForFencing},
    {"EVAL return 0", kForListing},
    {"SETRANGE ~q:probe no-offset 0", kForScripts},
    {"INCR ~q:seq", kForSequence},
    {"DISCARD", kForReplication},
    // Only a replica whose primary has this id would obey.
    {"PSYNC no-id 0 failover", kForReadBack},
};

// FLUSHDB is not needed: admit.lua can delete the keys in steps.
constexpr Requirement kOfQuorum[] = {
    {"EVALSHA 0 0", kForQuorum},
    {"SCRIPT LOAD return", kForQuorum},
    {"GET ~q:0", kForQuorum},
    {"MGET ~q:0", kForQuorum},
    {"SET ~q:0 0", kForQuorum},
    {"MSET ~q:0 0", kForQuorum},
    {"STRLEN ~q:0", kForQuorum},
    {"GETRANGE ~q:0 0 0", kForQuorum},
    {"APPEND ~q:0 0", kForQuorum},
    {"DEL ~q:0", kForQuorum},
    {"UNLINK ~q:0", kForQuorum},
    {"EXISTS ~q:0", kForQuorum},
    {"TYPE ~q:0", kForQuorum},
    {"RENAME ~q:0 ~q:0", kForQuorum},
    {"DUMP ~q:0", kForQuorum},
    {"RESTORE ~q:0 0 0", kForQuorum},
    {"PERSIST ~q:0", kForQuorum},
    {"PEXPIREAT ~q:0 0", kForQuorum},
    {"PEXPIRETIME ~q:0", kForQuorum},
    {"MEMORY USAGE ~q:0", kForQuorum},
    {"SCAN 0", kForQuorum},
    {"DBSIZE", kForQuorum},
    {"TIME", kForQuorum},
    {"HGET ~q:0 0", kForQuorum},
    {"HMGET ~q:0 0", kForQuorum},
    {"HSET ~q:0 0 0", kForQuorum},
    {"HDEL ~q:0 0", kForQuorum},
    {"HLEN ~q:0", kForQuorum},
    {"HSCAN ~q:0 0", kForQuorum},
    {"SADD ~q:0 0", kForQuorum},
    {"SREM ~q:0 0", kForQuorum},
    {"SMEMBERS ~q:0", kForQuorum},
    {"SCARD ~q:0", kForQuorum},
    {"SSCAN ~q:0 0", kForQuorum},
    {"RPUSH ~q:0 0", kForQuorum},
    {"LPOP ~q:0", kForQuorum},
    {"LRANGE ~q:0 0 0", kForQuorum},
    {"LLEN ~q:0", kForQuorum},
    {"ZADD ~q:0 0 0", kForQuorum},
    {"ZCARD ~q:0", kForQuorum},
    {"ZSCAN ~q:0 0", kForQuorum},
    {"XLEN ~q:0", kForQuorum},
    {"ECHO 0", kForQuorum},
    {"DISCARD", kForQuorum},
};

struct TaskRequirements {
  std::string_view user;  ///< fills "which … needs"
  std::vector<std::string_view> commands;
};

TaskRequirements requirements_of(ServerTask task) {
  switch (task) {
    case ServerTask::kFence:
      return {"the fence of a rollout or a migration",
              {"HELLO", "CLIENT LIST", "CLIENT KILL id 0", "ZADD ~q:fence no-score 0",
               "ZSCORE ~q:fence 0"}};
    case ServerTask::kFunctions:
      return {"the migration of functions", {"FUNCTION LIST", "FUNCTION LOAD no-code", "MULTI"}};
    case ServerTask::kRewrite:
      return {"`pool reencrypt`",
              {"INFO server", "SCAN 0", "GETRANGE ~q:0 0 0", "STRLEN ~q:0", "WATCH ~q:0", "MULTI"}};
    case ServerTask::kRewriteHashes:
      return {"`pool reencrypt`",
              {"HSCAN ~q:0 0", "HGET ~q:0 0", "HSET ~q:0 f v no-value", "EVAL return 0",
               "COMMAND INFO hpexpiretime"}};
    case ServerTask::kSave: return {"a save", {"BGSAVE no-option"}};
    case ServerTask::kSaveLog: return {"a save", {"BGREWRITEAOF"}};
    case ServerTask::kSwitchover:
      return {"a switchover", {"FAILOVER no-option", "REPLCONF capa eof"}};
    case ServerTask::kMigration: break;
  }
  return {"a migration",
          {"HELLO",
           "PING",
           "INFO server",
           "CLIENT LIST",
           "CLIENT KILL id 0",
           "CLIENT ID",
           "CLIENT UNBLOCK 0",
           "CLIENT TRACKING off",
           "SCAN 0",
           "TYPE ~q:0",
           "MEMORY USAGE ~q:0",
           "DUMP ~q:0",
           "PTTL ~q:0",
           "RESTORE ~q:0 0 0",
           "DEL ~q:0",
           "UNLINK ~q:0",
           "ZADD ~q:fence no-score 0",
           "ZSCORE ~q:fence 0",
           "TIME",
           "EVAL return 0",
           "SUBSCRIBE __redis__:invalidate"}};
}

std::span<const Requirement> requirements_of(cluster::Consistency mode) {
  if (is_quorum(mode)) return kOfQuorum;
  return kOfShard;
}

/// Returns "CONFIG GET" for "CONFIG GET maxmemory".
std::string_view name_in(std::string_view words) {
  const size_t end = words.find_first_not_of("ABCDEFGHIJKLMNOPQRSTUVWXYZ ");
  return end == std::string_view::npos ? words : words.substr(0, end - 1);
}

/// Returns the built-in commands that may be in a replication stream, in ascending order.
std::vector<std::string_view> write_commands() {
  std::vector<std::string_view> names;
  for (const wire::CommandSpec& spec : wire::redis_command_table()) {
    if (spec.flags.has(wire::CommandFlag::kWrite)) {
      names.push_back(spec.name.substr(0, spec.name.find('|')));
    }
  }
  std::ranges::sort(names);
  names.erase(std::unique(names.begin(), names.end()), names.end());
  return names;
}

std::optional<std::vector<std::string>> unknown_writes_in(std::string_view reply) {
  const std::vector<std::string_view> names = write_commands();
  const auto known = wire::parse_resp_tree(reply);
  if (!known || known->elements.size() != names.size()) return std::nullopt;
  std::vector<std::string> unknown;
  for (size_t i = 0; i < names.size(); ++i) {
    if (known->elements[i].kind != wire::RespTree::Kind::kNil) continue;
    std::ranges::transform(names[i], std::back_inserter(unknown.emplace_back()), base::ascii_upper);
  }
  return unknown;
}

bool is_unknown(std::string_view reply) { return wire::is_error(reply, "ERR unknown"); }
bool is_refused(std::string_view reply) {
  return is_unknown(reply) || wire::is_error(reply, "NOPERM");
}

std::string error_in(std::string_view reply) {
  return without_arguments(wire::tree_of(reply).summary());
}

}  // namespace

std::optional<std::string> refusal_of_trial(std::string_view reply) {
  if (wire::tree_of(reply).is_ok()) return std::nullopt;
  return "refuses MULTI (" + error_in(reply) + ")";
}

Pipeline trial_commands(cluster::Consistency mode, const CommandNames& names) {
  Pipeline commands{.renamed = &names};
  std::vector<std::string_view> command;
  for (Requirement one : requirements_of(mode)) {
    for (command.clear(); !one.words.empty();) command.push_back(base::cut_at(one.words, ' '));
    if (command.front() == "DISCARD") command.front() = wire::own_spelling("DISCARD");
    commands.add(command);
  }
  if (is_quorum(mode)) return commands;
  command = write_commands();
  command.insert(command.begin(), {"COMMAND", "INFO"});
  commands.add(command);
  return commands;
}

failover::Capabilities read_trial(cluster::Consistency mode, std::span<const std::string> replies) {
  struct Refused {
    std::string names;
    std::string error;  // the first
    Need need{};
  };
  std::map<std::string_view, Refused> by_purpose;
  failover::Capabilities found;
  bool denies_config_get = false;
  const std::span<const Requirement> requirements = requirements_of(mode);
  for (size_t i = 0; i < requirements.size(); ++i) {
    const std::string& reply = replies[i];
    if (is_quorum(mode) && wire::is_error(reply, "NOREPLICAS"))
      found.refusal = base::text_of(base::ErrorKind::kNeedsReplicas);
    Purpose purpose = requirements[i].purpose;
    if (!(purpose.need == Need::kOfReplica ? is_unknown(reply) : is_refused(reply))) continue;
    const std::string_view name = name_in(requirements[i].words);
    // A leader that cannot read the settings promotes without them.
    denies_config_get = denies_config_get || name == "CONFIG GET";
    if (name == "REPLICAOF" || name == "SET" || name == "GETRANGE" ||
        (name == "CONFIG SET" && !denies_config_get)) {
      found.denies_promotion = true;
    }
    if (name == "CLIENT LIST") found.denies_client_list = true;
    // The proxy's user needs these two for one feature each, but no replica works without them.
    if (is_unknown(reply) && (name == "PSYNC" || name == "REPLCONF")) purpose = kForReplication;
    Refused& refused = by_purpose[purpose.text];
    refused.need = purpose.need;
    refused.names.append(refused.names.empty() ? "" : ", ").append(name);
    if (!refused.error.empty()) continue;
    refused.error = error_in(reply);
    if (is_unknown(reply) && !is_quorum(mode) && may_be_renamed(name.substr(0, name.find(' ')))) {
      refused.error += "; if it has another name, give that in rename_commands";
    }
  }
  for (const auto& [purpose, refused] : by_purpose) {
    std::string& text = refused.need == Need::kOfFeature ? found.warning : found.refusal;
    text.append(text.empty() ? "refuses " : "; refuses ").append(refused.names).append(", ");
    text.append(purpose).append(" (").append(refused.error).append(")");
  }
  if (!is_quorum(mode)) found.unknown_writes = unknown_writes_in(replies.back());
  return found;
}

Pipeline list_trial_commands(const cluster::KeyPolicies& policies) {
  Pipeline commands;
  if (!policies.lease_prefixes.empty()) {
    commands.add({"EVAL", "return", "0"});
    commands.add({"TIME"});
  }
  // A user may have rights to some keys only. Each write is invalid, or deletes a missing record.
  for (const std::string& prefix : policies.lease_prefixes) {
    const std::string record = std::string(kLeaseRecordPrefix) + prefix + "~q:trial";
    for (const std::string_view name : {"HGETALL", "EXISTS", "PTTL", "DEL", "UNLINK"})
      commands.add({name, record});
    for (const std::string_view name : {"HGET", "HDEL", "PEXPIREAT"})
      commands.add({name, record, "no-time"});
    commands.add({"HSET", record, "field", "value", "no-value"});
  }
  if (!policies.near_cache_prefixes.empty()) {
    commands.add({"HELLO", "3"});
    commands.add({"CLIENT", "TRACKING", "ON"});
    commands.add({"PTTL", policies.near_cache_prefixes.front() + "~q:trial"});
  }
  return commands;
}

std::optional<std::string> read_list_trial(const Pipeline& commands,
                                           std::span<const std::string> replies) {
  bool is_for_leases = true;
  for (size_t i = 0; i < commands.count(); ++i) {
    const std::string& name = commands.names[i];
    is_for_leases = is_for_leases && name != "HELLO";
    if (is_for_leases ? !is_refused(replies[i]) : !wire::is_error(replies[i])) continue;
    return "refuses " +
           (name == "CLIENT"  ? "CLIENT TRACKING"
            : name == "HELLO" ? "HELLO 3"
                              : name) +
           " (" + error_in(replies[i]) + "): " +
           (is_for_leases ? "lease_prefixes needs EVAL, TIME, HGET, HGETALL, HSET, HDEL, DEL, "
                            "UNLINK, EXISTS, PTTL, PEXPIREAT, and the ACL rule ~~q:lease:*"
                          : "near_cache_prefixes needs HELLO 3, CLIENT TRACKING and PTTL");
  }
  return std::nullopt;
}

Pipeline task_trial_commands(ServerTask task, const CommandNames& names, bool is_queued) {
  Pipeline commands{.renamed = &names};
  if (task == ServerTask::kSaveLog && !is_queued) return commands;  // no argument makes it harmless
  const TaskRequirements requirements = requirements_of(task);
  for (std::string_view words : requirements.commands) {
    std::vector<std::string_view> command;
    while (!words.empty()) command.push_back(base::cut_at(words, ' '));
    commands.add(command);
  }
  return commands;
}

std::optional<std::string> read_task_trial(ServerTask task, std::span<const std::string> replies,
                                           bool refuses_exec) {
  const TaskRequirements requirements = requirements_of(task);
  std::string refused;
  std::string error;  // the first
  bool may_have_other_name = false;
  if (refuses_exec && std::ranges::contains(requirements.commands, "MULTI")) refused = "EXEC";
  for (size_t i = 0; i < replies.size(); ++i) {
    if (!is_refused(replies[i])) continue;
    const bool is_about_key = error_in(replies[i]).contains("key");
    // A rewrite uses only the clients' keys.
    if (is_about_key && (task == ServerTask::kRewrite || task == ServerTask::kRewriteHashes))
      continue;
    const std::string_view name = name_in(requirements.commands[i]);
    refused.append(refused.empty() ? "" : ", ").append(name);
    if (is_about_key) refused += " (for the keys ~q:*)";
    if (error.empty()) error = error_in(replies[i]);
    may_have_other_name |= is_unknown(replies[i]) && may_be_renamed(name.substr(0, name.find(' ')));
  }
  if (refused.empty()) return std::nullopt;
  return "refuses " + refused + ", which " + std::string(requirements.user) + " needs" +
         (error.empty() ? "" : " (" + error + ")") + ". Allow that at the server" +
         (may_have_other_name ? "; if a command has another name, give that in rename_commands"
                              : "");
}

}  // namespace quorate::redis
