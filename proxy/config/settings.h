// Settings: the content of one configuration file, as plain values with their defaults.
//
// load.h reads and validates Settings, diff.h compares them, and print.h writes them back. load()
// also fills in the defaults that depend on other keys (hash, hash_tag, a backend's name). schema.h
// has the names, ranges and reload behaviour of the keys. The timeouts and maxima of a pool are in
// backends/link/pool_limits.h.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "backends/codec/keyring.h"
#include "backends/link/pool_limits.h"
#include "backends/tls/choice.h"
#include "consensus/base/time.h"
#include "consensus/cluster/cluster_map.h"
#include "consensus/cluster/consistency.h"
#include "consensus/cluster/key_policies.h"
#include "consensus/cluster/prefix_rule.h"
#include "consensus/cluster/topology.h"
#include "consensus/ring/placement.h"

namespace quorate::config {

using base::Duration;
using cluster::Consistency;
using cluster::OnEject;
using cluster::Protocol;
using cluster::RolloutStage;
using link::PoolLimits;
using ring::Distribution;
using ring::HashKind;
using namespace std::chrono_literals;

enum class LogLevel : uint8_t { kTrace, kDebug, kInfo, kWarn, kError };
enum class LogFormat : uint8_t { kLogfmt, kJson };
/// The source of a pool's list of servers.
enum class Discovery : uint8_t {
  kNone,      ///< the file, or the group
  kSentinel,  ///< the sentinels that `backends` names: one primary and its replicas
  kCluster,   ///< the Redis Cluster of the nodes that `backends` names
};
/// What a backend with a DNS name stands for.
enum class Resolve : uint8_t {
  kOne,  ///< one server, at one of its addresses
  kAll,  ///< one server for each address
};
enum class Reads : uint8_t {
  kPrimary,
  kReplica,
  kNearest,  ///< at a server in the zone of the proxy
  kEarly,    ///< at the primary, without waiting for the replicas of an `all` pool
};
enum class Compress : uint8_t { kRead, kOn };
enum class MemberRole : uint8_t { kVoter, kLearner, kObserver };
enum class OperatorRole : uint8_t { kRead, kDrain, kAll };  ///< see control/api/operator_roles.h

inline constexpr uint64_t kKibibyte = 1024;
inline constexpr uint64_t kMebibyte = 1024 * kKibibyte;

/// A TCP address (host and port) or a unix socket (path), never both.
struct Address {
  std::string host{};  ///< a name, IPv4, or IPv6 without its brackets; empty for a unix socket
  uint16_t port = 0;
  std::string path{};  ///< absolute, at most 107 bytes; empty for TCP
  tls::Choice tls{};   ///< load() copies it here from the key that applies to the address

  bool is_unix() const { return !path.empty(); }
  /// Returns "host:port", "[v6]:port" or "unix:/path", as in the file.
  std::string text() const;
  bool operator==(const Address&) const = default;
};

using ListenAddress = Address;

/// Permissions of a unix socket.
struct FileMode {
  uint32_t bits = 0;
  bool operator==(const FileMode&) const = default;
};

/// The keys of one table whose value came from ${env:…} or ${file:…} and must not be shown.
/// All SecretKeys compare equal, because the origin of a value is not a setting.
struct SecretKeys {
  std::set<std::string, std::less<>> names{};

  bool contains(std::string_view key) const { return names.contains(key); }
  friend bool operator==(const SecretKeys&, const SecretKeys&) { return true; }
};

struct BackendSettings {
  Address address{};
  std::string name{};   ///< hashed onto the ring; unique in its pool
  uint32_t weight = 1;  ///< 1..ring::max_weight()
  std::string zone{};
  bool spare = false;  ///< used only in place of an ejected backend
  /// Redis only. If it is set, the pool has only this database of the server, also if that is 0.
  std::optional<uint32_t> db{};
  std::string user{};
  std::string password{};
  std::string shard{};  ///< the name of the server's shard; empty if that is `name`
  /// The address at which the other servers of the shard reach this one; empty if at `address`.
  std::optional<Address> replicate_from{};
  std::string tls{};  ///< the name of a profile, or "none"; empty for the pool's `backend_tls`

  SecretKeys secrets{};
  bool operator==(const BackendSettings&) const = default;

  const std::string& shard_name() const { return shard.empty() ? name : shard; }
  /// Returns the database in which each connection begins.
  uint32_t database() const { return db.value_or(0); }
};

/// One [[pool.NAME.rule]]. It sets either `consistency` or `pool`.
struct RuleSettings {
  std::string prefix{};
  Consistency consistency = Consistency::kNone;
  std::string pool{};

  SecretKeys secrets{};
  bool operator==(const RuleSettings&) const = default;
};

inline constexpr size_t kLongestPoolName = 64;

struct PoolSettings {
  std::string name{};  ///< [A-Za-z0-9_-], 1..64 bytes
  Protocol protocol = Protocol::kRedis;
  Consistency consistency = Consistency::kNone;
  uint32_t replicas = 1;      ///< copies of each key; default 3 with "quorum", 4 with "byzantine"
  std::string mac_key{};      ///< "byzantine": in base64
  bool bounded_loss = false;  ///< "async": a primary refuses writes while its replica is silent
  uint32_t min_copies = 0;    ///< "all": the copies that a write needs; 0: by each shard's size
  std::vector<ListenAddress> listen{};  ///< may be empty if a rule names this pool
  /// At least one. The first server of each shard is its first primary.
  std::vector<BackendSettings> backends{};
  /// No key: the entries of an earlier file for servers that the cluster still uses.
  std::vector<BackendSettings> leaving_backends{};
  /// For the servers without a `tls` of their own, also those that the file does not list.
  tls::Choice backend_tls{};
  /// Patterns (host_pattern.h) of unlisted servers that get the first backend's user and password.
  std::vector<std::string> password_hosts{};
  std::vector<std::string> accept_refusals{};  ///< see link::AcceptedRefusal
  /// Redis only: "COMMAND NEW-NAME" for each command that the servers know by another name.
  std::vector<std::string> rename_commands{};
  Resolve resolve = Resolve::kOne;
  Duration resolve_interval = 5s;
  std::vector<RuleSettings> rules{};
  FileMode unix_mode{0660};
  uint32_t backlog = 512;
  /// The addresses and networks whose connections begin with a header of the PROXY protocol.
  std::vector<std::string> proxy_protocol_from{};

  HashKind hash = HashKind::kXxh3;
  Distribution distribution = Distribution::kRing;
  uint32_t points = 160;
  std::string hash_tag = "{}";  ///< empty, or the opening and the closing character
  std::vector<std::string> sharded_prefixes = std::vector<std::string>(1);
  std::string
      default_shard{};  ///< the name of a shard, or the name or address of one of its servers

  Discovery discovery = Discovery::kNone;  ///< this block is for redis pools only
  Duration discovery_interval = 1s;
  Reads reads = Reads::kPrimary;
  std::string sentinel_name{};         ///< the sentinels' name for the primary
  std::string sentinel_user{};         ///< the login at the sentinels themselves
  std::string sentinel_password{};     ///< empty if the sentinels need no password
  bool emulate_cluster = false;        ///< answer the commands of cluster clients
  bool emulate_sentinel = false;       ///< deprecated: `listen` also answers as a Sentinel
  std::optional<Address> advertise{};  ///< for both kinds of client; default: an entry of `listen`
  /// These addresses answer as a Sentinel, with the name and the login above.
  std::vector<ListenAddress> sentinel_listen{};
  std::optional<Address> sentinel_advertise{};  ///< default: an entry of `sentinel_listen`
  /// A backend failure closes the client, without an error reply. Default: under "async" and "all".
  std::optional<bool> close_on_failure{};

  std::vector<std::string> compress_prefixes{};
  std::vector<std::string> compress_except{};
  Compress compress = Compress::kOn;
  bool compress_hashes = false;
  std::vector<std::string> encrypt_prefixes{};
  std::vector<std::string> encrypt_except{};
  std::vector<std::string> encrypt_keys{};  ///< in base64; the first key encrypts
  /// No key: the entries of an earlier file for keys that the cluster still uses.
  std::vector<std::string> leaving_keys{};
  RolloutStage encrypt = RolloutStage::kStrict;
  std::vector<std::string> lease_prefixes{};
  std::vector<std::string> lease_except{};
  std::vector<std::string> near_cache_prefixes{};

  PoolLimits limits{};
  /// No key: the pool is "all" and has no busy_timeout. See backends/redis/busy_threshold.h.
  bool follows_busy_threshold = false;

  // These are the defaults for a proxy that probes for itself. In a voter's file, load() fills in
  // those of cluster::DetectionSpec.
  Duration probe_interval = 1s;
  Duration probe_timeout = 200ms;
  uint32_t probe_failures = 3;  ///< failed probes in a row that eject; zero turns ejection off
  /// No key: the probe_ keys that a file of Scope::kPools without a [cluster] sets.
  std::set<std::string> probe_keys_to_apply{};
  OnEject on_eject = OnEject::kKeep;
  uint32_t readmit_after = 2;
  uint32_t min_up = 1;  ///< zero only with OnEject::kKeep

  std::string password{};          ///< redis only; empty if clients need no AUTH
  std::string users{};             ///< the lines of an ACL file: wire::parse_acl_users()
  bool operator_commands = false;  ///< memcached only: allows administrative commands

  SecretKeys secrets{};
  bool operator==(const PoolSettings&) const = default;

  bool is_quorum() const { return cluster::is_quorum(consistency); }
  /// Returns true if the nodes of the ring are shards, which may have several servers.
  bool has_shards() const;
  /// Returns true if clients can ask the pool for the addresses of the proxies.
  bool lists_proxies() const { return emulate_cluster || answers_as_sentinel(); }
  bool answers_as_sentinel() const { return emulate_sentinel || has_sentinel_port(); }
  bool has_sentinel_port() const { return !sentinel_listen.empty(); }
  /// Returns the name under which Sentinel clients know the pool.
  const std::string& master_name() const { return sentinel_name.empty() ? name : sentinel_name; }
  bool reads_replicas() const { return reads == Reads::kReplica || reads == Reads::kNearest; }
  /// Returns the nodes of the ring: each backend, or the first server of each shard.
  std::vector<ring::RingNode> ring_nodes() const;
  /// Returns `rules` as the cluster keeps them.
  std::vector<cluster::PrefixRule> prefix_rules() const;
  /// Returns the lists of prefixes and the keys as the cluster keeps them.
  cluster::KeyPolicies policies() const;
  /// Returns `encrypt_keys`, and then `leaving_keys`.
  std::vector<codec::Key> available_keys() const;
  /// Returns the id of `mac_key`, or 0.
  cluster::KeyId mac_key_id() const;
  /// Returns the backend that `default_shard` names, or else the first one. Returns no spare, and
  /// nullptr for an unknown name.
  const BackendSettings* default_backend() const;
  ring::PlacementSpec placement_spec() const;
};

struct LogSettings {
  LogLevel level = LogLevel::kInfo;
  LogFormat format = LogFormat::kLogfmt;
  std::string file{};  ///< empty for standard error

  SecretKeys secrets{};
  bool operator==(const LogSettings&) const = default;
};

/// Returns the tokens in the value of a key `token`, or in a token file. White space separates
/// them.
std::vector<std::string> tokens_in(const std::string& text);

struct OperatorSettings {
  std::string name{};
  OperatorRole role = OperatorRole::kRead;
  std::string token{};  ///< if empty, a client certificate with `name` proves the operator

  SecretKeys secrets{};
  bool operator==(const OperatorSettings&) const = default;
};

struct AdminSettings {
  std::optional<ListenAddress> listen = ListenAddress{"127.0.0.1", 9180, ""};  ///< TCP only
  std::vector<std::string> hosts{};  ///< allowed Host headers, as patterns (host_pattern.h)
  tls::Choice tls{};
  std::vector<std::string> operators{};  ///< names in client certificates; they have the role all
  std::vector<OperatorSettings> operators_with_roles{};

  SecretKeys secrets{};
  bool operator==(const AdminSettings&) const = default;
};

/// Returns true for 1 to 64 characters from [A-Za-z0-9_.-].
bool is_member_name(std::string_view name);

/// One of the initial members of a cluster.
struct BootstrapMember {
  std::string name{};
  Address address{};  ///< the peer port
  /// Returns "name=host:port", as in the file.
  std::string text() const { return name + "=" + address.text(); }
  bool operator==(const BootstrapMember&) const = default;
};

/// One [observer.NAME]: a credential that this voter accepts from observers.
struct CredentialSettings {
  std::string name{};
  std::string secret{};
  std::string second_secret{};  ///< valid too, unless it is empty
  std::vector<std::string> pools{};

  SecretKeys secrets{};
  bool operator==(const CredentialSettings&) const = default;
};

/// The Raft group of this proxy. Without `member`, the proxy forms a group of one, in memory.
struct ClusterSettings {
  std::string name = "quorate";  ///< the cluster's name
  std::string member{};          ///< this member's name; [A-Za-z0-9_.-], 1..64 bytes
  std::string zone{};            ///< a rack or a data centre; may be empty
  std::optional<Address> listen{};
  std::optional<Address> advertise{};  ///< default: the entry in `bootstrap`, or `listen`
  std::string data_dir{};
  std::string secret{};           ///< may be empty only if `listen` is loopback
  std::string second_secret{};    ///< valid too, unless it is empty
  std::string observer_secret{};  ///< optional; allows following the cluster, but no changes
  std::string voter_key{};        ///< one or two (peer/voter_key.h); or the first voter is trusted
  std::vector<CredentialSettings> credentials{};
  tls::Choice tls{};
  std::vector<BootstrapMember> bootstrap{};
  std::vector<Address> join{};
  MemberRole role = MemberRole::kVoter;
  bool session = true;        ///< only an observer may go without a session
  Duration session_expiry{};  ///< zero selects the group's own timeout

  Duration heartbeat_interval = 40ms;
  Duration election_timeout = 200ms;
  uint32_t moving_slots = 4096;      ///< slots that move at once in each quorum pool
  uint32_t max_cluster_version = 0;  ///< hides newer versions from the cluster; 0: no limit

  SecretKeys secrets{};
  bool operator==(const ClusterSettings&) const = default;

  bool grouped() const { return !member.empty(); }
  /// Returns true for a voter, and for a learner, which may become one.
  bool may_vote() const { return grouped() && role != MemberRole::kObserver; }
  /// Returns true if both have a `secret`, or only an `observer_secret`, or neither. Only then can
  /// a reload lead from the secrets of one to those of the other.
  bool has_same_kind_of_secret(const ClusterSettings& other) const {
    return secret.empty() == other.secret.empty() &&
           (!secret.empty() || observer_secret.empty() == other.observer_secret.empty());
  }
  /// Returns the address that other members connect to, or nothing if there is no peer port.
  std::optional<Address> own_address() const;
};

/// One [tls.NAME]. See tls::Material.
struct TlsSettings {
  std::string name{};
  std::string certificate{};  ///< the path of a file, as are `key` and `ca`
  std::string key{};
  std::string key_password{};
  std::string ca{};
  tls::Clients clients = tls::Clients::kNone;
  tls::UserFrom user_from = tls::UserFrom::kNone;
  tls::Version min_version = tls::Version::k12;
  std::string ciphers{};
  std::string server_name{};
  tls::Verify verify = tls::Verify::kFull;

  tls::Choice loaded{};  ///< load() makes it from the keys and the files
  SecretKeys secrets{};
  bool operator==(const TlsSettings&) const = default;
};

struct Settings {
  uint32_t workers = 0;     ///< zero starts one worker for each usable core
  uint64_t max_memory = 0;  ///< bytes; zero takes a part of the machine (control/machine.h)
  Duration shutdown_delay{};
  Duration drain_timeout = 30s;
  uint32_t max_handshakes = 10'000;  ///< clients of all pools whose TLS handshake has not ended
  Duration handshake_timeout = 10s;
  bool allow_core_dumps = false;  ///< also if has_keys()
  std::vector<TlsSettings> tls{};
  LogSettings log{};
  AdminSettings admin{};
  ClusterSettings cluster{};
  std::vector<PoolSettings> pools{};  ///< at least one, in the order of the file

  SecretKeys secrets{};
  bool operator==(const Settings&) const = default;

  /// Returns true if there is an encryption key, a MAC key or the private key of a certificate.
  bool has_keys() const;
  /// Returns nullptr if the file has no such pool.
  const PoolSettings* find_pool(std::string_view name) const;
};

/// What a file must have.
enum class Scope : uint8_t {
  kProxy,  ///< all that a proxy needs to run
  kPools,  ///< only some pools, for `quorate apply`: no `listen` and no [cluster] is needed
};

/// Returns a pool with the defaults that depend on the protocol and the distribution.
PoolSettings default_pool(Protocol protocol, Distribution distribution);

/// Returns the ring name of a backend that has no `name`: its address. The distributions of
/// twemproxy and libmemcached spell the address as those programs do, so that the rings agree.
std::string default_backend_name(const Address& address, Distribution distribution);

}  // namespace quorate::config
