// IncidentList: the one statement of what is wrong. `quorate status`, /readyz, the metrics, the
// log, the page and a drill's report all show this list.
//
//   probes, workers ─► BackendTracker ─┐                                   ┌─► IncidentList
//   map, plan, member status ──────────┴─► assess() ─► IncidentDebouncer ──┴─► log, Timeline
//
// Invariant: a pool has at most one incident of each kind, however many backends it concerns.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::control {

enum class IncidentKind : uint8_t {
  // Of a pool.
  kUnavailable,           ///< some or all keys have no server, or no majority of their servers
  kNotServed,             ///< this proxy does not know the pool's servers
  kWritesRefused,         ///< servers answer writes with OOM, READONLY and the like
  kMinCopies,             ///< shards refuse writes, because too few of their copies are in sync
  kPrefixRefused,         ///< a prefix rule names a pool that refuses commands
  kDiscovery,             ///< the seeds do not tell where the servers are
  kOneCopy,               ///< shards would not survive the loss of a server
  kFewerCopies,           ///< slots have fewer copies than the pool's `replicas`
  kDamage,                ///< servers have damaged data
  kGcLags,                ///< expired keys or tombstones are not freed in time
  kServerSetup,           ///< servers are in use, but their configuration will make something fail
  kSilent,                ///< servers do not answer, but may only be busy
  kBackendsOut,           ///< backends are not in use, and no key depends on them
  kKeyLocked,             ///< a committed transaction cannot write a key, which stays locked
  kScriptRefused,         ///< scripts have kept servers busy, and are refused
  kOwnerUnreachable,      ///< this proxy has no link to the owners of some slots
  kCommandsFail,          ///< commands keep failing, and no other incident says so
  kSlow,                  ///< the p99 of the pool or of a backend is a second or more
  kMigration,             ///< a migration does not advance
  kSave,                  ///< a step waits for a server that cannot save
  kDeletesKept,           ///< servers have missed deletes, which this proxy keeps for them
  kOrphans,               ///< a change of the ring has left keys on servers that do not own them
  kEncryptionKeyMissing,  ///< this proxy lacks an encryption key of the pool
  kEncryptionNotApplied,  ///< the cluster encrypts less than this proxy's file asks for
  kDecodeErrors,          ///< stored values cannot be decompressed or decrypted
  kRollout,               ///< a change of the key policies waits for a proxy or a server
  kUnleasedFills,         ///< SETs under lease_prefixes follow no miss, and so store nothing
  kShortFills,            ///< many values under lease_prefixes are stored only for lease_wait
  kNearCacheOff,          ///< a client uses CLIENT TRACKING, or a server refuses it
  kMarkChanged,           ///< somebody keeps changing the cluster's keys at a server
  kConnectionLimit,       ///< servers are near their maxclients, or would be after a failover
  kRefusals,              ///< the proxies keep refusing commands that a plain server would run
  kLoss,                  ///< writes are lost or may be, and no operator has acknowledged that
  // Of the cluster.
  kNoLeader,
  kDiskStalled,    ///< a write to this member's Raft log does not end
  kOverloaded,     ///< the host does not run this proxy in time
  kNoDescriptors,  ///< the process is at its limit of open files
  kOutdated,
  kStopped,
  kRemoved,
  kLinkDown,  ///< two members run, and cannot reach each other
  kMemberDown,
  kProxyImpaired,  ///< another proxy has an incident that this proxy does not have
  kPoolMissing,    ///< a voter's file lacks a pool whose servers may need TLS
  kDrift,          ///< the pools of this proxy's file differ from those that it serves
  kRenewal,        ///< a certificate or a secret file has changed, and cannot be loaded
  kCertificate,    ///< a certificate that this proxy uses has expired
};
inline constexpr size_t kIncidentKinds = static_cast<size_t>(IncidentKind::kCertificate) + 1;

struct IncidentKindNames {
  std::string_view name;   ///< in JSON and in the metrics
  std::string_view began;  ///< the events of the log
  std::string_view ended;
};
const IncidentKindNames& names_of(IncidentKind kind);
constexpr bool is_of_pool(IncidentKind kind) { return kind < IncidentKind::kNoLeader; }

enum class Severity : uint8_t {
  kDegraded,  ///< the pool serves every key, but less safely or less well
  kDown,      ///< a pool refuses commands, or the cluster cannot decide
};
const char* to_string(Severity severity);

struct Incident {
  IncidentKind kind{};
  Severity severity = Severity::kDegraded;
  std::string pool{};     ///< empty for an incident of the cluster
  std::string backend{};  ///< the address, if one backend is the cause
  std::string member{};
  std::string what{};  ///< continues subject(): "refuses all writes and reads"
  std::string why{};
  std::string advice{};
  std::string command{};               ///< follows the advice; may be empty
  std::vector<std::string> details{};  ///< a few lines, such as one for each backend
  uint64_t since_ms = 0;
  uint64_t drill = 0;  ///< the drill that injects all causes, or 0
  /// True if the cause lies in the servers' data or in the owners of slots. Only some proxies see
  /// such an incident, but it would hit the commands of any other proxy as well.
  bool hits_all_proxies = false;
  /// The keys and the errors that the incident is about. No other field has any (base::Problem).
  std::string client_data{};

  /// Returns a text such as "unavailable:sessions", which is the same at every proxy.
  std::string id() const;
  /// Returns the pool's name, "member b", "the cluster" or "this proxy".
  std::string subject() const;
  /// Returns the subject, what happens and why.
  std::string sentence() const;
  /// Returns the advice with its command.
  std::string next() const;
};

struct IncidentList {
  std::vector<Incident> active;  ///< the worst first

  /// Returns "well", "degraded" or "down".
  const char* state() const;
  std::string headline(uint64_t now_ms) const;
  /// Returns the pool's worst incident, or nullptr.
  const Incident* worst_of(std::string_view pool) const;
  /// Returns the severity and the sentence of each pool's worst incident.
  std::map<std::string, std::string> by_pool() const;
};

/// Returns the lines for /readyz?verbose.
std::vector<std::string> readiness_lines(const IncidentList& incidents);
/// Returns the incident list as metrics, with a sample for each of `pools` and each kind.
std::string render_incident_metrics(const IncidentList& incidents,
                                    const std::vector<std::string>& pools);

}  // namespace quorate::control
