#include "consensus/failover/admission.h"

#include <algorithm>

#include "consensus/cluster/changes/faulty_servers.h"
#include "consensus/cluster/failover_mutation.h"
#include "consensus/failover/managed_servers.h"
#include "consensus/failover/recovery.h"

namespace quorate::failover {
namespace {

/// Servers that were sized by their machines' memory differ a little.
constexpr uint64_t kMemoryTolerancePercent = 1;
/// Valkey descends from this release of Redis.
constexpr uint32_t kCommonRelease = 702;

std::string name_of(const Software& software) {
  return (software.is_valkey ? "Valkey " : "Redis ") + std::to_string(software.release / 100) +
         '.' + std::to_string(software.release % 100);
}

/// Returns false if the process has run no write command, or none since it was a replica. Keys that
/// expire move the offset, but they are no commands.
bool may_have_taken_writes(const ServerState& seen) {
  return !seen.is_replica && seen.writes.value_or(0) != 0 &&
         (seen.former_replid.empty() || seen.offset != seen.former_end);
}

/// Returns nullopt if the writes of `part` end in a stream that `whole` does not know.
std::optional<bool> contains_by_offset(const ServerState& whole, const ServerState& part) {
  const cluster::StreamEnd end = end_of_writes(part);
  if (end.replid.empty()) return std::nullopt;
  if (end.replid == whole.replid) return end.offset <= whole.offset;
  if (end.replid == whole.former_replid) return end.offset <= whole.former_end;
  return std::nullopt;
}

/// Nobody has watched a removed server, so only its offset can show that it is an old copy.
bool is_unproven_copy(const cluster::Shard& shard, const ServerState& primary,
                      const ServerState& server) {
  const bool is_judged_by_recovery = server.view <= shard.recovery.last_view;
  return shard.mark_key && !server.is_replica && !is_judged_by_recovery &&
         !contains_by_offset(primary, server).value_or(false);
}

std::optional<std::string> refusal_for_data(const cluster::Shard& shard, const ServerState& primary,
                                            cluster::BackendSerial backend,
                                            const ServerState& server) {
  if (server.keys == 0) return std::nullopt;
  const std::string flush = advice_to_empty(server);
  const cluster::ManagedServer* known = shard.find_managed(backend);
  if (is_ahead_of_recovery(shard, backend, server)) {
    return "may have writes that its primary lacks, because the shard has gone on without it after "
           "quorate member recover: " +
           flush;
  }
  if (is_protected(shard, backend, server)) {
    return "has keys that its primary lost in a restart: " + flush;
  }
  if (server.is_replica && server.replid == primary.replid) return std::nullopt;
  const bool is_unverified = std::ranges::contains(shard.unverified, backend) ||
                             has_own_writes(shard, primary, backend, server);
  if (known != nullptr && !is_unverified &&
      (has_data_of_shard(*known, server) ||
       (!known->released.is_set && are_related(primary, server)))) {
    return std::nullopt;
  }
  if (server.view > shard.view) {
    return "has keys of a newer view than this shard has reached, so they may be newer than the "
           "primary's: " +
           flush;
  }
  // The opening of the shard has compared the adopted servers.
  const bool is_adopted = primary.mark.origin && server.mark.origin != primary.mark.origin;
  if ((server.view != 0 && !is_unverified &&
       (is_adopted || !is_unproven_copy(shard, primary, server))) ||
      mutated(cluster::ShardMutation::kAdmitServerWithKeys)) {
    return std::nullopt;
  }
  if (primary.keys == 0) {
    return "has " + std::to_string(server.keys) +
           " keys, and its primary has none: to serve these "
           "keys, remove the primary with quorate backend remove --force";
  }
  if (server.view != 0 && is_adopted) {
    return "may have writes that its primary lacks, and nothing shows which copy is right: to "
           "serve this one and give up the other, remove the shard's other servers with quorate "
           "backend remove --force; otherwise " +
           flush;
  }
  if (server.view != 0)
    return "may have taken writes outside its shard, which a join would delete: " + flush;
  return "has other keys, which a join would delete: use an empty server, or " + flush;
}

}  // namespace

std::string advice_to_empty(const ServerState& server) {
  const bool needs_replicas = server.settings.limits.min_replicas != 0;
  return std::string(server.is_replica ? "send it REPLICAOF NO ONE, " : "") +
         (needs_replicas ? "set min-replicas-to-write to 0, " : "") +
         cluster::advice_to_flush(server.keys);
}

bool are_related(const ServerState& one, const ServerState& other) {
  const auto is_shared = [&](const std::string& replid) {
    return !replid.empty() && (replid == other.replid || replid == other.former_replid);
  };
  return is_shared(one.replid) || is_shared(one.former_replid);
}

uint64_t offset_of_data(const ServerState& server) {
  // A server that loads a snapshot as a primary begins a new stream, and its expired keys move on.
  const uint64_t offset = server.is_replica ? server.offset : server.former_end;
  return offset > 1 ? offset : 0;
}

cluster::StreamEnd end_of_writes(const ServerState& seen) {
  // Expired keys move the offset of a server that has loaded a snapshot, and was not used since.
  const bool is_unused =
      seen.offset == seen.former_end ||
      (!seen.has_known_data && seen.settings.claim.view == 0 && !may_have_taken_writes(seen));
  if (!seen.is_replica && !seen.former_replid.empty() && is_unused)
    return {seen.former_replid, seen.former_end};
  return {seen.replid, seen.offset};
}

bool contains(const ServerState& whole, const ServerState& part) {
  if (const std::optional<bool> answer = contains_by_offset(whole, part)) return *answer;
  const cluster::DataMark& mark = whole.mark;
  if (mark.view == 0 || generation_of(part.mark) != generation_of(mark) ||
      may_have_taken_writes(part)) {
    return false;
  }
  // Each primary term raises the fence, so the views from there on are of one primary.
  if (part.view != mark.view)
    return mark.fence != 0 && part.view >= mark.fence && part.view < mark.view;
  return part.sequence != 0 && part.sequence <= whole.sequence;
}

bool has_own_writes(const cluster::Shard& shard, const ServerState& primary,
                    cluster::BackendSerial backend, const ServerState& server) {
  const cluster::ManagedServer* known = shard.find_managed(backend);
  if (known == nullptr || !may_have_taken_writes(server) ||
      mutated(cluster::ShardMutation::kOverwriteOutsideWrites)) {
    return false;
  }
  if (server.run_id != known->server.run_id) return true;
  if (const cluster::Checkpoint& last = known->released; last.is_set) {
    // CONFIG RESETSTAT may have lowered the count.
    return server.writes < last.writes ? server.offset != last.offset
                                       : server.writes != last.writes;
  }
  // The leader detaches a diverged replica, and sets no claim if that has no usable mark.
  if (known->has_diverged && refuses_writes(server)) return false;
  // Somebody else has detached this replica: the claim has a view if the leader did, or if the
  // server was the primary.
  return shard.mark_key && server.settings.is_ours && server.settings.claim.view == 0 &&
         server.replid != primary.former_replid;
}

bool is_protected(const cluster::Shard& shard, cluster::BackendSerial backend,
                  const ServerState& server) {
  if (server.keys == 0) return false;
  if (is_ahead_of_recovery(shard, backend, server)) return true;
  const uint64_t offset = offset_of_data(server);
  const bool is_later = std::ranges::any_of(shard.rollbacks, [&](const cluster::Rollback& one) {
    if (server.view != one.to_view)
      return server.view > one.to_view && server.view <= one.from_view;
    // The number begins with its view, so a copy that has lost it has lost it later.
    if (one.sequence != 0) return server.sequence == 0 || server.sequence > one.sequence;
    // An append-only file gives no offset. More keys may then mean later writes.
    return server.view != 0 && offset == 0 && server.appends && server.keys > one.keys;
  });
  const cluster::ManagedServer* known = shard.find_managed(backend);
  if (is_later || known == nullptr ||
      known->protected_above == cluster::ManagedServer::kNotProtected)
    return is_later;
  if (server.view == 0 || server.view > known->protected_above) return true;
  if (server.view < known->protected_above ||
      known->protected_after == cluster::ManagedServer::kHasAllOfView) {
    return false;
  }
  const auto is_uncounted = [&](const cluster::Rollback& one) {
    return one.to_view == server.view && one.sequence == 0;
  };
  if (std::ranges::contains(shard.rollbacks, server.view, &cluster::Rollback::to_view) &&
      std::ranges::none_of(shard.rollbacks, is_uncounted)) {
    return false;
  }
  return offset == 0 ? server.appends : offset > known->protected_after;
}

bool has_data_of_shard(const cluster::ManagedServer& known, const ServerState& server) {
  // A released server may have been emptied and used for something else.
  return server.view != 0 || (server.run_id == known.server.run_id && !known.released.is_set);
}

bool has_apply_errors(const cluster::ManagedServer* known, const ServerState& server) {
  if (mutated(cluster::ShardMutation::kIgnoreApplyErrors)) return false;
  if (known != nullptr && known->server.run_id == server.run_id) {
    return server.apply_errors > known->apply_errors;
  }
  return server.is_replica && server.apply_errors != 0;
}

bool may_be_overwritten(const cluster::Shard& shard, const ServerState& primary,
                        cluster::BackendSerial backend, const ServerState& server) {
  return !server.is_foreign && server.first_error.empty() && !refusal_for_role(server) &&
         !refusal_for_data(shard, primary, backend, server);
}

std::optional<std::string> refusal_for_software(const ServerState& primary,
                                                const ServerState& server) {
  constexpr const char* kEffect = ", so it could not apply all that the primary sends";
  const Software& needed = primary.software;
  const Software& own = server.software;
  const bool is_compatible = own.release >= needed.release && (own.is_valkey == needed.is_valkey ||
                                                               needed.release <= kCommonRelease);
  if (!is_compatible && !mutated(cluster::ShardMutation::kOlderReplicaJoins)) {
    return "runs " + name_of(own) + ", and its primary " + name_of(needed) + kEffect +
           ": give it the primary's release";
  }
  for (const auto& [name, version] : needed.modules) {
    const auto module = own.modules.find(name);
    if (module != own.modules.end() && module->second >= version) continue;
    return (module == own.modules.end() ? "lacks" : "has an older version of") +
           std::string(" its primary's module ") + name + kEffect;
  }
  const auto& of_replica = server.capabilities.unknown_writes;
  if (const auto& of_primary = primary.capabilities.unknown_writes; of_replica && of_primary) {
    for (const std::string& command : *of_replica) {
      if (std::ranges::binary_search(*of_primary, command)) continue;
      return "does not know " + command + " (rename-command), unlike its primary" + kEffect;
    }
  }
  if (server.settings.databases < primary.settings.databases) {
    return "has fewer databases (" + std::to_string(server.settings.databases) +
           ") than its primary (" + std::to_string(primary.settings.databases) + ")" + kEffect;
  }
  return std::nullopt;
}

std::optional<std::string> refusal_for_memory(const ServerConfig& primary,
                                              const ServerConfig& server) {
  if (server.max_memory == 0) return std::nullopt;
  const uint64_t needed = primary.max_memory - primary.max_memory / 100 * kMemoryTolerancePercent;
  if (primary.max_memory == 0 || server.max_memory < needed) {
    return "has a smaller maxmemory (" + std::to_string(server.max_memory) +
           ") than its primary (" +
           (primary.max_memory == 0 ? "no limit" : std::to_string(primary.max_memory)) +
           "), so it could not keep all keys";
  }
  if (server.policy == primary.policy) return std::nullopt;
  return "has another maxmemory-policy (" + server.policy + ") than its primary (" +
         primary.policy + ")";
}

std::optional<std::string> refusal_for_twin(const cluster::ClusterMap& map,
                                            cluster::BackendSerial backend,
                                            const ServerState& server) {
  for (const auto& [serial, other] : map.backends) {
    // An ejected backend may be a former address of the server.
    if (serial == backend || other.state == cluster::BackendState::kEjected ||
        other.state == cluster::BackendState::kRemoved || is_run_id_in_doubt(map, other)) {
      continue;
    }
    const cluster::Shard* shard = cluster::shard_of(map, other);
    const bool is_primary = shard != nullptr && shard->primary.backend == serial &&
                            shard->primary.run_id == server.run_id;
    if (!is_primary && !other.run_id.starts_with(server.run_id)) continue;
    return "is the same server as " + map.pools.at(other.pool).spec.name + "/" + other.spec.name;
  }
  return std::nullopt;
}

std::optional<std::string> refusal_for_role(const ServerState& server) {
  if (server.is_cluster) return "runs with cluster-enabled yes";
  if (server.has_sentinel) {
    return "is managed by a Sentinel, which would undo a failover: remove it there (SENTINEL "
           "REMOVE)";
  }
  return std::nullopt;
}

bool has_priority(const ServerState& server) {
  return server.settings.priority != 0 || mutated(cluster::ShardMutation::kPromotePriorityZero);
}

std::optional<std::string> refusal_for_promotion(const ServerState& server) {
  std::optional<std::string> words = refusal_for_role(server);
  if (server.capabilities.denies_promotion) words = server.capabilities.refusal;
  if (!words && !has_priority(server)) words = "has replica-priority 0";
  if (!words) return std::nullopt;
  return "cannot be promoted: it " + *words;
}

std::optional<std::string> refusal_for_join(const cluster::Shard& shard, const ServerState& primary,
                                            cluster::BackendSerial backend,
                                            const ServerState& server) {
  if (server.run_id == primary.run_id) return "is the same server as its primary";
  if (auto words = refusal_for_role(server)) return words;
  if (!server.capabilities.refusal.empty()) return server.capabilities.refusal;
  if (!server.first_error.empty()) return "refuses " + server.first_error;
  if (auto words = refusal_for_role(primary)) return "has a primary that " + *words;
  if (const std::string& words = primary.capabilities.refusal; !words.empty()) {
    return "has a primary that " + words;
  }
  if (!primary.first_error.empty()) return "has a primary that refuses " + primary.first_error;
  if (auto words = refusal_for_data(shard, primary, backend, server)) return words;
  if (auto words = refusal_for_software(primary, server)) return words;
  return refusal_for_memory(primary.settings, server.settings);
}

}  // namespace quorate::failover
