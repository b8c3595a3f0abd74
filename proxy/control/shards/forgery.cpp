#include "proxy/control/shards/forgery.h"

#include <algorithm>

#include "backends/redis/connection_names.h"
#include "backends/redis/info.h"
#include "backends/redis/server_progress.h"
#include "backends/redis/shard_poll.h"
#include "backends/wire/own_spelling.h"
#include "backends/wire/resp_tree.h"
#include "consensus/base/error.h"
#include "consensus/base/text.h"
#include "consensus/cluster/mark_check.h"
#include "proxy/control/mutation.h"

namespace quorate::control {
namespace {

/// The position of each reply of a look. Whoever writes a true mark has written the claim by then,
/// so the claim is read last.
enum Reply : uint8_t { kMark, kFence, kServer, kReplication, kPersistence, kClaim };

/// A process of this age has started at its address, and has not come there with others' data.
constexpr uint64_t kJustStartedSeconds = 30;

/// A full server queues nothing in MULTI. But it lets a script delete keys, and write after that.
/// ARGV: the forged mark, the name of the fence, its forged score, and its true one.
constexpr std::string_view kRepairScript =
    "local n = 0 "
    "if ARGV[1] ~= '' and redis.pcall('GETRANGE',KEYS[1],0,511) == ARGV[1] then "
    "n = redis.call('DEL',KEYS[1]) end "
    "local score = redis.pcall('ZSCORE',KEYS[2],ARGV[2]) "
    "if score == ARGV[3] then redis.call('ZREM',KEYS[2],ARGV[2]) "
    "elseif type(score) == 'table' and redis.call('TYPE',KEYS[2]).ok ~= 'zset' then "
    "redis.call('DEL',KEYS[2]) else return n end "
    "if ARGV[4] ~= '0' then redis.call('ZADD',KEYS[2],ARGV[4],ARGV[2]) end "
    "return n + 1";
static_assert(cluster::kMaxMarkBytes == 512);

bool writes_no_marks(const cluster::ClusterMap& map, const cluster::Backend& backend) {
  return !has_shard_replicas(map.pools.at(backend.pool).spec.consistency);
}

/// Returns true if the mark names this backend, and no later generation. If its fence is above the
/// view of a current map, the mark is forged, or is left from a shard that was removed or never
/// opened.
bool has_own_mark(const cluster::ClusterMap& map, const cluster::Backend& backend,
                  const OwnKeys& seen) {
  return seen.mark && seen.mark->origin == origin_of(map, backend) &&
         generation_of(*seen.mark) <= map.generation;
}

/// Returns true if the server's claim shows that a cluster has written the mark.
/// REQUIRES: the server has shown both.
bool is_mark_claimed(const cluster::ClusterMap& map, const cluster::Backend& backend,
                     const OwnKeys& seen) {
  if (!*seen.claim || seen.claim->cluster != seen.mark->origin.cluster.high) return false;
  // A shard that has had replicas has left its own claim behind.
  const cluster::Shard* shard = shard_of(map, backend);
  return is_of_others(map, *seen.claim) ||
         !(has_own_mark(map, backend, seen) || (shard != nullptr && shard->is_open()));
}

bool has_foreign_mark(const cluster::ClusterMap& map, const cluster::Backend& backend,
                      const OwnKeys& seen) {
  return seen.mark && mark_check_of(map, backend).refusal_for_deleting(seen.mark);
}

bool has_suspicious_mark(const cluster::ClusterMap& map, const cluster::Backend& backend,
                         const OwnKeys& seen) {
  return !seen.data.empty() && seen.data == backend.unmarked_data &&
         writes_no_marks(map, backend) && has_foreign_mark(map, backend, seen);
}

/// No cluster writes such a fence. It would stop a migration, or keep its fence from rising.
bool has_malformed_fence(const cluster::Backend& backend, const OwnKeys& seen) {
  return !backend.join_refusal.foreign.origin &&
         (seen.has_wrong_type ||
          (!seen.fence.empty() && !base::parse_integer<uint64_t>(seen.fence)));
}

bool has_higher_fence(const cluster::ClusterMap& map, const cluster::Backend& backend,
                      const OwnKeys& seen) {
  return !backend.join_refusal.foreign.origin &&
         base::parse_integer<uint64_t>(seen.fence).value_or(0) >
             map.pools.at(backend.pool).migration_fence;
}

}  // namespace

redis::Pipeline ask_for_own_keys(const std::string& fence_name, bool asks_for_claim,
                                 const redis::CommandNames& names) {
  redis::Pipeline commands;
  redis::ask_for_mark(commands);
  commands.add({wire::own_spelling("ZSCORE"), redis::kMigrationFenceKey, fence_name});
  commands.add({wire::own_spelling("INFO"), "server"});
  commands.add({wire::own_spelling("INFO"), "replication"});
  commands.add({wire::own_spelling("INFO"), "persistence"});
  if (asks_for_claim) commands.add({names("CONFIG"), "GET", cluster::kClaimSetting});
  return commands;
}

OwnKeys read_own_keys(std::span<const std::string> replies) {
  const auto has_wrong_type = [&](Reply reply) {
    return wire::is_error(replies[reply], "WRONGTYPE");
  };
  const std::string text = replies[kServer] + replies[kReplication] + replies[kPersistence];
  const redis::ServerProgress server = redis::read_progress(text);
  const redis::Info info(text);
  OwnKeys seen;
  if (std::ranges::any_of(replies, redis::is_transient_error)) return seen;
  seen.hides_mark = wire::is_error(replies[kMark]) && !has_wrong_type(kMark);
  seen.refuses_id = seen.hides_mark || server.run_id.empty() || !server.is_primary;
  if (seen.refuses_id) return seen;
  seen.refuses_id = info["redis_mode"] == "cluster" || info["server_mode"] == "cluster";
  if (replies.size() > kClaim) {
    const wire::RespTree setting = wire::tree_of(replies[kClaim]);
    if (setting.elements.size() == 2) seen.claim = cluster::parse_claim(setting.elements[1].text);
  }
  // A server that has copied other data shows that stream as its former one.
  seen.data = redis::sanitized(server.run_id + ' ' + server.former_stream);
  if (!has_wrong_type(kMark)) seen.value = wire::tree_of(replies[kMark]).text;
  seen.mark = cluster::parse_mark(seen.value);
  const wire::RespTree score = wire::tree_of(replies[kFence]);
  if (score.is_text()) seen.fence = redis::sanitized(score.text);
  seen.has_wrong_type = has_wrong_type(kFence);
  seen.has_just_started_empty = info["rdb_last_load_keys_loaded"] == "0" &&
                                info["aof_enabled"] == "0" && server.former_stream.empty() &&
                                info.number("uptime_in_seconds") < kJustStartedSeconds;
  return seen;
}

bool is_newly_unmarked(const cluster::ClusterMap& map, const cluster::Backend& backend,
                       const OwnKeys& seen) {
  // A script may be quicker than the first look at a server that has restarted.
  const bool has_restarted_empty = seen.has_just_started_empty && !backend.unmarked_data.empty();
  return !seen.data.empty() && seen.data != backend.unmarked_data &&
         writes_no_marks(map, backend) &&
         !mark_check_of(map, backend).refusal_for_data_id(seen.value) &&
         (has_restarted_empty || has_own_mark(map, backend, seen) ||
          !has_foreign_mark(map, backend, seen));
}

bool needs_claim(const cluster::ClusterMap& map, const cluster::Backend& backend,
                 const OwnKeys& seen) {
  const cluster::Claim claim = seen.claim.value_or(cluster::Claim());
  return map.generation > 1 && map.pools.at(backend.pool).migration_fence != 0 &&
         writes_no_marks(map, backend) && !seen.data.empty() && !is_of_others(map, claim) &&
         claim.generation != map.generation;
}

bool is_suspicious(const cluster::ClusterMap& map, const cluster::Backend& backend,
                   const OwnKeys& seen) {
  return has_suspicious_mark(map, backend, seen) || has_malformed_fence(backend, seen) ||
         has_higher_fence(map, backend, seen);
}

redis::Pipeline repair_of(const cluster::ClusterMap& map, const cluster::Backend& backend,
                          const OwnKeys& seen) {
  redis::Pipeline commands;
  if (seen.claim && is_of_newer_generation(map, *seen.claim) &&
      !mutated(ControlMutation::kRepairNewerGeneration))
    return commands;
  const bool is_mark_forged =
      seen.claim && has_suspicious_mark(map, backend, seen) &&
      (!is_mark_claimed(map, backend, seen) || mutated(ControlMutation::kDeleteClaimedMark));
  const bool is_fence_forged =
      has_malformed_fence(backend, seen) || (seen.claim && has_higher_fence(map, backend, seen));
  if (!is_mark_forged && !is_fence_forged) return commands;
  const cluster::Pool& pool = map.pools.at(backend.pool);
  commands.add({wire::own_spelling("EVAL"), kRepairScript, "2", cluster::kViewKey,
                redis::kMigrationFenceKey, is_mark_forged ? to_text(*seen.mark) : std::string(),
                cluster::fence_name_of(map, pool), is_fence_forged ? seen.fence : std::string(),
                std::to_string(pool.migration_fence)});
  return commands;
}

Unrepaired unrepaired_of(const cluster::ClusterMap& map, const cluster::Backend& backend,
                         const OwnKeys& seen, std::string_view error) {
  const bool is_mark = has_suspicious_mark(map, backend, seen);
  if (!is_suspicious(map, backend, seen)) return {};
  std::string words = base::text_of(base::ErrorKind::kUnrepaired);
  if (!error.empty()) {
    words += " is forged, and refuses the repair (" + redis::describe_error("EVAL", error) + "): ";
  } else {
    words += " may be forged, and does not show its claim (CONFIG GET " +
             std::string(cluster::kClaimSetting) + "): if ";
    words += is_mark ? "no other cluster uses the server, "
                     : "quorate member recover has not left this member out, ";
  }
  const std::string key(is_mark ? cluster::kViewKey : redis::kMigrationFenceKey);
  const cluster::Pool& pool = map.pools.at(backend.pool);
  words += is_mark || seen.has_wrong_type
               ? "send it DEL " + key
               : "send it ZADD " + key + ' ' + std::to_string(pool.migration_fence) + ' ' +
                     cluster::fence_name_of(map, pool);
  return {words, is_mark ? seen.mark->origin : cluster::Origin()};
}

ForgeryCheck::Step ForgeryCheck::on_look(const cluster::ClusterMap& map,
                                         const cluster::Backend& backend, const OwnKeys& seen,
                                         bool has_asked_for_claim) {
  if (seen.data.empty()) return {};
  const bool has_suspect = is_suspicious(map, backend, seen);
  if (!has_suspect) unrepaired = {};
  const bool claims = !has_read_claim_ && needs_claim(map, backend, seen);
  if (!has_asked_for_claim) return {has_suspect || claims ? Next::kReadClaim : Next::kRest};
  has_read_claim_ = true;
  const bool writes_claim = claims && seen.claim;
  if (repair_of(map, backend, seen).count() == 0) {
    unrepaired = seen.claim ? Unrepaired() : unrepaired_of(map, backend, seen, {});
    return {Next::kRest, writes_claim};
  }
  suspicious_ = seen;
  committed_ = mutated(ControlMutation::kRepairWithoutCommit) ? map.index : 0;
  return {Next::kCommit, writes_claim};
}

std::optional<OwnKeys> ForgeryCheck::due_repair(const cluster::ClusterMap& map) const {
  const bool has_commit = map.index >= committed_ || mutated(ControlMutation::kRepairWithOldMap);
  return committed_ != 0 && has_commit ? suspicious_ : std::nullopt;
}

}  // namespace quorate::control
