#include "backends/redis/identity.h"

#include <algorithm>

#include "backends/redis/handshake.h"
#include "backends/redis/quorum/acceptor.h"
#include "backends/redis/server_progress.h"
#include "backends/redis/server_release.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"

namespace quorate::redis {

namespace {

/// Returns the rest of the line that begins with `name` and a colon.
std::string_view field(std::string_view info, std::string_view name) {
  for (size_t at = info.find(name); at != std::string_view::npos; at = info.find(name, at + 1)) {
    const bool begins_line = at > 0 && (info[at - 1] == '\n' || info[at - 1] == ':');
    const size_t colon = at + name.size();
    if (!begins_line || colon >= info.size() || info[colon] != ':') continue;
    const std::string_view rest = info.substr(colon + 1);
    return rest.substr(0, rest.find_first_of("\r\n"));
  }
  return {};
}

uint64_t number_in(std::string_view text) {
  return base::parse_integer<uint64_t>(text).value_or(0);
}

/// Returns 12 for "keys=12,expires=0,avg_ttl=0".
uint64_t keys_in(std::string_view keyspace) {
  constexpr std::string_view kKeys = "keys=";
  if (!keyspace.starts_with(kKeys)) return 0;
  keyspace.remove_prefix(kKeys.size());
  return number_in(keyspace.substr(0, keyspace.find(',')));
}

bool is_zeros(std::string_view id) {
  return std::ranges::all_of(id, [](char c) { return c == '0'; });
}

}  // namespace

Identity read_identity(std::string_view info) {
  Identity identity;
  identity.run_id = field(info, "run_id");
  identity.role = field(info, "role");
  identity.replication_id = field(info, "master_replid");
  identity.second_replication_id = field(info, "master_replid2");
  identity.process = identity.run_id;
  if (!identity.process.empty() && !is_zeros(identity.second_replication_id)) {
    identity.process.append("+").append(identity.replication_id.substr(0, 16));
  }
  identity.eviction_policy = field(info, "maxmemory_policy");
  identity.release = release_in(field(info, "redis_version"));
  identity.evicted_keys = number_in(field(info, "evicted_keys"));
  identity.keys = keys_in(field(info, "db0"));
  identity.all_keys = read_progress(info).keys;
  identity.loading = field(info, "loading") == "1";
  return identity;
}

std::string refusal_for(const Identity& identity) {
  if (identity.run_id.empty()) return "does not report its run_id: INFO must be allowed";
  if (identity.loading) return "is still loading its data";
  if (identity.role != "master") {
    return "is a " + identity.role + ": a quorum pool needs masters that nothing else uses";
  }
  if (identity.evicted_keys != 0) {
    return "has evicted " + std::to_string(identity.evicted_keys) +
           " keys: its data cannot be trusted; set maxmemory-policy noeviction, then CONFIG "
           "RESETSTAT, or restart it";
  }
  const std::string& policy = identity.eviction_policy;
  if (policy != "noeviction" && !policy.starts_with("volatile-")) {
    return "evicts keys (maxmemory-policy " + policy +
           "): set noeviction, or acknowledged writes can be lost";
  }
  return {};
}

link::Greeting replica_greeting(const link::Credentials& credentials, size_t scripts) {
  link::Greeting result = greeting(link::Flavor::kResp3, credentials);
  // Errorstats is left out: clients can make it longer than the limit for a handshake reply.
  wire::append_command(result.bytes, {"INFO", "server", "memory", "persistence", "stats",
                                      "replication", "keyspace"});
  acceptor::append_script_loads(result.bytes, scripts);
  result.replies += 1 + static_cast<uint32_t>(scripts);
  return result;
}

link::GreetingVerdict judge_replica_greeting(uint32_t left, std::string_view reply, Identity& who,
                                             size_t scripts) {
  link::GreetingVerdict verdict = judge_greeting_reply(link::Flavor::kResp3, reply);
  if (!verdict.refusal.empty()) return verdict;
  if (left == scripts + 1) {
    who = read_identity(reply);
    verdict.refusal = refusal_for(who);
  } else if (left <= scripts) {
    const auto script = static_cast<acceptor::Script>(scripts - left);
    if (!acceptor::is_loaded(script, reply)) verdict.refusal = "does not load the proxy's scripts";
  }
  return verdict;
}

std::string mismatch(const Identity& who, std::string_view process) {
  if (!who.process.empty() && process.starts_with(who.process)) return {};
  if (process.empty()) return "is not admitted yet";
  if (process.starts_with(who.run_id)) {
    return "has been another server's replica since it was admitted: its data cannot be trusted";
  }
  return "has run_id " + who.run_id.substr(0, 8) + ", but was admitted with " +
         std::string(process.substr(0, 8)) + ": its data cannot be trusted";
}

}  // namespace quorate::redis
