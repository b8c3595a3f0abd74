// Fixed limits. A limit that an operator may need to change is a setting instead (conf/quorate.toml
// lists the settings with their defaults). The limits of the cluster map are in
// consensus/cluster/cluster_map.h, and the limits of quorum writes in proxy/quorum/limits.h.
#pragma once

#include <cstddef>
#include <cstdint>

namespace quorate::limits {

inline constexpr size_t kKiB = 1024;
inline constexpr size_t kMiB = 1024 * kKiB;

// --- Redis protocol: the server's own limits (RESP; redis 7.0 networking.c) ---
inline constexpr size_t kInlineBytes = 64 * kKiB;       ///< an inline command, a count line
inline constexpr int64_t kMultibulkCount = 0x7FFFFFFF;  ///< arguments of a command
inline constexpr size_t kBulkBytes = 512 * kMiB;      ///< one argument; max_value may only lower it
inline constexpr int64_t kUnauthenticatedCount = 10;  ///< arguments before AUTH
inline constexpr int64_t kUnauthenticatedBulk = 16384;  ///< bytes per argument before AUTH

// --- memcached protocol: the server's own limits (memcached 1.6.18) ---
inline constexpr size_t kMemcachedKeyBytes = 250;
inline constexpr size_t kMemcachedTokens = 24;  ///< words in a storage or arithmetic line
inline constexpr size_t kMemcachedMetaFlags = 20;
inline constexpr size_t kMemcachedOpaqueBytes = 32;
inline constexpr size_t kMemcachedLineBytes = 2048;  ///< a line that is not a multi-get

// --- the process ---
/// Pools at one time, including removed pools that still have clients.
inline constexpr size_t kPools = 1024;
inline constexpr size_t kWorkers = 1024;
/// The program itself, with one worker and a few thousand idle clients, needs most of this.
inline constexpr size_t kSmallestMaxMemory = 48 * kMiB;
/// The part of max_memory that one worker needs for its buffers and for one command's growth.
inline constexpr size_t kMemoryPerWorker = 16 * kMiB;

/// Redis Cluster nodes that one round of discovery asks for the slot table.
inline constexpr size_t kAskedServers = 16;
/// Size of one node's reply to discovery.
inline constexpr size_t kDiscoveryAnswerBytes = 16 * kMiB;

// --- the admin port ---
inline constexpr size_t kAdminConnections = 64;
inline constexpr size_t kAdminRequestBytes = 64 * kKiB;
/// The JSON of a drill's report. The admin port takes a request of this size.
inline constexpr size_t kMaxReportBytes = kMiB;

// --- the data path ---
/// Size of one socket read. A command or reply up to this size is handled whole; anything larger is
/// streamed over a side connection.
inline constexpr size_t kReadBytes = 64 * kKiB;
/// Size of one read while a large value streams. Reads of 64 KiB take half of the system time.
inline constexpr size_t kBulkReadBytes = 1 * kMiB;
/// A command up to this size takes a shared connection if all side connections are in use.
inline constexpr size_t kModerateCommandBytes = 1 * kMiB + 4 * kKiB;
/// Unsent reply bytes at which reading from a client pauses, until half of them have been sent.
inline constexpr size_t kOutputHighWater = 256 * kKiB;
/// A backend connection whose unsent requests exceed this takes no further command.
inline constexpr size_t kRequestHighWater = 1 * kMiB;
/// Commands in flight on one backend connection.
inline constexpr uint32_t kPendingPerLink = 65536;
/// The largest reply to a read that is buffered for a client, which may be slow. If the reply is
/// larger, the read is repeated on a side connection.
inline constexpr size_t kHeldReplyBytes = 1 * kMiB;
/// The replies of one shard that wait for its replicas, per worker. Above this size the shard
/// takes no new commands.
inline constexpr size_t kWaitingReplyBytes = 64 * kMiB;
/// Main links per backend that take no new requests because they are discarding a large reply.
/// Beyond this number the link stays in use, and new requests wait behind the large reply.
inline constexpr size_t kRetiringLinks = 4;
/// A client that reads nothing of a large reply for this long loses its side connection.
/// request_timeout applies instead if it is longer.
inline constexpr int kSlowReaderSeconds = 60;
/// An unfinished command or transaction that grows by this much restarts its unfinished_timeout.
inline constexpr size_t kUnfinishedProgress = 1 * kMiB;
/// Nesting depth of a reply that is translated from RESP3 to RESP2.
inline constexpr uint32_t kReplyDepth = 64;
/// Command names learned from backends (modules, newer servers), per worker.
inline constexpr size_t kLearnedCommands = 1024;
inline constexpr size_t kLearnedNameBytes = 128;
/// A client's name, and the name and the version of its library. CLIENT LIST shows all three.
inline constexpr size_t kClientNameBytes = 512;
/// The ids in one CLIENT LIST or CLIENT KILL. Every worker gets a copy of them.
inline constexpr size_t kClientIds = 65536;
/// Commands in one MULTI that the proxy answers itself, all at once at EXEC.
inline constexpr size_t kOwnInTransaction = 1024;
/// A subscriber is closed if its unsent messages exceed the hard limit, or exceed the soft limit
/// for kSubscriberLongSeconds. The values are Redis' client-output-buffer-limit for pubsub.
inline constexpr size_t kSubscriberOutput = 32 * kMiB;
inline constexpr size_t kSubscriberOutputForLong = 8 * kMiB;
inline constexpr int kSubscriberLongSeconds = 60;
/// The name of a channel or a pattern that a client subscribes to. Every backend gets a copy.
inline constexpr size_t kTopicNameBytes = 64 * kKiB;
/// Topics that a worker subscribes to, or unsubscribes from, before other clients get their turn.
inline constexpr size_t kTopicsAtOnce = 1024;
/// Total size of the prefixes that one client names in CLIENT TRACKING ON BCAST.
inline constexpr size_t kPrefixBytes = 64 * kKiB;
/// Memory for the keys that the clients of quorum pools have cached: for one client, and for
/// the process, of which each worker has an equal share; at most an eighth of max_memory. Above a
/// limit, old keys are invalidated.
inline constexpr size_t kTrackedBytesOfClient = 32 * kMiB;
inline constexpr size_t kTrackedBytes = 256 * kMiB;
/// In a quorum pool, a longer key is not tracked, but invalidated directly after each read.
inline constexpr size_t kTrackedKeyBytes = 16 * kKiB;
/// Disconnected clients whose last commands still have to run, per worker.
inline constexpr size_t kDetachedSessions = 1024;
/// Pinned connections that one worker opens to one backend at the same time; further clients wait.
/// A thousand connections at once would overflow the backend's listen queue.
inline constexpr uint32_t kPinnedOpening = 32;
/// Unfinished commands of quorum pools, per worker; a small max_memory allows fewer. The same
/// limit applies separately to commands forwarded by other workers and proxies.
inline constexpr size_t kQuorumOperations = 16384;
/// Arguments of a blocking command in a quorum pool. In other pools, a pop with more keys does
/// not share the checks of its keys with other clients.
inline constexpr size_t kBlockingArguments = 4096;
/// Keys of all blocking commands of a worker that share their checks. Further commands repeat their
/// rounds after a pause.
inline constexpr size_t kWaitedKeys = 524'288;
/// A blocking command's key is checked on a shared connection only up to this length.
inline constexpr size_t kCheckedKeyBytes = 512;
/// Keys of one command (MGET, DEL …) that are started before the next command gets its turn.
inline constexpr uint32_t kPartsAtOnce = 512;
/// Replaces kPartsAtOnce while other commands use more than half of kQuorumOperations.
inline constexpr uint32_t kPartsWhenCrowded = 16;
/// Multi-key commands with keys that are not started yet, per worker. At this limit, a new command
/// with more than kPartsAtOnce keys waits.
inline constexpr size_t kLongCommands = 8;
/// Bytes of large commands queued for one other proxy, the owner of their slots. At this limit no
/// further large command is queued, so the queue exceeds the limit by at most one command.
inline constexpr size_t kForwardsWaiting = 64 * kMiB;
/// Bytes of replies queued for one other proxy. Replies are never dropped. At this limit no new
/// command of that proxy starts, so only the replies of running commands can exceed the limit.
inline constexpr size_t kRepliesWaiting = 256 * kMiB;
/// Running KEYS, SCAN, DBSIZE and RANDOMKEY commands of quorum pools, per worker.
inline constexpr size_t kListings = 64;
/// Number and total size of the requests that a worker holds for a retry because no server accepts
/// them now (the slot is migrating, or the primary is not known yet).
inline constexpr size_t kHeldRequests = 65536;
inline constexpr size_t kHeldRequestBytes = 64 * kMiB;
/// Clients waiting for a side connection to one backend, per worker.
inline constexpr size_t kSideWaiters = 10000;

/// The most bytes around one value in a reply: the line of memcached has the key.
inline constexpr size_t kReplyFraming = 512;

}  // namespace quorate::limits
