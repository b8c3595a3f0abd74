// CacheAside: a small application with a database in memory, which uses the pool "cache". The
// playground runs it twice, on a prefix without leases and on one with them.
//
// Readers GET a hot key. After a miss they query the database, and SET the key. A writer commits,
// and then deletes the key. A read is stale if it is older than a write whose DEL had been
// acknowledged before the read began. So a failed command never makes a read count as stale.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "backends/wire/resp_tree.h"
#include "proxy/cli/drill/canary/connections.h"
#include "proxy/cli/playground/local_cluster.h"
#include "proxy/cli/playground/scene.h"

namespace quorate::cli::playground {

class CacheAside {
 public:
  /// Starts the load on threads of its own. Its keys begin with `prefix`.
  CacheAside(const LocalCluster& local_cluster, std::string_view prefix);
  CacheAside(const CacheAside&) = delete;
  CacheAside& operator=(const CacheAside&) = delete;
  ~CacheAside();

  CacheCounts counts() const;

 private:
  /// A row of the database. Its version is the cached value.
  struct Row {
    std::string key;
    std::atomic<uint64_t> version = 1;
    std::atomic<uint64_t> acknowledged = 1;  ///< the newest version whose DEL has succeeded
  };

  void run_reader(size_t number);
  void read(size_t turn, base::Duration query_time);
  void run_writer();
  void write(Row& row, size_t turn);
  /// Returns the reply of a proxy, or an error after a failure. `turn` chooses among the proxies.
  wire::RespTree ask(size_t turn, std::initializer_list<std::string_view> command);
  /// Replaces the hot row by a new one.
  std::shared_ptr<Row> add_row();
  std::shared_ptr<Row> hot_row() const;
  void count(uint64_t CacheCounts::* counter);

  const std::string prefix_;
  std::vector<config::Address> proxies_;
  canaries::Connections connections_;
  std::atomic<bool> stops_ = false;
  mutable std::mutex mutex_;  ///< guards hot_row_ and counts_
  std::shared_ptr<Row> hot_row_;
  CacheCounts counts_;
  std::vector<std::thread> threads_;
};

}  // namespace quorate::cli::playground
