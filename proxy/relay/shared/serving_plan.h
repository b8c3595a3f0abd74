// ServingPlan: all that a worker needs to serve, as one immutable snapshot: pools, their settings,
// their backends and the placement of keys. The control thread builds it from the configuration and
// the ClusterMap and replaces it whole; workers take the pointer and never edit it.
//
// Pools and backends are named by dense ids that keep their meaning from plan to plan, so
// connections survive a new plan. A removed entry is nullptr. Once a plan has lacked a pool, a
// later plan may give the ids of that pool and of its backends to others.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "backends/codec/keyring.h"
#include "backends/link/pool_limits.h"
#include "backends/tls/choice.h"
#include "backends/wire/acl.h"
#include "consensus/base/random.h"
#include "consensus/base/time.h"
#include "consensus/cluster/cluster_version.h"
#include "consensus/cluster/consistency.h"
#include "consensus/cluster/key_policies.h"
#include "consensus/cluster/mark_check.h"
#include "consensus/cluster/migration.h"
#include "consensus/cluster/prefix_rule.h"
#include "consensus/cluster/replica_table.h"
#include "consensus/cluster/shard.h"
#include "consensus/cluster/topology.h"
#include "consensus/ring/placement.h"
#include "proxy/relay/shared/drill_plan.h"

namespace quorate::relay {

struct ItemRoutes;

struct BackendPlan {
  cluster::BackendId id{};
  uint32_t reuses = 0;  ///< how often the pool has given this id to another backend
  cluster::PoolId pool{};
  cluster::BackendSerial serial{};  ///< the group's number for the backend; 0 for a placeholder
  std::string name;                 ///< the name on the ring
  std::string label;                ///< the name in errors and metrics: "10.0.0.1:6379"
  std::string host;                 ///< a name or an IP address; empty for a unix socket
  uint16_t port{};
  std::string path;  ///< the unix socket; empty for TCP
  std::string zone{};
  tls::Choice tls{};
  std::string user;
  std::string password;
  uint16_t database{};
  bool has_written_db = false;  ///< the file names `database`, which may be 0
  bool says_readonly = false;   ///< the handshake sends READONLY, to read from Cluster replicas
  cluster::BackendState state{};
  /// Identifies the server process that the group admitted, or that a shard names. May be empty.
  std::string run_id;
  cluster::MarkCheck mark_check{};  ///< only in a cluster
  /// Replaces busy_timeout for the probes. See backends/redis/busy_threshold.h.
  std::optional<base::Duration> busy_threshold{};
  /// Replaces link::Backend::is_busy_late, for which the handshake would need CONFIG GET.
  std::optional<bool> is_busy_late{};

  bool is_placeholder() const { return serial == cluster::BackendSerial{}; }
  /// Returns true if the other databases of the server belong to somebody else.
  bool has_one_database() const { return has_written_db || database != 0; }
};

/// One node of the ring of a pool with replicas. See consensus/cluster/shard.h.
struct ShardPlan {
  std::string name;
  cluster::BackendId primary{};
  uint32_t view = 0;                         ///< 0 until the shard is open
  uint32_t since = 0;                        ///< names the primary's primary term
  std::vector<cluster::BackendId> replicas;  ///< all of them, also those that still join
  std::vector<cluster::BackendId> awaited;   ///< the replicas that are awaited or in sync
  bool has_failover_target = false;          ///< a replica is promoted if the primary fails
  bool is_switching_over = false;            ///< commands wait for a planned promotion
  bool is_promoted =
      true;  ///< false while an operator's choice for the primary may still replicate
  bool has_sequence = false;  ///< writes of `all` raise the number of cluster/data_mark.h
  bool lacks_copies = false;  ///< fewer copies than min_copies are in sync

  bool operator==(const ShardPlan&) const = default;
};

/// A rule by prefix, with its pool looked up.
struct PrefixPlan : cluster::PrefixRule {
  cluster::PoolId target_pool{};  ///< has the keys; the rule's own pool if it names no other
  /// Set if this proxy cannot serve the named pool: a placeholder that refuses every request.
  std::optional<cluster::BackendId> refuser{};

  bool operator==(const PrefixPlan&) const = default;
};

/// See control::MinimumStages. The entry with the longest prefix of a key applies.
struct UnencryptedPrefix {
  std::string prefix;
  bool refuses_writes = false;  ///< the file asks for an encryption that the cluster has not begun
};

/// See control::TrustedRules. The entry with the longest prefix of a key applies.
struct RoutedPrefix {
  std::string prefix;
  bool is_untrusted = false;  ///< only the map sends these keys to their pool, which encrypts some
};

/// A proxy as cluster clients and Sentinel clients see it.
struct ClusterNode {
  cluster::SessionId session{};  ///< 0 unless the proxy may own slots that clients see
  std::string id;                ///< 40 hexadecimal digits; empty outside a cluster
  std::string host{};            ///< empty if the proxy advertises no address
  uint16_t port = 0;
  bool is_ready = true;
  std::string sentinel_host{};  ///< of another proxy's Sentinel port; empty if none is known
  uint16_t sentinel_port = 0;

  bool operator==(const ClusterNode&) const = default;
};

/// The proxies to which these clients are sent.
struct ClusterNodes {
  std::vector<ClusterNode> nodes;  ///< this proxy, and then the other members that have an address
  size_t primary = 0;              ///< the first ready proxy, or this one if none is ready
  std::string listen_host{};       ///< of this proxy's advertised listener; empty for a wildcard
  uint16_t listen_port = 0;        ///< of that listener
  bool has_loopback = false;       ///< only clients on this machine can use the addresses
  bool shows_owners = false;  ///< cluster clients are sent to the owners of a quorum pool's slots
  bool is_impaired = false;   ///< this proxy refuses commands that another one may serve

  bool operator==(const ClusterNodes&) const = default;
};

/// The settings of a pool that answers as a Sentinel.
struct SentinelPlan {
  std::string master_name;
  std::string user;
  std::string password;           ///< empty if the commands of a Sentinel need no login
  bool has_own_port = false;      ///< sentinel_listen
  bool is_on_data_ports = false;  ///< emulate_sentinel

  bool operator==(const SentinelPlan&) const = default;
};

/// What the workers know of a pool's migrations. See docs/internals/migration.md.
struct MigrationPlan {
  std::string fence_name;  ///< cluster::fence_name_of(); only for Redis servers of a cluster
  uint64_t fence = 0;      ///< Pool::migration_fence
  std::optional<cluster::MigrationState> state;  ///< set while a migration runs
  bool has_begun_any = false;                    ///< a migration runs or has run
  uint64_t ring_changes = 0;                     ///< Pool::ring_changes
  /// memcached: the two rings, while the writes of migrating keys concern both owners.
  std::shared_ptr<const ItemRoutes> items{};
  uint64_t item_fence = 0;  ///< memcached: Pool::migration_fence, which `fence_item` may show

  bool is_paused() const { return state == cluster::MigrationState::kPaused; }
  /// Returns true if the servers may have the key of the fence.
  bool has_fence_key() const { return has_begun_any || fence != 0; }
};

/// What a pool is to this proxy. Only the workers' plan has pools that are not kServed.
enum class Presence : uint8_t {
  kServed,
  kForPeers,  ///< the file lacks the pool, but this proxy owns slots of it; its clients must go
  kLeaving,   ///< the pool goes when its clients have finished (pool_exits.h)
};

struct PoolPlan {
  cluster::PoolId id{};
  std::string name;
  cluster::Protocol protocol{};
  uint64_t epoch{};  ///< grows with every change of the ring
  cluster::Consistency consistency{};
  uint32_t replicas_per_key = 1;
  uint32_t least_replicas = 0;  ///< of any slot; below `replicas_per_key` while that number grows
  bool syncs_every_write = false;    ///< each server has `appendfsync always`, by the map
  bool has_old_servers = false;      ///< some are too old for a quorum pool, by the map
  bool needs_newer_servers = false;  ///< likewise, and no server is admitted
  /// The replicas and the owner of each slot. Null unless this is a quorum pool in the map.
  std::shared_ptr<const cluster::ReplicaTable> replica_table;
  std::optional<codec::Key> mac_key;  ///< only the right one, and only in a byzantine pool
  ring::Placement placement;
  /// The backend that serves each node of `placement`. The backend may be a spare.
  std::vector<cluster::BackendId> nodes;
  /// The backends that own keys now. An ejected backend whose keys have moved is not included.
  std::set<cluster::BackendId> holders;
  /// `nodes` and `placement` as they would be without ejections. Both are empty unless the pool
  /// replays_deletes(), and other backends have the keys of an ejected backend.
  std::vector<cluster::BackendId> home_nodes;
  ring::Placement home_placement;

  link::PoolLimits limits;
  std::string password;                         ///< for clients; empty if they need no AUTH
  std::shared_ptr<const wire::AclUsers> users;  ///< null if there is only the default user
  bool operator_commands = false;               ///< memcached: allows administrative commands

  /// The servers decide where keys live (Sentinel or Redis Cluster). The relay follows their
  /// redirections and retries after temporary errors.
  bool follows_servers = false;
  /// The servers are a Redis Cluster, so all keys of a command must be in one slot.
  bool by_slot = false;
  /// new nodes without slots, listed last in `nodes`
  std::vector<cluster::BackendId> without_slots;
  bool reads_from_replicas = false;
  /// With reads_from_replicas: only the replicas in this zone are preferred. Empty for all.
  std::string read_zone;
  bool reads_early = false;  ///< the replies to reads do not wait for replicas
  bool fails_over = false;   ///< another server takes the keys of a server that does not answer
  bool emulates_cluster = false;
  std::optional<SentinelPlan> sentinel;  ///< set if the pool emulates a Sentinel
  /// Set if the pool emulates a cluster or a Sentinel.
  std::optional<ClusterNodes> cluster_nodes;
  bool closes_on_failure = false;  ///< a backend failure closes the affected clients
  bool closes_by_default = false;  ///< the file does not set close_on_failure
  /// The replicas of each of `nodes` that may serve reads: those that discovery has found, or the
  /// replicas that are in sync.
  std::vector<std::vector<cluster::BackendId>> replicas;
  /// The shard of each of `nodes`. Empty unless the pool has shards.
  std::vector<ShardPlan> shards;
  std::vector<PrefixPlan> prefixes;
  bool routes_keys = false;            ///< one of `prefixes` names another pool
  bool has_other_consistency = false;  ///< one of `prefixes` has another consistency than the pool
  bool is_drilled = false;             ///< a drill is running, so the canaries' keys are reserved
  bool is_clustered = false;  ///< the proxy is in a cluster, whose keys clients must not name
  bool hides_data_ids =
      false;  ///< servers have data ids, and each can run the scripts that hide it
  /// With refuses_keys(): a placeholder that refuses the requests for forbidden keys.
  cluster::BackendId key_refuser{};

  MigrationPlan migration;

  cluster::KeyPolicies policies;  ///< for a client's key, ask relay::Values instead
  codec::Keyring keyring;         ///< the keys that `policies` names
  bool compresses_hashes = false;
  cluster::Rollout rollout;
  std::vector<UnencryptedPrefix> unencrypted_prefixes;  ///< empty unless one refuses writes
  std::vector<std::string> kept_prefixes;  ///< `policies` has a higher stage for these than the map
  std::vector<RoutedPrefix> routed_prefixes;  ///< empty unless one is untrusted
  std::string fence_item;  ///< memcached in a cluster: the key whose value is the fence

  Presence presence = Presence::kServed;
  uint64_t exit = 0;              ///< unless kServed: a new number for each change of `presence`
  base::Duration exit_timeout{};  ///< unless kServed: the time that the clients have to finish

  /// Returns the newest fence that a worker passes, once its older commands have ended.
  uint64_t epoch_to_adopt() const { return std::max(rollout.epoch, migration.item_fence); }
  bool has_policies() const { return has_codec() || replays_deletes() || has_near_cache(); }
  /// Returns true if the deletes that a server misses are kept: all, or those of keys with leases.
  bool replays_deletes() const {
    return protocol == cluster::Protocol::kMemcached ? limits.replay_deletes : has_leases();
  }
  /// Returns true if the pool has prefixes to compress or encrypt.
  bool has_codec() const { return !policies.prefixes.empty() || !unencrypted_prefixes.empty(); }
  bool has_leases() const { return !policies.lease_prefixes.empty() && !is_quorum() && !by_slot; }
  bool has_lease(std::string_view key) const {
    return has_leases() && policies.lease_prefix_number(key) != 0;
  }
  bool has_near_cache() const { return !policies.near_cache_prefixes.empty(); }
  /// Returns true if the keys of each request of a new session must be looked at.
  bool looks_at_keys() const { return routes_keys || reserves_keys(); }
  /// Returns true for a memcached pool whose servers hold keys of a drill, or marks of the proxies.
  bool reserves_keys() const {
    return protocol == cluster::Protocol::kMemcached &&
           (is_drilled || !shards.empty() || rollout.fence != 0);
  }
  /// Returns true for a memcached pool in which some keys are forbidden.
  bool refuses_keys() const {
    return reserves_keys() || (protocol == cluster::Protocol::kMemcached && is_clustered);
  }
  bool is_quorum() const { return cluster::is_quorum(consistency); }
  /// Returns true for a Redis pool of a cluster, unless it is a quorum pool.
  bool may_migrate() const { return !migration.fence_name.empty() && !is_quorum(); }
  /// Returns true if a backend may answer anything. Its links then carry only acceptor requests,
  /// and nothing that it says reaches a client unchecked.
  bool distrusts_backends() const { return !cluster::trusts_servers(consistency); }
  /// Returns true if this proxy must run no coordinator: it would accuse every server.
  bool lacks_mac_key() const { return distrusts_backends() && !mac_key; }
  /// Returns true if a replica of a shard may be promoted.
  bool has_shard_replicas() const {
    return !shards.empty() && cluster::has_shard_replicas(consistency);
  }
  /// Returns true if some key of the pool has consistency "all", so that replies wait for
  /// replicas.
  bool may_hold_replies() const {
    return !shards.empty() && (consistency == cluster::Consistency::kAll || has_other_consistency);
  }
  /// Returns true if the replies about `key` wait for replicas.
  bool holds_reply_for(std::string_view key) const {
    const PrefixPlan* rule = cluster::rule_for(prefixes, key);
    const bool is_ruled = rule != nullptr && rule->pool.empty();
    return !shards.empty() &&
           (is_ruled ? rule->consistency : consistency) == cluster::Consistency::kAll;
  }
  /// Adds a rule; the caller looks up a pool that it names. REQUIRES: id and consistency are set.
  PrefixPlan& add_prefix(const cluster::PrefixRule& rule) {
    routes_keys = routes_keys || !rule.pool.empty();
    has_other_consistency =
        has_other_consistency || (rule.pool.empty() && rule.consistency != consistency);
    return prefixes.emplace_back(PrefixPlan{rule, id, std::nullopt});
  }
  /// Returns true if the channel belongs to the proxies. Clients neither see nor publish its
  /// messages.
  bool is_ack_channel(std::string_view channel) const {
    return (!shards.empty() || may_migrate()) && channel.starts_with(cluster::kAckChannelPrefix);
  }
  /// Returns true if a server cannot notice that a command uses a key of another backend. The nodes
  /// of a Redis Cluster notice that.
  bool hides_sharding() const { return !has_one_backend() && !by_slot && !is_quorum(); }
  /// Returns true if scripts must be kept from the keys of other backends. While one backend has
  /// all keys, a script works as on one server. Rerouter guards a call that outlasts a cutover.
  bool guards_placement() const {
    return holders.size() > 1 && !by_slot && !is_quorum() && limits.check_script_keys &&
           placement.spec().distribution != ring::Distribution::kRandom;
  }
  /// Returns true if one backend has all keys. A migration may have a second node.
  bool has_one_backend() const {
    return nodes.size() == 1 || (migration.state && holders.size() == 1);
  }
  /// Returns true if a command whose backend is down closes its client. A library that resends the
  /// command on each new connection would never reach the other backends.
  bool closes_if_unavailable() const {
    return closes_on_failure && (!closes_by_default || (has_one_backend() && !routes_keys));
  }
  /// Returns true for a new node before the cutover of a migration, and a leaving node after it.
  bool is_off_ring(cluster::BackendId node) const {
    return migration.state && !holders.contains(node);
  }
  /// Returns true if the node's key is a copy that a migration has made, or has not deleted yet.
  bool is_copy(std::string_view key, cluster::BackendId node) const {
    if (!migration.state) return false;
    base::Random unused(0);  // a pool that migrates has no random distribution
    return nodes[placement.owner(key, unused)] != node;
  }
  /// Returns the key's slot or backend. One command may name only keys of the same group.
  uint32_t group_of(std::string_view key, cluster::BackendId backend) const {
    return by_slot ? ring::redis_cluster_slot(key) : backend;
  }
};

struct ServingPlan {
  uint64_t epoch{};
  cluster::ClusterVersion cluster_version =
      cluster::kFirstClusterVersion;  ///< the version that the cluster uses
  /// this process's session in the group, or 0
  cluster::SessionId session{};
  bool is_observer = false;  ///< by its file
  DrillPlan drill;
  std::vector<std::shared_ptr<const PoolPlan>> pools;        ///< by PoolId
  std::vector<std::shared_ptr<const BackendPlan>> backends;  ///< by BackendId

  /// These three return nullptr if the plan has no such entry.
  const PoolPlan* find_pool(cluster::PoolId id) const {
    return id < pools.size() ? pools[id].get() : nullptr;
  }
  const BackendPlan* find_backend(cluster::BackendId id) const {
    return id < backends.size() ? backends[id].get() : nullptr;
  }
  /// Returns true if a node of the pool has a `db`, so that clients can select no other database.
  bool names_databases(const PoolPlan& pool) const {
    return std::ranges::any_of(
        pool.nodes, [this](cluster::BackendId node) { return backends[node]->has_one_database(); });
  }
  const PoolPlan* pool_named(std::string_view name) const {
    for (const auto& pool : pools) {
      if (pool != nullptr && pool->name == name) return pool.get();
    }
    return nullptr;
  }
};

}  // namespace quorate::relay
