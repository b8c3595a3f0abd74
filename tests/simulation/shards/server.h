// Server: a model of one Redis server, as far as replication goes: the stream with its ids and
// offsets, partial and full resyncs, the replica's password, WATCH, FAILOVER, and its files
// (kit/disk.h). Its data is a set to which each write adds one element, and the mark.
// The object stands for an address: servers that swap their addresses swap their files.
#pragma once

#include <bitset>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "consensus/failover/server_command.h"
#include "consensus/failover/server_state.h"
#include "proxy/relay/shards/ack_messages.h"
#include "tests/simulation/kit/disk.h"
#include "tests/simulation/shards/scheduler.h"

namespace quorate::shard_simulation {

using Elements = std::bitset<256>;
/// The keys that the first primary has before the shard is opened, and those of a stranger.
inline constexpr size_t kOriginalKeys = 0;
inline constexpr size_t kForeignKeys = 1;

inline bool includes(const Elements& whole, const Elements& part) { return (part & ~whole).none(); }

inline constexpr cluster::Nonce kCluster{1, 1};
/// Whose data a mark names.
enum class Whose : uint8_t { kOwn, kNeighbour, kLostCluster, kOtherCluster };
struct Mark {
  uint32_t view = 0;  ///< 0: there is no mark
  uint32_t fence = 0;
  Whose whose = Whose::kOwn;
  uint64_t layout = 0;
  bool expires = false;
  bool is_forged = false;

  bool operator==(const Mark&) const = default;
};

/// One command of the replication stream.
struct Entry {
  enum Kind : uint8_t {
    kAdd,
    kSetView,
    kPublish,
    kFailAtReplicas,
    kSetViewAtReplicas,
    kSetSequence
  };
  static constexpr size_t kNobody = SIZE_MAX;

  Kind kind;
  uint64_t value;  ///< the element
  size_t proxy = kNobody;
  Mark mark{};
  relay::AckMessage message{};
  std::optional<uint64_t> sequence{};  ///< the new sequence number; 0 deletes it
};

class Server {
 public:
  /// The operator's own settings.
  static constexpr cluster::ServerLimits kOwnLimits{0, 10, true, 5, 1 << 20, 32 << 20, 8 << 20, 60};

  /// The min-replicas-to-write with which a server refuses all writes.
  static constexpr uint32_t kNoWrites = 99;

  struct Listeners {
    std::function<void(Server&, const Entry&)> published;
    std::function<void(Server&)> died;
    std::function<void(Server&, const Server& source)> empties;
    std::function<void(Server&, size_t element)> took_write;
    std::function<void(Server&)> skipped;
    std::function<void(Server&)> killed_clients;
  };

  /// The last of `all` is a stranger to the shard.
  Server(Scheduler& scheduler, const std::vector<Server*>& all, const Listeners& listeners,
         size_t number);

  size_t number() const { return number_; }
  /// Returns 0 while the server is dead.
  uint64_t process() const { return process_; }
  const std::string& run_id() const { return run_id_; }
  const Elements& elements() const { return data_.elements; }
  /// Returns the writes that the data has got twice.
  const Elements& doubled() const { return data_.doubled; }
  const Elements& saved_elements() const { return file().elements; }
  /// Returns the value of the key, which may be too low to count; 0 if there is no key.
  uint64_t sequence() const { return data_.sequence; }
  /// Returns the last view in which the append-only file has got a write without a usable number.
  uint32_t uncounted_view() const { return uncounted_view_; }
  const Mark& saved_mark() const { return file().mark; }
  bool has_log_without_mark() const {
    return appends() && saved_view() == 0 && saved_elements().any();
  }
  uint32_t saved_view() const { return file().mark.view; }
  uint64_t saved_sequence() const { return file().sequence; }
  uint32_t view() const { return data_.mark.view; }
  std::optional<cluster::DataMark> mark() const;
  const Mark& stored_mark() const { return data_.mark; }
  /// Returns true if the process has found a forged mark in its file.
  bool has_started_with_forgery() const { return has_started_with_forgery_; }
  bool starts_as_replica_of_stranger() const { return saved_config_.source == all_.back(); }
  void forget_written_view() { written_view_ = 0; }
  bool has_started_as_neighbour() const { return has_started_as_neighbour_; }
  uint64_t full_resyncs() const { return full_resyncs_; }
  const std::string& diskless_load() const { return config_.diskless_load; }
  /// Returns true if a full resync empties the server before the snapshot has arrived.
  bool empties_early() const { return diskless_load().empty() || diskless_load() == "flushdb"; }
  bool is_neighbour() const { return view() != 0 && data_.mark.whose == Whose::kNeighbour; }
  uint32_t release() const { return release_; }
  bool appends() const { return has_log(disk_.persistence()); }
  uint32_t priority() const { return priority_; }
  /// Returns the writes that the stream of the server's last source has brought.
  const Elements& from_source() const { return from_source_; }
  bool is_replica() const { return config_.source != nullptr; }
  bool is_switching_over() const { return failover_target_ != nullptr; }
  bool refuses_writes() const { return config_.limits.min_replicas == kNoWrites; }
  bool denies_client_list() const { return scheduler_.now() < denies_list_until_; }
  bool is_loading() const { return link_ == Link::kLoading; }
  /// Returns true from the flush of a full resync until a snapshot is loaded.
  bool is_emptied() const { return data_.offset == 1; }
  /// Returns true if an operator's REPLICAOF has replaced the data, and the group has not yet.
  bool is_spoiled() const { return is_spoiled_; }
  /// Returns true if the data lacks a command of its replication stream.
  bool has_diverged() const { return data_.has_diverged; }
  bool has_password_from_file() const { return config_.accepted == saved_config_.accepted; }
  /// Returns true if the server would log in at a source after a restart.
  bool has_saved_password() const { return saved_config_.source && saved_config_.password; }
  const cluster::Nonce& password() const { return config_.password; }
  const cluster::Nonce& saved_password() const { return saved_config_.password; }
  const cluster::ServerLimits& limits() const { return config_.limits; }
  /// Changes whenever a WATCH of the view breaks.
  uint64_t touches() const { return touches_; }
  /// Returns the time before which the server executes nothing, or no write.
  Instant reads_at() const { return frozen_until_; }
  Instant writes_at() const {
    return failover_target_ ? std::max(frozen_until_, scheduler_.now() + 5ms) : frozen_until_;
  }

  // ---- Commands.

  /// Returns false if the server refuses the write.
  bool add(size_t element);
  /// INCR and DEL of the sequence number. Returns nullopt if the server refuses.
  std::optional<uint64_t> increment();
  void delete_sequence();
  void publish(size_t proxy, const relay::AckMessage& message);
  failover::ServerState poll(const failover::Poll& poll = {}) const;
  /// Returns the id of a new connection of `worker`, whose name shows `view`.
  uint64_t connect(size_t worker, uint32_t view);
  void rename(uint64_t connection, uint32_t view);
  void disconnect(uint64_t connection) { clients_.erase(connection); }
  bool is_connected(uint64_t connection) const { return clients_.contains(connection); }
  /// Returns the error reply, or an empty string. `named` is the server that the action names.
  std::string obey(const failover::ServerCommand& command, Server* named);

  // ---- Operators and faults.

  void set_up(bool appends, bool is_full, bool serves_stale, bool is_read_only);
  /// Adds `min-replicas-to-write 1` to the server's file.
  void demand_replica() { config_.limits.min_replicas = saved_config_.limits.min_replicas = 1; }
  void set_mark(const Mark& mark, std::optional<uint64_t> sequence = {}) {
    execute({.kind = Entry::kSetView, .value = 0, .mark = mark, .sequence = sequence});
  }
  /// Runs a command that bypasses the proxies' checks, as a client's script can.
  void run_script(const Entry& entry) { execute(entry); }
  void set_claim(const cluster::Claim& claim) { config_.claim = claim; }
  void set_diskless_load(const std::string& value) {
    config_.diskless_load = saved_config_.diskless_load = value;
  }
  void set_priority(uint32_t priority) { priority_ = priority; }
  /// Takes effect at the next start. A replica skips some commands of a primary with a newer one.
  void install(uint32_t release) { installed_ = release; }
  /// The replica skips all writes until then, for a reason that nothing shows beforehand.
  void skip_commands(Instant until) { skips_until_ = until; }
  /// REQUIRES: both servers are dead.
  void swap_files(Server& other);
  /// Exchanges the server's file with that of a server of another shard. REQUIRES: it is dead.
  void swap_with_neighbour();
  /// An operator's REPLICAOF. Unless `keeps_login`, the operator first removes the cluster's login.
  void replicate(Server* source, bool keeps_login = false);
  void spoil() { is_spoiled_ = true; }
  void flush_all();
  void evict_view();
  void save() { disk_.replace(data_); }
  void lose_file() { disk_.replace({}); }
  bool is_file_diverged() const { return file().has_diverged; }
  void rewrite_config() {
    saved_config_ = config_;
    ++rewrites_;
  }
  void load_users();
  void set_min_replicas(uint32_t count) { config_.limits.min_replicas = count; }
  void allow_writes() {
    if (refuses_writes()) config_.limits.min_replicas = 0;
  }
  void deny_client_list(Instant until) { denies_list_until_ = std::max(denies_list_until_, until); }
  void fill_disk(Instant until) { disk_full_until_ = until; }
  void freeze(Instant until) { frozen_until_ = std::max(frozen_until_, until); }
  /// Nothing passes between this server and its source.
  void cut(Instant until) { cut_until_ = std::max(cut_until_, until); }
  void break_link();
  void kill();
  /// The same, but an append-only file loses what was written after the last save() or start().
  void lose_power();
  void start(bool with_file);

 private:
  friend class PathRun;

  enum class Link : uint8_t { kDown, kSyncing, kLoading, kUp };
  struct Data {
    Elements elements;
    Mark mark;
    uint64_t replid = 0;
    uint64_t offset = 0;
    bool has_diverged = false;
    Elements doubled{};
    uint64_t sequence = 0;
  };
  struct Config {
    cluster::ServerLimits limits = kOwnLimits;
    Server* source = nullptr;
    bool is_ours = false;       // masteruser
    cluster::Nonce password{};  // masterauth; zero is the forgotten one
    cluster::Nonce accepted{};  // the password of the replicas' user
    cluster::Claim claim{};
    std::string diskless_load{};  // empty: the server empties early, and does not say so
  };

  struct Client {
    size_t worker;
    uint32_t view;
  };

  /// Returns what a dead server would load, or what a running one has on its disk for certain.
  const Data& file() const {
    return process_ == 0 ? disk_.after_kill() : disk_.after_power_failure();
  }
  std::string carry_out(const failover::ServerCommand& command, Server* named);
  bool takes_writes() const;
  bool skips(const Entry& entry) const;
  void execute(const Entry& entry);
  void replace_data(const Data& data);
  void promote();
  void replicate_from(Server* source);
  void break_links_of_replicas();
  /// Runs `step` after `delay`, as soon as the link can carry bytes, unless it has broken.
  void on_link(Duration delay, void (Server::*step)());
  void connect_to_source();
  void begin_load();
  void end_load();
  void pull();
  void receive();
  void continue_switchover(uint64_t attempt, Instant deadline);
  std::vector<uint64_t> acks() const;  ///< the offsets of the linked replicas

  Scheduler& scheduler_;
  const std::vector<Server*>& all_;
  const Listeners& listeners_;
  size_t number_;
  bool is_full_ = false;
  uint32_t priority_ = 100;
  uint32_t installed_ = 700;
  uint32_t release_ = 700;

  uint64_t process_ = 0;
  uint64_t starts_ = 0;
  std::string run_id_;
  Data data_;
  kit::Disk<Data> disk_;
  Data other_file_{.elements = Elements().set(kForeignKeys), .mark = {3, 1, Whose::kNeighbour}};
  Config config_;
  Config saved_config_;
  uint64_t former_history_ = 0;
  uint64_t former_end_ = 0;
  std::vector<Entry> backlog_;  // ends at data_.offset
  bool has_backlog_ = false;    // a primary takes a new replication id when it gets one
  uint64_t touches_ = 0;
  uint32_t written_view_ = 0;  // the last one that a command has written in this process
  uint32_t uncounted_view_ = 0;
  bool is_spoiled_ = false;
  bool has_started_with_forgery_ = false;
  bool has_started_as_neighbour_ = false;  // else it is the shard's own, with copied data
  uint64_t full_resyncs_ = 0;
  uint64_t writes_ = 0;
  uint64_t rewrites_ = 0;
  uint64_t apply_errors_ = 0;
  std::map<uint64_t, Client> clients_;
  uint64_t last_client_ = 0;

  Link link_ = Link::kDown;
  uint64_t link_number_ = 0;
  Elements from_source_;
  Data snapshot_;
  uint64_t pulled_to_ = 0;  // 0 unless bytes are on their way
  Server* failover_target_ = nullptr;
  uint64_t switchovers_ = 0;

  Instant frozen_until_{};
  Instant cut_until_{};
  Instant skips_until_{};
  Instant disk_full_until_{};
  Instant denies_list_until_{};
};

}  // namespace quorate::shard_simulation
