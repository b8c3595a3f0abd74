// The loop of the load generators: one thread waits for many connections with epoll.
#pragma once

#include <poll.h>
#include <sys/epoll.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdio>
#include <vector>

#include "bench/common/connection.h"

namespace quorate::bench {

using Clock = std::chrono::steady_clock;

inline double microseconds(Clock::duration time) {
  return std::chrono::duration<double, std::micro>(time).count();
}

/// Waits for input on many descriptors. The caller knows each descriptor by a tag.
class Poller {
 public:
  /// One wait() reports at most `batch` descriptors.
  explicit Poller(size_t batch = 256) : events_(batch) {}

  void watch(int descriptor, size_t tag) const {
    epoll_event event{.events = EPOLLIN, .data = {.u64 = tag}};
    ::epoll_ctl(epoll_, EPOLL_CTL_ADD, descriptor, &event);
  }
  void forget(int descriptor) const { ::epoll_ctl(epoll_, EPOLL_CTL_DEL, descriptor, nullptr); }

  /// Returns false after a timeout. Otherwise calls `on_input(tag)` for each descriptor with input.
  template <typename OnInput>
  bool wait(int timeout_ms, OnInput on_input) {
    const int count =
        ::epoll_wait(epoll_, events_.data(), static_cast<int>(events_.size()), timeout_ms);
    for (int i = 0; i < count; ++i) on_input(size_t{events_[static_cast<size_t>(i)].data.u64});
    return count != 0;
  }

  /// Like wait(), but precise to microseconds.
  template <typename OnInput>
  void wait_until(Clock::time_point end, OnInput on_input) {
    const int64_t left_ns = std::max(end - Clock::now(), Clock::duration::zero()).count();
    const timespec left{left_ns / 1'000'000'000, left_ns % 1'000'000'000};
    pollfd input{epoll_, POLLIN, 0};
    if (::ppoll(&input, 1, &left, nullptr) > 0) wait(0, on_input);
  }

 private:
  const int epoll_ = ::epoll_create1(EPOLL_CLOEXEC);
  std::vector<epoll_event> events_;
};

/// A closed loop: each client sends a request or a pipeline, and the next one when all replies have
/// arrived. A subclass makes the requests and checks the replies.
class ClosedLoop {
 public:
  virtual ~ClosedLoop() = default;

  /// Returns when no client has a request left, and all replies have arrived.
  void run() {
    began_ = Clock::now();
    for (size_t client = 0; client < asked_.size(); ++client) ask(client);
    while (waiting_ != 0) {
      if (!poller_.wait(timeout_ms_, [this](size_t tag) { on_input(tag); })) fail("no reply comes");
      after_wait();
    }
    took_ = elapsed();
  }

  /// Returns the time that run() has taken.
  Clock::duration took() const { return took_; }
  /// Returns the number of requests or pipelines that were answered.
  size_t answered() const { return latencies_.size(); }

  /// Returns the latency that has `rank` shorter ones before it, in microseconds.
  double latency_us(size_t rank) {
    const auto nth = latencies_.begin() + static_cast<ptrdiff_t>(rank);
    std::ranges::nth_element(latencies_, nth);
    return microseconds(*nth);
  }

  /// Prints "requests-per-second p50 p99", with the latencies in microseconds.
  void print_rate() {
    const size_t last = answered() - 1;
    std::printf("%.0f %.1f %.1f\n", static_cast<double>(answered()) * 1e6 / microseconds(took_),
                latency_us(last / 2), latency_us(last * 99 / 100));
  }

 protected:
  static constexpr int kNoTimeout = -1;

  /// The program fails if no input comes for `timeout_ms`. `batch` is that of Poller.
  explicit ClosedLoop(int timeout_ms, size_t batch = 256)
      : timeout_ms_(timeout_ms), poller_(batch) {}

  /// Adds a connection of `client`. Clients count from 0, and so do the connections of all clients
  /// together, in the order of these calls.
  void watch(size_t client, int descriptor) {
    poller_.watch(descriptor, client_of_.size());
    client_of_.push_back(client);
    asked_.resize(std::max(asked_.size(), client + 1));
  }

  /// Makes room for the latencies of `requests`, so that run() does not allocate for them.
  void reserve(size_t requests) { latencies_.reserve(requests); }
  Clock::duration elapsed() const { return Clock::now() - began_; }

  /// Returns false if the client has no request left. The latency does not include this call.
  virtual bool prepare(size_t client) = 0;
  virtual void send(size_t client) = 0;
  /// Reads the connection's input. Returns true if that completes the client's replies.
  virtual bool receive(size_t client, size_t connection) = 0;
  virtual void after_wait() {}

 private:
  void ask(size_t client) {
    if (!prepare(client)) return;
    ++waiting_;
    asked_[client] = Clock::now();
    send(client);
  }

  void on_input(size_t connection) {
    const size_t client = client_of_[connection];
    if (!receive(client, connection)) return;
    latencies_.push_back(Clock::now() - asked_[client]);
    --waiting_;
    ask(client);
  }

  const int timeout_ms_;
  Poller poller_;
  std::vector<size_t> client_of_;         // by connection
  std::vector<Clock::time_point> asked_;  // by client
  std::vector<Clock::duration> latencies_;
  size_t waiting_ = 0;  // clients
  Clock::time_point began_;
  Clock::duration took_{};
};

}  // namespace quorate::bench
