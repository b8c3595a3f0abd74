// WorkerQueries: sends a query to every worker and collects the replies on the control loop.
//
//   control loop ── query ──► each worker's thread ── reply ──► mailbox ──► all replies together
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "proxy/worker/worker.h"

namespace quorate::control {

using Workers = std::vector<std::unique_ptr<worker::Worker>>;

class WorkerQueries {
 public:
  /// `mailbox` belongs to the control loop. Both arguments must outlive this object.
  WorkerQueries(const Workers& workers, common::Mailbox& mailbox)
      : workers_(workers), mailbox_(mailbox) {}

  /// Calls `answer` later, with one report from each worker.
  void gather_reports(std::function<void(std::vector<relay::WorkerReport>)> answer);
  /// Like gather_reports(), but cheaper: the reports say nothing about the memory of clients.
  void gather_counters(std::function<void(std::vector<relay::WorkerReport>)> answer);
  /// Calls `answer` later, with the samples of all workers since the previous call.
  void gather_samples(std::function<void(std::vector<relay::Sample>)> answer);
  /// Calls `answer` later, with the commands of each worker since the previous call.
  void gather_workloads(std::function<void(std::vector<relay::Workloads>)> answer);
  /// Calls `answer` later, with what the real clients of all workers have seen since the first call
  /// with this drill's number. The workers time every command until 10 s after the last call. A
  /// pool without commands is left out.
  void gather_recorded(uint64_t drill, std::function<void(relay::RecordedPools)> answer);
  /// Runs a client's command, such as CLIENT LIST, on all workers. Worker `asker` gets the replies.
  void ask_for_client(uint32_t asker, const relay::Gathering& gathering,
                      const relay::ServingPlan& plan);
  /// Ends CLIENT PAUSE in the pool, without waiting for the workers.
  void unpause(cluster::PoolId pool);
  /// Begins CLIENT PAUSE in the pool, without waiting for the workers.
  void pause(cluster::PoolId pool, int64_t milliseconds, bool writes_only);
  /// For a pool that no worker has any more: a later pool may get its id.
  void forget_pause(cluster::PoolId pool) { pauses_.erase(pool); }

  struct Pause {
    int64_t left_ms;
    bool writes_only;
  };
  /// Returns nullopt if the pool is not paused.
  std::optional<Pause> pause_of(cluster::PoolId pool) const;

 private:
  /// Calls `ask(worker, callback)` for each worker, and `answer` when all workers have replied.
  template <class Reply, class Ask>
  void gather(Ask ask, std::function<void(std::vector<Reply>)> answer);
  void note_pause(const session::ClientQuestion& question);
  void tell_all(const session::ClientQuestion& question);

  const Workers& workers_;
  common::Mailbox& mailbox_;
  std::map<cluster::PoolId, std::pair<base::Instant, bool>> pauses_;  // its end, and writes_only
};

}  // namespace quorate::control
