// Each command runs on a thread of its own, with blocking calls. One thread at a time waits for the
// next operation; when it has one, another takes its place. The threads are made as they are
// needed.
#include "proxy/cli/drill/canary/canaries.h"

#include <pthread.h>

#include <algorithm>
#include <condition_variable>
#include <csignal>
#include <ctime>
#include <mutex>
#include <optional>
#include <random>
#include <system_error>
#include <thread>
#include <utility>

#include "proxy/cli/admin_access.h"
#include "proxy/cli/drill/canary/route.h"
#include "proxy/common/clock.h"
#include "proxy/drill/canary/commands.h"
#include "proxy/drill/canary/workload.h"

namespace quorate::cli {

namespace {

/// The bound on commands in flight, and so on connections in use.
constexpr size_t kMaxCanaryThreads = 256;

/// This clock runs on while a laptop sleeps, as the keys' time to live does.
base::Instant time_since_boot() {
  timespec time{};
  ::clock_gettime(CLOCK_BOOTTIME, &time);
  return base::Instant(std::chrono::seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec));
}

uint64_t fresh_seed() {
  std::random_device device;
  return uint64_t{device()} << 32 | device();
}

class RunningCanaries final : public Canaries {
 public:
  RunningCanaries(std::string pool, std::unique_ptr<canaries::Route> route,
                  canary::WorkloadOptions workload_options, bool is_quorate)
      : pool_(std::move(pool)),
        is_quorate_(is_quorate),
        route_(std::move(route)),
        workload_(std::move(workload_options), fresh_seed(), time_since_boot(),
                  common::wall_now() / std::chrono::milliseconds(1)) {
    const std::lock_guard lock(mutex_);
    add_thread();
  }
  ~RunningCanaries() override { stop(); }

  drill::CanaryResults progress() const override { return results(false); }

  drill::CanaryResults finish(base::Duration max_wait) override {
    route_->rediscover();
    std::unique_lock lock(mutex_);
    workload_.finish(max_wait, time_since_boot());
    while (!workload_.is_over(time_since_boot())) {
      has_changed_.wait_for(lock, std::chrono::milliseconds(50));
    }
    lock.unlock();
    stop();
    return results(true);
  }

 private:
  drill::CanaryResults results(bool is_final) const {
    const std::lock_guard lock(mutex_);
    drill::CanaryResults all = workload_.results(is_final, time_since_boot());
    all.pool = pool_;
    return all;
  }

  /// REQUIRES: the mutex is held.
  void add_thread() {
    try {
      threads_.emplace_back([this] { work(); });
      ++free_threads_;
    } catch (const std::system_error&) {
      if (threads_.empty()) throw;  // otherwise the canaries go on with the threads that they have
    }
  }

  void stop() {
    std::unique_lock lock(mutex_);
    is_stopping_ = true;
    std::vector<std::thread> threads = std::exchange(threads_, {});
    lock.unlock();
    has_changed_.notify_all();
    for (std::thread& thread : threads) thread.join();
  }

  std::optional<canary::Operation> wait_for_operation() {
    const std::lock_guard turn(turn_);
    std::unique_lock lock(mutex_);
    while (!is_stopping_) {
      const base::Instant now = time_since_boot();
      if (auto operation = workload_.next(now)) {
        if (--free_threads_ == 0 && threads_.size() < kMaxCanaryThreads) add_thread();
        return operation;
      }
      has_changed_.wait_for(lock, workload_.next_deadline(now) - now);
    }
    return std::nullopt;
  }

  canary::Reply carry_out(const canary::Operation& operation) {
    const canary::WorkloadOptions& workload_options = workload_.options();
    const canary::Request request =
        canary::request_for(workload_options.protocol, operation, workload_options.life());
    const canaries::Answer answer =
        operation.failures != 0
            ? route_->ask_again(operation.key.name, request.commands, operation.failures)
            : route_->ask(operation.key.name, request.commands);
    if (!answer) return {canary::EventOutcome::kFailed, {}, "no connection"};
    const canaries::Replies& replies = answer.value();
    if (replies.all.size() <= request.main) return canary::no_reply(operation, replies.problem);
    return canary::read_reply(workload_options.protocol, operation, replies.all[request.main],
                              is_quorate_);
  }

  void work() {
    sigset_t signals;
    ::sigfillset(&signals);
    ::pthread_sigmask(SIG_BLOCK, &signals, nullptr);  // Ctrl-C is for the main thread
    while (const std::optional<canary::Operation> operation = wait_for_operation()) {
      const canary::Reply reply = carry_out(*operation);
      std::unique_lock lock(mutex_);
      workload_.on_reply(*operation, reply, time_since_boot());
      lock.unlock();
      has_changed_.notify_all();
      route_->maintain();
      lock.lock();
      ++free_threads_;
    }
  }

  const std::string pool_;
  const bool is_quorate_;
  const std::unique_ptr<canaries::Route> route_;
  std::mutex turn_;           ///< held by the thread that waits for the next operation
  mutable std::mutex mutex_;  ///< guards the members below
  std::condition_variable has_changed_;
  canary::Workload workload_;
  std::vector<std::thread> threads_;
  size_t free_threads_ = 0;
  bool is_stopping_ = false;
};

}  // namespace

base::Result<std::unique_ptr<Canaries>, std::string> Canaries::start(CanaryOptions options) {
  // memcached reads a longer time to live than 30 days as a date.
  constexpr base::Duration kLongestWatch = std::chrono::hours(24 * 29);
  std::optional<canaries::EndpointUrl> url;
  if (!options.endpoint.empty()) {
    auto parsed = canaries::parse_endpoint_url(options.endpoint);
    if (!parsed) return base::Failure{parsed.error()};
    url = std::move(parsed).value();
  }
  if (url && url->has_tls) {
    const auto choice = listener_choice();
    if (!choice) return base::Failure{choice.error()};
    for (config::Address& address : url->addresses) address.tls = choice.value();
  }
  auto route = url ? canaries::route_to_endpoint(*url, options.timeout)
                   : canaries::route_to_pool(options.listeners, options.protocol, options.secret,
                                             options.timeout);
  if (!route) return base::Failure{with_tls_advice(route.error())};
  const cluster::Protocol protocol = url ? url->protocol : options.protocol;
  canary::WorkloadOptions workload_options{
      .protocol = protocol,
      .key_prefix = std::move(options.key_prefix),
      .node_of = std::move(options.node_of),
      .node_count = options.node_count,
      .rate = options.rate,
      .watch_for =
          std::chrono::ceil<std::chrono::seconds>(std::min(options.watch_for, kLongestWatch)),
      .is_cache = options.is_cache || protocol == cluster::Protocol::kMemcached,
      .checks_linearizability = options.checks_linearizability,
      .only_strings = options.only_strings};
  if (url) {
    workload_options.node_of = std::bind_front(&canaries::Route::node_of, route.value().get());
    workload_options.node_count = route.value()->node_count();
  }
  return std::unique_ptr<Canaries>(std::make_unique<RunningCanaries>(
      std::move(options.pool), std::move(route).value(), std::move(workload_options), !url));
}

}  // namespace quorate::cli
