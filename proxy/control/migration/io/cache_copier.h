// CacheCopier: carries out the tasks of a CacheAttempt at the servers of a memcached pool. It
// blocks, and throws each failure as a keys::Error. The items are copied by a
// memcached::CacheWarmer, as in the workers. Called by the Copier's thread.
#pragma once

#include <cstdint>
#include <functional>
#include <future>
#include <list>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "proxy/control/migration/copier_task.h"
#include "proxy/control/migration/io/cache_connection.h"
#include "proxy/control/migration/io/key_copier.h"
#include "proxy/memcached/shards/cache_warmer.h"

namespace quorate::control {

class CacheCopier {
 public:
  /// The references must outlive the object. Its destructor waits until `canceller` is cancelled.
  CacheCopier(const MigrationSite& site, std::shared_ptr<keys::Canceller> canceller,
              SharedCopierCounts& counts);

  CopierResult carry_out(const CopierTask& task);

 private:
  struct Node {
    std::list<CacheConnection> servers;  ///< the primary first
    bool is_used = false;                ///< kConnect has named it
    uint64_t flushes = 0;                ///< the primary's number of them, at the fence
    std::string report{};                ///< the last one that has made the targets flush

    CacheConnection& primary() { return servers.front(); }
  };
  using Keys = std::span<const std::string>;

  /// Visits the nodes of kConnect that have this role.
  void for_each_node(bool MigrationRoutes::Node::* role,
                     const std::function<void(size_t, Node&)>& visit);
  CopierResult connect(const CopierTask& task);
  void require_own_servers();
  void raise_fence();
  void start_refresher();
  /// Keeps full servers from evicting the marks, until the copier is cancelled.
  void refresh_marks() const;
  void delete_copies();
  void copy_all();
  void copy(Keys keys, size_t source, size_t target);
  /// Sends the requests in out_, until the warmer's batch has ended.
  void run_batch(memcached::CacheWarmer& warmer);
  /// Throws if a copy may be old, or a mark may be gone.
  void look_for_doubts();
  /// Does that from time to time, and renews the copy marks.
  void watch();
  CopierResult flush_if_reported();

  /// Passes the server's keys that `is_wanted` to `visit`, in pages, at the pool's rate.
  void list(CacheConnection& server, const std::function<bool(const std::string&)>& is_wanted,
            const std::function<void(Keys)>& visit);
  void begin_scan(bool MigrationRoutes::Node::* role);
  void sleep_until(base::Instant end) const;

  const MigrationSite& site_;
  const MigrationRoutes& routes_;
  const std::shared_ptr<keys::Canceller> canceller_;
  SharedCopierCounts& counts_;
  std::vector<Node> nodes_;
  uint64_t fence_ = 0;
  uint32_t attempt_ = 0;  // the value of the copy marks
  base::Instant next_watch_{};
  memcached::Outbox out_;
  std::future<void> refresher_;  // declared last, so that its thread ends first
};

}  // namespace quorate::control
