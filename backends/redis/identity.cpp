#include "backends/redis/identity.h"

#include "backends/redis/handshake.h"
#include "backends/redis/info.h"
#include "backends/redis/quorum/acceptor.h"
#include "backends/redis/server_release.h"
#include "backends/wire/resp_tree.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/error.h"
#include "consensus/base/format.h"

namespace quorate::redis {

namespace {

bool is_too_old_for_replicas(uint32_t release) { return release != 0 && release < 700; }

}  // namespace

bool has_begun_log_rewrite(const Info& info) {
  // CONFIG RESETSTAT clears aof_rewrites, but not this field.
  const std::string_view seconds = info["aof_last_rewrite_time_sec"];
  return (!seconds.empty() && seconds != "-1") || info["aof_rewrite_in_progress"] == "1" ||
         info["aof_rewrite_scheduled"] == "1";
}

Identity read_identity(std::string_view info) {
  const Info fields(info);
  Identity identity;
  // These words reach the cluster map, the log and the operator's terminal.
  const auto word = [&fields](std::string_view name) {
    constexpr size_t kLongestWord = 48;
    return base::printable(fields[name], kLongestWord);
  };
  identity.run_id = word("run_id");
  identity.role = word("role");
  identity.replication_id = word("master_replid");
  identity.second_replication_id = fields["master_replid2"];
  identity.process = identity.run_id;
  const bool was_replica =
      identity.second_replication_id.find_first_not_of('0') != std::string::npos;
  if (!identity.process.empty() && was_replica) {
    identity.process.append("+").append(identity.replication_id.substr(0, 16));
  }
  identity.eviction_policy = word("maxmemory_policy");
  identity.release = release_in(fields["redis_version"]);
  identity.evicted_keys = fields.number("evicted_keys");
  identity.keys = info_number(info_attribute(fields["db0"], "keys"));
  identity.all_keys = fields.keys();
  identity.loading = fields["loading"] == "1";
  identity.has_log = fields["aof_enabled"] == "1" && !has_begun_log_rewrite(fields);
  return identity;
}

std::optional<std::string> refusal_for(const Identity& identity) {
  if (is_too_old_for_replicas(identity.release))
    return base::text_of(base::ErrorKind::kNeedsNewerRedis);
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
  return std::nullopt;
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
  // An older server refuses this INFO, so the reply to HELLO decides. Redis 5 has no HELLO. Only
  // releases before 7.0 quote an unknown command in this way.
  if (is_too_old_for_replicas(release_in(verdict.server_version)) ||
      wire::is_error(reply, "ERR unknown command `")) {
    verdict.refusal = base::text_of(base::ErrorKind::kNeedsNewerRedis);
  }
  if (!verdict.refusal.empty()) return verdict;
  if (left == scripts + 1) {
    who = read_identity(reply);
    verdict.refusal = refusal_for(who).value_or("");
  } else if (left <= scripts) {
    const auto script = static_cast<acceptor::Script>(scripts - left);
    if (!acceptor::is_loaded(script, reply)) verdict.refusal = "does not load the proxy's scripts";
  }
  return verdict;
}

std::optional<std::string> mismatch(const Identity& who, std::string_view process) {
  if (!who.process.empty() && process.starts_with(who.process)) return std::nullopt;
  if (process.empty()) return "is not admitted yet";
  if (process.starts_with(who.run_id)) {
    return "has been another server's replica since it was admitted: its data cannot be trusted";
  }
  return "has run_id " + who.run_id.substr(0, 8) + ", but was admitted with " +
         std::string(process.substr(0, 8)) + ": its data cannot be trusted";
}

}  // namespace quorate::redis
