// Server: a model of one Redis server, as far as replication goes: the stream with its ids and
// offsets, partial and full resyncs, the follower's password, WATCH, FAILOVER, and the files that a
// restart reads. Its data is a set to which each write adds one element, and the view.
#pragma once

#include <bitset>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "consensus/cluster/succession/order.h"
#include "consensus/cluster/succession/sighting.h"
#include "tests/simulation/shards/agenda.h"

namespace quorate::shard_simulation {

using Elements = std::bitset<256>;
/// The keys that the first primary has before the shard is opened, and those of a stranger.
inline constexpr size_t kOriginalKeys = 0;
inline constexpr size_t kForeignKeys = 1;

inline bool includes(const Elements& whole, const Elements& part) { return (part & ~whole).none(); }

/// One command of the replication stream.
struct Entry {
  enum Kind : uint8_t { kAdd, kSetView, kPublish };
  static constexpr size_t kNobody = SIZE_MAX;

  Kind kind;
  uint64_t value;  ///< the element, the view (0 deletes it), or the round
  size_t proxy = kNobody;
};

class Server {
 public:
  /// The operator's own settings.
  static constexpr cluster::ServerLimits kOwnLimits{0, 10, true, 5, 1 << 20, 32 << 20, 8 << 20, 60};

  struct Listeners {
    std::function<void(Server&, const Entry&)> published;
    std::function<void(Server&)> died;
    std::function<void(Server&, const Server& source)> empties;
  };

  /// The last of `all` is a stranger to the shard.
  Server(Agenda& agenda, const std::vector<Server*>& all, const Listeners& listeners,
         size_t number);

  size_t number() const { return number_; }
  /// Returns 0 while the server is dead.
  uint64_t process() const { return process_; }
  const std::string& run_id() const { return run_id_; }
  const Elements& elements() const { return data_.elements; }
  const Elements& saved_elements() const { return file_.elements; }
  uint32_t view() const { return data_.view; }
  bool is_replica() const { return config_.source != nullptr; }
  bool is_loading() const { return link_ == Link::kLoading; }
  /// Returns true if an operator's REPLICAOF has replaced the data, and the group has not yet.
  bool is_spoiled() const { return is_spoiled_; }
  bool has_password_from_file() const { return config_.accepted == saved_config_.accepted; }
  const cluster::ServerLimits& limits() const { return config_.limits; }
  /// Changes whenever a WATCH of the view breaks.
  uint64_t touches() const { return touches_; }
  /// Returns the time before which the server executes nothing, or no write.
  Instant reads_at() const { return frozen_until_; }
  Instant writes_at() const {
    return heir_ ? std::max(frozen_until_, agenda_.now() + 5ms) : frozen_until_;
  }

  // ---- Commands.

  /// Returns false if the server refuses the write.
  bool add(size_t element);
  void publish(size_t proxy, uint64_t round);
  cluster::Sighting look() const;
  /// Returns the error reply, or an empty string. `named` is the server that the deed names.
  std::string obey(const cluster::Order& order, Server* named);

  // ---- Operators and faults.

  void set_up(bool appends, bool is_full, bool serves_stale);
  void replicate(Server* source);
  void spoil() { is_spoiled_ = true; }
  void flush_all();
  void evict_view();
  void save() { file_ = data_; }
  void rewrite_config() { saved_config_ = config_; }
  void load_users();
  void refuse_writes() { config_.limits.min_replicas = 99; }
  void fill_disk(Instant until) { disk_full_until_ = until; }
  void freeze(Instant until) { frozen_until_ = std::max(frozen_until_, until); }
  /// Nothing passes between this server and its source.
  void cut(Instant until) { cut_until_ = std::max(cut_until_, until); }
  void break_link();
  void kill();
  void start(bool with_file);

 private:
  enum class Link : uint8_t { kDown, kSyncing, kLoading, kUp };
  struct Data {
    Elements elements;
    uint32_t view = 0;
    uint64_t history = 0;
    uint64_t offset = 0;
  };
  struct Config {
    cluster::ServerLimits limits = kOwnLimits;
    Server* source = nullptr;
    bool is_ours = false;       // masteruser
    cluster::Nonce password{};  // masterauth; zero is the forgotten one
    cluster::Nonce accepted{};  // the password of the followers' user
  };

  void execute(const Entry& entry);
  void replace_data(const Data& data);
  void promote();
  void follow(Server* source);
  void break_links_of_replicas();
  /// Runs `step` after `delay`, as soon as the link can carry bytes, unless it has broken.
  void on_link(Duration delay, void (Server::*step)());
  void connect();
  void begin_load();
  void end_load();
  void pull();
  void receive();
  void continue_hand_over(uint64_t attempt, Instant deadline);
  size_t linked_replicas() const;

  Agenda& agenda_;
  const std::vector<Server*>& all_;
  const Listeners& listeners_;
  size_t number_;
  bool appends_ = false;
  bool is_full_ = false;

  uint64_t process_ = 0;
  uint64_t starts_ = 0;
  std::string run_id_;
  Data data_;
  Data file_;
  Config config_;
  Config saved_config_;
  uint64_t former_history_ = 0;
  uint64_t former_end_ = 0;
  std::vector<Entry> backlog_;  // ends at data_.offset
  bool has_backlog_ = false;    // a primary takes a new replication id when it gets one
  uint64_t touches_ = 0;
  uint32_t written_view_ = 0;  // the last one that an order has written in this process
  bool is_spoiled_ = false;

  Link link_ = Link::kDown;
  uint64_t link_number_ = 0;
  Data snapshot_;
  uint64_t pulled_to_ = 0;  // 0 unless bytes are on their way
  Server* heir_ = nullptr;
  uint64_t hand_overs_ = 0;

  Instant frozen_until_{};
  Instant cut_until_{};
  Instant disk_full_until_{};
};

}  // namespace quorate::shard_simulation
