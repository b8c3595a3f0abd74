// Disk: a model of the files of one Redis server, over any copyable type of data. The world decides
// when a save ends, and when the kernel syncs.
//
//   persistence          after a kill, the server loads   after a power failure
//   none                 nothing                          nothing
//   snapshots            the last finished save           the same
//   a log                all writes                       those up to the last sync or rewrite
//   a log with `always`  all writes                       the same
//
// A disk that only pretends to sync is one with `everysec`, whatever its server reports.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "consensus/base/time.h"
#include "consensus/cluster/persistence.h"

namespace quorate::kit {

template <class Data>
class Disk {
 public:
  explicit Disk(cluster::Persistence persistence = cluster::Persistence::kNone)
      : persistence_(persistence) {}

  cluster::Persistence persistence() const { return persistence_; }
  /// The files stay as they are until the next write or save.
  void set_persistence(cluster::Persistence persistence) { persistence_ = persistence; }
  /// Each returns Data{} if there is no file.
  const Data& after_kill() const { return written_.data; }
  const Data& after_power_failure() const { return synced_.data; }
  /// A server loads this if it starts without its log.
  const Data& last_save() const { return last_save_; }

  /// `memory` is all that the server has after the write. One call may stand for many writes.
  void on_write(const Data& memory) {
    ++writes_;
    if (has_log(persistence_)) written_ = {memory, writes_};
    if (persistence_ == cluster::Persistence::kAlways) sync();
  }
  void sync() { synced_ = written_; }

  /// BGSAVE, or BGREWRITEAOF if there is a log. Returns the number of the save, or nullopt if one
  /// runs already. A server without persistence gets a file by it, too.
  std::optional<uint64_t> begin_save(const Data& memory) {
    if (is_saving_) return std::nullopt;
    is_saving_ = true;
    saving_ = {memory, writes_};
    return ++saves_;
  }
  /// Does nothing if that save was killed.
  void end_save(uint64_t number, bool succeeds, base::Instant now) {
    if (!is_saving_ || number != saves_) return;
    if (succeeds && saving_.writes >= synced_.writes) synced_ = saving_;
    if (synced_.writes >= written_.writes) written_ = synced_;
    if (succeeds) {
      last_save_ = saving_.data;
      saved_at_ = now;
    }
    has_failed_ = !succeeds;
    is_saving_ = false;
  }
  /// Replaces the files at once, as SAVE, a clean shutdown or a full resync through the disk does.
  void replace(const Data& data) {
    is_saving_ = false;
    written_ = synced_ = {data, ++writes_};
    last_save_ = synced_.data;
  }

  void on_kill() { is_saving_ = false; }
  void on_power_failure() {
    on_kill();
    written_ = synced_;
  }

  /// Returns the section Persistence of INFO, as Redis 6 has it.
  std::string info() const {
    std::string text;
    const auto add = [&text](const char* name, const std::string& value) {
      text.append(name).append(":").append(value).append("\r\n");
    };
    const bool is_log = has_log(persistence_);
    add("aof_enabled", is_log ? "1" : "0");
    add(is_log ? "aof_rewrite_in_progress" : "rdb_bgsave_in_progress", is_saving_ ? "1" : "0");
    add(is_log ? "aof_last_bgrewrite_status" : "rdb_last_bgsave_status",
        has_failed_ ? "err" : "ok");
    add("aof_last_write_status", "ok");
    if (is_log) return text;
    add("rdb_last_save_time",
        std::to_string(saved_at_.time_since_epoch() / std::chrono::seconds(1)));
    add("rdb_changes_since_last_save", std::to_string(writes_ - synced_.writes));
    return text;
  }

 private:
  struct File {
    Data data{};
    uint64_t writes = 0;  ///< how many it has
  };

  cluster::Persistence persistence_;
  File written_;  // in the kernel's cache
  File synced_;
  File saving_;
  bool is_saving_ = false;
  Data last_save_{};
  uint64_t writes_ = 0;
  uint64_t saves_ = 0;
  base::Instant saved_at_{};
  bool has_failed_ = false;  // the last save
};

}  // namespace quorate::kit
