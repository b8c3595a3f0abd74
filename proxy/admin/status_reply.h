// The reply of /api/v1/status. process/status/pages.cpp fills it, and the command line reads it.
// A new field is `defaulted` or `omit_empty` (json_fields.h), because the last release lacks it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "proxy/admin/states.h"
#include "proxy/admin/traffic_replies.h"
#include "proxy/common/json_fields.h"

namespace quorate::admin {

struct SlotsReply {
  uint64_t held = 0;
  uint64_t wanted = 0;
  uint64_t arriving = 0;

  JSON_FIELDS(held, arriving, wanted)
};

struct EvidenceReply {
  std::string what{};
  std::string seen_by{};
  uint64_t time_ms = 0;
  std::optional<std::string> key{};  ///< only with the token

  JSON_FIELDS(what, seen_by, time_ms, omit_empty(key))
};

struct BackendReply {
  std::string name{};
  std::string address{};
  common::OpenEnum<BackendStatus> state{};
  bool in_use = true;
  bool connected = true;
  std::string reason{};
  std::optional<uint64_t> since_ms{};  ///< nullopt until the proxy tracks the three members above
  /// An observer has one of these two: the time of its last probe, or the source of the state.
  std::optional<uint64_t> checked_ms{};
  bool checked_by_voters = false;
  std::optional<uint64_t> weight{};  ///< nullopt in a pool with discovery
  std::string zone{};
  bool spare = false;
  bool drained = false;
  bool off_ring = false;  ///< a migration adds or removes its node, which owns no keys now
  bool by_operator = false;

  // Only in a quorum pool.
  std::optional<bool> admitted{};
  std::optional<SlotsReply> slots{};
  std::optional<EvidenceReply> evidence{};
  std::string damage{};
  std::string copy_failure{};
  std::string client_data{};  ///< only with the token
  bool client_data_hidden = false;

  // Only in a shard.
  std::string shard{};
  common::OpenEnum<ShardRole> role{};
  std::optional<uint64_t> lag_bytes{};
  std::optional<uint64_t> lag_ms{};
  std::string warning{};
  uint64_t failed_joins = 0;
  uint64_t next_attempt_seconds = 0;

  std::string refusal{};  ///< why the server is not admitted, or cannot join its shard
  std::string run_id{};
  std::optional<std::string> stands_in_for{};
  std::string version{};
  std::string last_refusal{};
  uint64_t connections = 0;
  uint64_t requests = 0;
  StatsReply stats{};
  /// What the server has told last. An observer does not ask.
  std::optional<uint64_t> memory_bytes{};
  std::optional<uint64_t> max_memory_bytes{};  ///< 0 without a limit

  JSON_FIELDS(address, name, state, only_if(since_ms, in_use), only_if(since_ms, connected),
              only_if(since_ms || !reason.empty(), reason), omit_empty(since_ms),
              omit_empty(checked_ms), omit_empty(checked_by_voters), omit_empty(weight),
              omit_empty(zone), omit_empty(spare), omit_empty(drained), omit_empty(off_ring),
              omit_empty(by_operator), omit_empty(admitted), omit_empty(slots),
              omit_empty(evidence), omit_empty(damage), omit_empty(copy_failure),
              omit_empty(client_data), omit_empty(client_data_hidden), omit_empty(shard),
              omit_empty(role), omit_empty(lag_bytes), omit_empty(lag_ms), omit_empty(refusal),
              omit_empty(warning), omit_empty(failed_joins), omit_empty(next_attempt_seconds),
              omit_empty(run_id), omit_empty(stands_in_for), omit_empty(version),
              omit_empty(last_refusal), connections, requests, stats, omit_empty(memory_bytes),
              omit_empty(max_memory_bytes))
};

struct ReplicaReply {
  std::string address{};
  common::OpenEnum<cluster::ReplicaStage> stage{};
  std::optional<uint64_t> lag_bytes{};
  std::optional<uint64_t> lag_ms{};

  JSON_FIELDS(address, stage, omit_empty(lag_bytes), omit_empty(lag_ms))
};

struct ShardReply {
  std::string name{};
  uint64_t view = 0;
  std::string primary{};
  std::vector<ReplicaReply> replicas{};
  uint64_t copies = 0;
  bool only_one_copy = false;
  bool fencing = false;
  std::string removed_unfenced{};
  std::string failover_target{};
  uint64_t min_copies = 1;
  bool lacks_copies = false;  ///< it refuses writes because of min_copies

  JSON_FIELDS(name, view, primary, replicas, copies, only_one_copy, omit_empty(fencing),
              omit_empty(removed_unfenced), omit_empty(failover_target), defaulted(min_copies),
              omit_empty(lacks_copies))
};

struct FailoverReply {
  uint64_t number = 0;
  std::optional<uint64_t> time{};
  std::string shard{};
  std::string cause{};
  std::string from{};
  std::string to{};
  common::OpenEnum<cluster::LossStage> stage{};
  std::string lost{};
  std::optional<uint64_t> writes{};
  std::optional<uint64_t> bytes{};
  uint64_t keys = 0;
  std::string member{};
  std::string file{};
  bool unacknowledged = false;
  std::optional<uint64_t> keys_before{};
  std::optional<uint64_t> keys_after{};
  std::optional<uint64_t> since{};  ///< see cluster::LossBounds
  std::optional<uint64_t> until{};

  JSON_FIELDS(number, time, shard, cause, from, to, stage, lost, omit_empty(writes),
              omit_empty(bytes), omit_empty(keys), omit_empty(member), omit_empty(file),
              omit_empty(unacknowledged), omit_empty(keys_before), omit_empty(keys_after),
              omit_empty(since), omit_empty(until))
};

struct FailoversReply {
  uint64_t count = 0;
  uint64_t counted_writes = 0;
  uint64_t estimated_writes = 0;
  std::vector<FailoverReply> newest{};
  uint64_t unacknowledged = 0;  ///< the number of the newest loss that is an incident

  JSON_FIELDS(count, counted_writes, estimated_writes, newest, omit_empty(unacknowledged))
};

struct SlotCountsReply {
  uint64_t total = 0;
  uint64_t in_place = 0;
  uint64_t moving = 0;
  uint64_t waiting = 0;
  uint64_t held = 0;
  uint64_t frozen = 0;
  uint64_t unserved = 0;
  uint64_t copied = 0;  ///< an estimate: the keys that are copied amount to so many of `moving`

  JSON_FIELDS(total, in_place, moving, waiting, held, frozen, unserved, omit_empty(copied))
};

/// The agreed state of a quorum pool, and this proxy's counters for the pool.
struct ReplicationReply {
  struct Sweep {
    uint64_t slots = 0;
    uint64_t in_sync = 0;
    uint64_t moving = 0;
    uint64_t copied = 0;
    bool under_way = false;

    JSON_FIELDS(slots, in_sync, moving, copied, under_way)
  };

  common::OpenEnum<cluster::Consistency> consistency{};
  uint64_t replicas = 0;
  std::vector<std::string> warnings{};
  SlotCountsReply slots{};
  uint64_t owned_slots = 0;
  uint64_t unowned_slots = 0;
  std::vector<std::string> distant_voters{};  ///< see cluster::Pool
  Sweep sweep{};
  common::JsonObject<uint64_t> counts{};  ///< by control::kQuorumCounters

  JSON_FIELDS(consistency, replicas, warnings, slots, owned_slots, unowned_slots,
              omit_empty(distant_voters), sweep, counts)
};

struct PrefixReply {
  std::string prefix{};
  std::string pool{};
  std::string consistency{};

  JSON_FIELDS(prefix, omit_empty(pool), omit_empty(consistency))
};

/// Only for a pool that does not shard all keys.
struct ShardingReply {
  std::vector<std::string> sharded_prefixes{};
  std::string default_shard{};
  std::string address{};  ///< of the server that has its keys now; only in the status

  JSON_FIELDS(sharded_prefixes, default_shard, omit_empty(address))
};

/// The settings that `quorate pool set` changes.
struct PoolSettingsReply {
  common::OpenEnum<cluster::Consistency> consistency = cluster::Consistency::kNone;
  std::optional<uint64_t> replicas{};  ///< a pool with shards has no such rule
  common::OpenEnum<cluster::OnEject> on_eject = cluster::OnEject::kKeep;
  uint64_t min_up = 1;
  std::optional<uint64_t> probe_interval_ms{};
  /// The rows of control/plan/agreed_settings.h that the status shows. A row needs a member above
  /// only if a reader computes with it.
  common::JsonObject<common::RawJson> by_name{};

  /// Returns false for a pool that the map lacks, such as one with discovery.
  bool are_agreed() const { return probe_interval_ms.has_value(); }

  JSON_FIELDS(consistency, omit_empty(replicas), on_eject, min_up, probe_interval_ms,
              flatten(by_name))
};

/// How a pool meets a failure. The plan of a drill needs these times.
struct TimeoutsReply {
  std::optional<uint64_t> busy_ms{};
  std::optional<uint64_t> request_ms{};
  std::optional<uint64_t> eject_ms{};

  JSON_FIELDS(busy_ms, request_ms, eject_ms)
};

struct DiscoveryReply {
  std::string kind{};
  std::vector<std::string> primaries{};

  JSON_FIELDS(kind, primaries)
};

struct WeightReply {
  std::string name{};
  uint64_t from = 0;
  uint64_t to = 0;

  JSON_FIELDS(name, from, to)
};

/// A migration that has ended is done or cancelled, and has only its progress.
struct MigrationReply {
  uint64_t id = 0;
  common::OpenEnum<MigrationStatus> state{};
  std::string runner{};
  uint64_t max_pause_ms = 0;
  std::vector<std::string> added{};    ///< addresses
  std::vector<std::string> leaving{};  ///< addresses
  std::vector<WeightReply> weights{};
  uint64_t keys_to_scan = 0;
  uint64_t keys_scanned = 0;
  uint64_t keys_copied = 0;
  uint64_t keys_deleted = 0;
  uint64_t round_ms = 0;
  uint64_t pause_ms = 0;
  uint64_t attempts = 0;
  uint64_t pauses = 0;
  std::string problem{};
  std::string saving{};  ///< the address of the target whose save the runner waits for

  JSON_FIELDS(id, state, omit_empty(runner), omit_empty(max_pause_ms), omit_empty(added),
              omit_empty(leaving), omit_empty(weights), keys_to_scan, keys_scanned, keys_copied,
              keys_deleted, round_ms, pause_ms, attempts, pauses, problem, omit_empty(saving))
};

struct ListedPrefixReply {
  std::string prefix{};
  std::string stage{};  ///< as in the file: "read" or "on"; "read", "write" or "strict"

  JSON_FIELDS(prefix, stage)
};

/// The key policies of a pool, as this proxy uses them.
struct PoliciesReply {
  std::vector<ListedPrefixReply> compress{};
  std::vector<ListedPrefixReply> encrypt{};
  std::vector<std::string> key_ids{};          ///< the first key encrypts
  std::vector<std::string> missing_key_ids{};  ///< those that this proxy lacks
  uint64_t rollout_epoch = 0;
  common::OpenEnum<cluster::RolloutState> rollout_state = cluster::RolloutState::kComplete;
  uint64_t codec_epoch = 0;  ///< of the last rollout that has changed compression or encryption
  std::vector<std::string> lease_prefixes{};
  std::vector<std::string> near_cache_prefixes{};
  std::vector<std::string> compress_except{};
  std::vector<std::string> encrypt_except{};
  std::vector<std::string> lease_except{};
  bool compress_hashes = false;

  JSON_FIELDS(compress, encrypt, key_ids, missing_key_ids, rollout_epoch, rollout_state,
              omit_empty(codec_epoch), omit_empty(lease_prefixes), omit_empty(near_cache_prefixes),
              omit_empty(compress_except), omit_empty(encrypt_except), omit_empty(lease_except),
              omit_empty(compress_hashes))
};

/// One kind of command that the proxies have refused (backends/link/refusals.h).
struct RefusalReply {
  std::string reason{};
  std::string command{};
  std::string prefix{};  ///< "order:*" or a whole key; client data
  bool client_data_hidden = false;
  uint64_t count = 0;
  uint64_t last_ms = 0;

  JSON_FIELDS(reason, command, omit_empty(prefix), omit_empty(client_data_hidden), count, last_ms)
};

struct PoolReply {
  std::string name{};
  common::OpenEnum<cluster::Protocol> protocol{};
  uint64_t epoch = 0;
  std::vector<BackendReply> backends{};
  std::vector<std::string> listen{};
  std::vector<ShardReply> shards{};
  std::string none_waits_for{};  ///< empty unless the pool is becoming `none`
  std::optional<FailoversReply> failovers{};
  std::optional<ReplicationReply> replication{};
  std::vector<std::string> warnings{};  ///< about the shards
  bool healthy = true;
  std::vector<std::string> listen_tls{};
  std::vector<PrefixReply> prefixes{};
  PoolSettingsReply settings{};
  TimeoutsReply timeouts{};
  std::string reads{};  ///< "replica", "nearest" or "early"; empty for the default
  std::optional<DiscoveryReply> discovery{};
  std::optional<MigrationReply> migration{};
  std::optional<MigrationReply> last_migration{};
  std::optional<PoliciesReply> policies{};
  uint64_t clients = 0;
  StatsReply stats{};
  PolicyCountsReply counts{};
  std::string save{};                ///< the save that a step waits for, or empty
  uint64_t ring_changes = 0;         ///< see cluster::Pool
  std::string power_failure{};       ///< a sentence: what one would cost
  std::vector<std::string> notes{};  ///< about settings that protect less than they seem to
  std::optional<ShardingReply> sharding{};
  std::vector<RefusalReply> refusals{};
  std::vector<std::string> server_differences{};  ///< those that clients can notice
  std::string not_compared{};                     ///< the settings that servers do not tell

  JSON_FIELDS(name, protocol, epoch, omit_empty(ring_changes), healthy, omit_empty(listen),
              omit_empty(listen_tls), clients, timeouts, omit_empty(reads), omit_empty(discovery),
              stats, flatten(counts), omit_empty(prefixes), omit_empty(policies),
              only_if(settings.are_agreed(), settings), omit_empty(replication), omit_empty(shards),
              omit_empty(none_waits_for), omit_empty(failovers), only_if(!shards.empty(), warnings),
              omit_empty(migration), omit_empty(last_migration), omit_empty(save),
              omit_empty(power_failure), omit_empty(notes), omit_empty(sharding),
              omit_empty(refusals), omit_empty(server_differences), omit_empty(not_compared),
              backends)
};

/// The members are those of member::MemberStatus, and of the map.
struct ClusterReply {
  struct Proxy {
    std::string name{};
    std::string zone{};
    common::OpenEnum<member::Role> role{};

    JSON_FIELDS(name, zone, role)
  };

  common::OpenEnum<member::Role> role{};
  std::string name{};
  std::string cluster_id{};  ///< 16 hex digits; a cluster that is founded again has another one
  std::string member{};
  uint64_t id = 0;
  std::string leader{};
  std::string voter{};
  std::string problem{};
  bool has_leader = false;
  std::string stopped{};
  std::string outdated{};
  bool is_leader = false;
  std::optional<uint64_t> term{};
  uint64_t generation = 0;
  uint64_t applied = 0;
  std::optional<uint64_t> behind{};
  uint64_t epoch = 0;
  std::optional<uint64_t> cluster_version{};
  uint64_t known_cluster_version = 0;
  std::vector<std::string> version_waits_for{};
  std::vector<std::string> differences{};  ///< between the file and the map
  std::string zone{};
  std::vector<Proxy> proxies{};
  std::vector<std::string> overloaded_observers{};  ///< at most three of each voter

  bool is_alone() const { return role == member::Role::kAlone; }

  JSON_FIELDS(role, only_if(!is_alone(), name), omit_empty(cluster_id),
              only_if(!is_alone(), member), only_if(!is_alone(), id), only_if(!is_alone(), leader),
              omit_empty(voter), omit_empty(problem), only_if(!is_alone(), has_leader),
              omit_empty(stopped), omit_empty(outdated), is_leader, term, generation, applied,
              behind, epoch, cluster_version, known_cluster_version, omit_empty(version_waits_for),
              omit_empty(differences), zone, proxies, omit_empty(overloaded_observers))
};

/// The members are those of control::Incident.
struct IncidentReply {
  std::string id{};
  std::string kind{};
  common::OpenEnum<ServiceState> severity{};
  std::string subject{};
  std::string pool{};
  std::string backend{};
  std::string member{};
  std::string what{};
  std::string why{};
  uint64_t since_ms = 0;
  std::string next{};
  std::string command{};
  std::vector<std::string> details{};
  std::string client_data{};  ///< only with the token
  bool client_data_hidden = false;
  uint64_t drill = 0;

  JSON_FIELDS(id, kind, severity, subject, pool, backend, member, what, why, since_ms, next,
              command, details, omit_empty(client_data), omit_empty(client_data_hidden),
              omit_empty(drill))
};

struct IncidentsReply {
  std::string headline{};
  uint64_t now_ms = 0;
  std::vector<IncidentReply> active{};
  common::OpenEnum<ServiceState> state{};

  JSON_FIELDS(state, headline, now_ms, active)
};

struct MemoryReply {
  struct Client {
    std::string pool{};
    uint64_t id = 0;
    uint64_t bytes = 0;
    std::optional<ClientReply> client{};
    common::JsonObject<uint64_t> by_kind{};  ///< by session::kClientMemoryKinds

    JSON_FIELDS(pool, id, bytes, flatten(client), by_kind)
  };

  uint64_t max_bytes = 0;
  uint64_t resident_bytes = 0;
  uint64_t reserved_bytes = 0;
  std::vector<Client> largest_clients{};

  JSON_FIELDS(max_bytes, resident_bytes, reserved_bytes, largest_clients)
};

struct CertificateReply {
  std::string profile{};
  std::string file{};
  std::string subject{};
  int64_t seconds_left = 0;
  std::string warning{};

  JSON_FIELDS(profile, file, subject, seconds_left, omit_empty(warning))
};

struct FaultReply {
  std::string text{};
  uint64_t left_ms = 0;

  JSON_FIELDS(text, left_ms)
};

struct RunningDrillReply {
  uint64_t number = 0;
  std::string title{};
  std::string by{};
  int64_t began_ms = 0;
  std::vector<FaultReply> faults{};

  JSON_FIELDS(number, title, by, began_ms, faults)
};

struct StatusReply {
  std::string version{};
  ClusterReply cluster{};
  std::vector<PoolReply> pools{};
  IncidentsReply incidents{};
  uint64_t pid = 0;
  std::string config_file{};
  uint64_t workers = 0;
  int64_t uptime_seconds = 0;
  std::string phase{};  ///< "serving" or "draining"
  MemoryReply memory{};
  FleetReply fleet{};
  std::optional<std::vector<CertificateReply>> certificates{};  ///< nullopt without a TLS profile
  std::optional<RunningDrillReply> drill{};

  JSON_FIELDS(incidents, version, pid, config_file, workers, uptime_seconds, phase, memory, cluster,
              fleet, omit_empty(certificates), drill, pools)
};

}  // namespace quorate::admin
