// Copier: carries out the tasks of one attempt of a migration (copier_task.h), on a thread of its
// own. All methods are called on the control thread.
#pragma once

#include <atomic>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>

#include "consensus/base/problem.h"
#include "proxy/control/migration/io/key_copier.h"

namespace quorate::control {

class Copier {
 public:
  /// `on_result` is called on the copier's thread.
  Copier(MigrationSite site, std::function<void(CopierResult)> on_result);
  /// Waits for the thread. That takes long only while it connects.
  ~Copier() { stop(); }
  Copier(const Copier&) = delete;
  Copier& operator=(const Copier&) = delete;

  /// `plan` has the servers that the task names. REQUIRES: the last task has had its result.
  void start(CopierTask task, OrphanFinder::Plan plan);
  /// Closes the connections. A result may still follow.
  void stop();
  bool has_stopped() const { return has_stopped_; }
  CopierCounts counts() const;

 private:
  struct Order {
    CopierTask task;
    OrphanFinder::Plan plan;
  };

  void run();
  void idle();
  CopierResult carry_out(const Order& order);
  CopierResult connect(const CopierTask& task);
  keys::Endpoint endpoint_of(const relay::BackendPlan& server) const;

  const MigrationSite site_;
  const std::function<void(CopierResult)> on_result_;
  const std::shared_ptr<keys::Canceller> canceller_ = std::make_shared<keys::Canceller>();
  SharedCopierCounts counts_;
  std::atomic<bool> has_stopped_{false};
  std::mutex mutex_;
  std::condition_variable has_order_;
  std::optional<Order> order_;

  // These belong to the thread.
  uint64_t epoch_ = 0;  // in the names of the connections
  keys::RetryPolicy retry_policy_;
  base::Problem idle_failure_;  // the result of the next task
  NodeConnections nodes_;
  std::optional<KeyCopier> keys_;
  std::optional<ProxyFence> fence_;

  std::jthread thread_;  // declared last, so that the thread is joined first
};

}  // namespace quorate::control
