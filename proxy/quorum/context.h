// Context: the inputs that all parts of a coordinator read: the options, the time of the current
// event, the replica table and the state of this process. Only Coordinator changes them.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "consensus/base/time.h"
#include "consensus/cluster/replica_table.h"
#include "proxy/quorum/byzantine/fault_model.h"
#include "proxy/quorum/limits.h"
#include "proxy/quorum/ownership/drain_stage.h"

namespace quorate::quorum {

struct Options {
  uint32_t worker = 0;   ///< this worker's rank; it may own slots with slot % workers == worker
  uint32_t workers = 1;  ///< those that own slots; a worker with a higher rank owns none
  base::Duration request_timeout{};
  uint64_t seed = 0;
  cluster::PoolSerial pool{};
  uint32_t sweep_rate = limits::kSweepRate;  ///< the most keys that a sweep repairs per second
  base::Duration sweep_pause = limits::kSweepPause;  ///< between two passes that are not urgent
  uint64_t part_size = limits::kPartSize;  ///< approximate bytes per part of a large state
  size_t installs_at_once = limits::kInstallsAtOnce;
  uint32_t group_reply_bytes = limits::kGroupReplyBytes;
  uint16_t record_keys = limits::kRecordKeys;  ///< how many of them are used
  /// The bound of each table that only saves work: known keys, spare buffers, tombstones,
  /// a sweep's notes.
  size_t cache_bytes = SIZE_MAX;
  size_t expiry_bytes = SIZE_MAX;  ///< the bound of the expiry index
  /// The approximate bound of the values that reads keep until a quorum has confirmed them, and
  /// that of the states which a sweep has fetched.
  size_t value_bytes = SIZE_MAX;
  std::optional<codec::Key> mac_key{};  ///< set if, and only if, the pool is byzantine

  /// Returns the size above which neither a dump nor a part is read in one reply, or 0 for no
  /// limit.
  uint64_t largest_reply() const {
    return value_bytes == SIZE_MAX
               ? 0
               : std::max<uint64_t>(value_bytes, part_size * limits::kPartsAtOnce);
  }
};

struct Now {
  base::Instant instant{};  ///< for deadlines
  base::WallTime wall{};    ///< for the expiry of keys
};

class Context {
 public:
  explicit Context(const Options& options) : options_(options), faults_(options.mac_key) {}

  const Options& options() const { return options_; }
  const FaultModel& faults() const { return faults_; }
  void set_sweep_rate(uint32_t rate) { options_.sweep_rate = rate; }
  /// Returns true if the slot belongs to this worker whenever this process owns it.
  bool is_for_this_worker(uint16_t slot) const {
    return slot % options_.workers == options_.worker;
  }
  /// Returns the timeout of a forwarded command at the owner. The sender waits longer, so that it
  /// still receives a definite outcome.
  base::Duration forwarded_timeout() const { return options_.request_timeout * 3 / 4; }
  /// Returns the part of a command's time that is kept for the reply to its forward.
  base::Duration time_for_reply() const { return options_.request_timeout / 20; }
  /// Returns the least time with which an owner begins a command. A sender needs twice as much.
  base::Duration time_for_proposal() const { return options_.request_timeout / 10; }

  void set_time(Now now) { now_ = now; }
  base::Instant now() const { return now_.instant; }
  int64_t wall_us() const { return now_.wall.count(); }
  int64_t wall_ms() const { return wall_us() / 1000; }
  bool has_expired(int64_t expires_at_ms) const {
    return expires_at_ms != 0 && expires_at_ms <= wall_ms();
  }

  /// Returns the previous table, or nullptr.
  std::shared_ptr<const cluster::ReplicaTable> adopt(
      std::shared_ptr<const cluster::ReplicaTable> table, cluster::SessionId self) {
    self_ = self;
    return std::exchange(table_, std::move(table));
  }
  bool has_table() const { return table_ != nullptr; }
  const cluster::ReplicaTable& table() const { return *table_; }
  /// Returns the session of this process, or 0 if the group has not given it a session.
  cluster::SessionId self() const { return self_; }
  bool has_session() const { return self_ != cluster::SessionId{}; }

  void set_drain_stage(DrainStage drain_stage) { drain_stage_ = drain_stage; }
  bool is_leaving() const { return drain_stage_ == DrainStage::kNoOperations; }
  bool may_coordinate() const { return drain_stage_ == DrainStage::kServing; }
  void set_has_leader(bool has_leader) { has_leader_ = has_leader; }
  /// Returns true if this process has contact with its group, so that the table is current.
  bool has_leader() const { return has_leader_; }

 private:
  Options options_;
  FaultModel faults_;
  Now now_;
  std::shared_ptr<const cluster::ReplicaTable> table_;
  cluster::SessionId self_{};
  DrainStage drain_stage_ = DrainStage::kServing;
  bool has_leader_ = true;
};

}  // namespace quorate::quorum
