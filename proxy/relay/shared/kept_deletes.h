// KeptDeletes: the deletes that servers have missed, until a worker has replayed them. All workers
// share one list, so a delete that fails at one worker holds back the reads of all workers.
//
// A key's *home* is the backend that owns it while no backend is ejected. A *stand-in* owns it in
// the home's place. For each server, the list has:
//
//   due keys      must be deleted there
//   purges        databases whose due keys did not fit, so all listed keys must be deleted there
//   watched keys  become due, there and at their home, when the server no longer owns them
//
// DeleteReplay (relay/deletes/delete_replay.h) fills and empties the list. The control thread only
// reports it.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/base/time.h"
#include "proxy/relay/shared/serving_plan.h"

namespace quorate::relay {

cluster::BackendId owner_of(const PoolPlan& pool, std::string_view key);
cluster::BackendId home_of(const PoolPlan& pool, std::string_view key);

class KeptDeletes {
 public:
  using Plan = std::shared_ptr<const ServingPlan>;

  static constexpr size_t kDueKeysOfServer = 100'000;

  struct Key {
    cluster::PoolId pool{};
    uint16_t database = 0;
    std::string_view name;
  };
  /// The next work for one server: some due keys of one database, or else its purge.
  struct Batch {
    uint16_t database = 0;
    std::vector<std::string> keys{};
    uint64_t stamp = 0;  ///< the batch does not cover what is kept later

    bool is_purge() const { return keys.empty(); }
  };
  /// A server that has due keys or purges.
  struct Summary {
    std::string server;
    cluster::PoolId pool{};
    size_t keys = 0;
    bool needs_purge = false;
    std::string error{};  ///< the server's last refusal, or empty
  };
  /// Keys that the list has lost.
  struct Loss {
    bool is_overflow = false;  ///< a purge replaces them; otherwise they are given up
    std::string pool;
    std::string server;
    size_t keys = 0;
  };

  // These two take no lock.
  bool empty() const { return due_servers_ == 0; }
  bool may_have(cluster::BackendId server) const { return due_by_id_[server % kIdBuckets] != 0; }

  /// Returns true if `server` may have an old value of the key.
  bool has(cluster::BackendId server, const Key& key) const;
  /// Returns the pools of the servers that have overflowed. Makes the key due at its home, and with
  /// `at_owner` also at its stand-in. REQUIRES: the plan has the pool.
  std::vector<cluster::PoolId> keep(const Plan& plan, const Key& key, bool at_owner,
                                    size_t max_memory, base::Instant now);
  /// Watches the key at its stand-in. Does nothing if there is no room.
  void watch(const Plan& plan, const Key& key, size_t max_memory, base::Instant now);
  /// Moves the keys of this protocol's servers to where `plan` has them. Each worker calls it, so
  /// also a key that was kept under an older plan moves.
  void adopt(const Plan& plan, cluster::Protocol protocol, base::Instant now);

  std::vector<cluster::BackendId> due_servers() const;
  /// Returns nullopt if nothing is due, or if a batch of this server has not ended. Two workers
  /// must not replay one key, because the second delete could remove a newer value.
  std::optional<Batch> begin_batch(cluster::BackendId server);
  /// The server has executed the batch. Its keys are watched until `watch_until`.
  void finish_batch(cluster::BackendId server, const Batch& batch, base::Instant watch_until,
                    size_t max_memory, base::Instant now);
  void fail_batch(cluster::BackendId server, std::string_view error);

  /// Leaves out the servers for which nothing was due at `due_by`.
  std::vector<Summary> summaries(base::Instant due_by) const;
  size_t count_keys(cluster::PoolId pool) const;
  /// Counts all that is due as lost, because the process ends.
  void give_up();
  std::vector<Loss> take_losses();

 private:
  static constexpr size_t kIdBuckets = 1024;

  struct Due {
    uint64_t stamp = 0;
    bool is_for_home = false;  ///< the key moves if it gets another home
  };
  /// A key's name here is two bytes of its database, and the client's name.
  struct Server {
    cluster::PoolId pool{};
    Plan plan;  ///< the plan under which the keys were placed here
    std::map<std::string, Due> due;
    size_t due_bytes = 0;
    std::map<uint16_t, uint64_t> purges;  ///< the stamp of each database
    std::map<std::string, base::Instant> watched;
    std::optional<base::Instant> since;  ///< set while `due` or `purges` has entries
    std::string error;
  };

  Server& server_of(const Plan& plan, cluster::BackendId id);
  void add(const Plan& plan, cluster::BackendId id, const std::string& name, bool is_for_home,
           base::Instant now);
  void watch_at(Server& server, std::string name, base::Instant until, size_t max_memory,
                base::Instant now);
  void remove(Server& server, std::map<std::string, Due>::iterator entry);
  void overflow(cluster::BackendId id, Server& server);
  void move_keys(const Plan& plan, cluster::BackendId id, Server& server, base::Instant now);
  void move_purges(const Plan& plan, cluster::BackendId id, Server& server, base::Instant now);
  void forget_expired(Server& server, base::Instant now);
  void note_loss(cluster::BackendId id, const Server& server, bool is_overflow);
  /// Brings Server::since and the atomic counts up to date.
  void publish(cluster::BackendId id, Server& server, base::Instant now);

  mutable std::mutex mutex_;
  std::map<cluster::BackendId, Server> servers_;
  std::set<cluster::BackendId> in_batch_;
  std::vector<Loss> losses_;
  uint64_t last_stamp_ = 0;
  size_t due_bytes_ = 0;
  size_t watched_bytes_ = 0;
  base::Instant next_expiry_{};
  std::atomic<uint32_t> due_servers_{0};
  std::array<std::atomic<uint32_t>, kIdBuckets> due_by_id_{};
};

}  // namespace quorate::relay
