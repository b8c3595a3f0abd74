#include "proxy/cli/playground/cache_aside.h"

#include <fmt/format.h>
#include <pthread.h>

#include <algorithm>
#include <chrono>
#include <csignal>

#include "backends/wire/resp_write.h"
#include "consensus/base/random.h"
#include "consensus/base/text.h"
#include "proxy/common/clock.h"

namespace quorate::cli::playground {

namespace {

using namespace std::chrono_literals;

constexpr size_t kCacheReaders = 8;
constexpr base::Duration kReadInterval = 80ms;  ///< of each reader
constexpr int64_t kShortestQueryMs = 10;
constexpr int64_t kLongestQueryMs = 70;
/// Writes come in pairs, so that the second one meets the fills after the first one.
constexpr base::Duration kPairInterval = 400ms;
constexpr base::Duration kTimeInPair = 25ms;
constexpr size_t kPairsPerRow = 5;
constexpr base::Duration kDeleteRetryInterval = 50ms;
constexpr base::Duration kCacheTimeout = 2s;

/// Ctrl-C is for the main thread.
void block_signals() {
  sigset_t signals;
  ::sigfillset(&signals);
  ::pthread_sigmask(SIG_BLOCK, &signals, nullptr);
}

/// Waits until the next turn. A late thread catches up, so both prefixes get the same load.
void wait_for_turn(base::Instant& due, base::Duration interval) {
  const base::Instant now = common::monotonic_now();
  due = std::max(due + interval, now - kCacheTimeout);
  std::this_thread::sleep_for(due - now);
}

}  // namespace

CacheAside::CacheAside(const LocalCluster& local_cluster, std::string_view prefix)
    : prefix_(prefix), connections_(cluster::Protocol::kRedis, {}, kCacheTimeout) {
  for (const LocalCluster::Proxy& proxy : local_cluster.proxies()) {
    proxies_.push_back({"127.0.0.1", proxy.cache, ""});
  }
  add_row();
  threads_.emplace_back([this] { run_writer(); });
  for (size_t number = 0; number < kCacheReaders; ++number) {
    threads_.emplace_back([this, number] { run_reader(number); });
  }
}

CacheAside::~CacheAside() {
  stops_ = true;
  for (std::thread& thread : threads_) thread.join();
}

void CacheAside::run_reader(size_t number) {
  block_signals();
  base::Random random(number);
  base::Instant due = common::monotonic_now();
  wait_for_turn(due, kReadInterval * number / kCacheReaders);
  for (size_t turn = number; !stops_; ++turn) {
    read(turn, std::chrono::milliseconds(random.between(kShortestQueryMs, kLongestQueryMs)));
    wait_for_turn(due, kReadInterval);
  }
}

void CacheAside::read(size_t turn, base::Duration query_time) {
  const std::shared_ptr<Row> row = hot_row();
  const uint64_t acknowledged = row->acknowledged;
  const wire::RespTree reply = ask(turn, {"GET", row->key});
  const bool is_miss = reply.kind == wire::RespTree::Kind::kNil;
  count(&CacheCounts::reads);
  if (reply.is_text()) {
    if (base::parse_integer<uint64_t>(reply.text).value_or(0) < acknowledged)
      count(&CacheCounts::stale_reads);
    return;
  }
  count(&CacheCounts::queries);
  const std::string value = std::to_string(row->version);
  std::this_thread::sleep_for(query_time);
  // A GET that has failed is no miss, and so it has no lease.
  if (is_miss) ask(turn + 1, {"SET", row->key, value, "EX", "10"});
}

void CacheAside::run_writer() {
  block_signals();
  std::shared_ptr<Row> row = hot_row();
  base::Instant due = common::monotonic_now();
  for (size_t turn = 1; !stops_; ++turn) {
    write(*row, turn);
    std::this_thread::sleep_for(kTimeInPair);
    write(*row, turn + 1);
    connections_.reconnect();
    wait_for_turn(due, kPairInterval);
    if (turn % kPairsPerRow == 0) row = add_row();
  }
}

void CacheAside::write(Row& row, size_t turn) {
  const uint64_t version = ++row.version;
  while (ask(turn++, {"DEL", row.key}).is_error()) {
    if (stops_) return;
    std::this_thread::sleep_for(kDeleteRetryInterval);
  }
  row.acknowledged = version;
}

wire::RespTree CacheAside::ask(size_t turn, std::initializer_list<std::string_view> command) {
  for (const config::Address& proxy : connections_.by_health(proxies_, turn)) {
    auto replies = connections_.ask(proxy, {wire::encode_command(command)});
    if (!replies.ok()) continue;  // nothing was sent
    if (!replies.value().problem.empty() || wire::is_error(replies.value().all[0])) break;
    return wire::tree_of(replies.value().all[0]);
  }
  count(&CacheCounts::errors);
  return {.kind = wire::RespTree::Kind::kError};
}

std::shared_ptr<CacheAside::Row> CacheAside::add_row() {
  auto row = std::make_shared<Row>();
  // The time makes the key differ from those of an earlier load.
  row->key = fmt::format("{}{}", prefix_, common::monotonic_now().time_since_epoch().count());
  const std::lock_guard lock(mutex_);
  hot_row_ = row;
  return row;
}

std::shared_ptr<CacheAside::Row> CacheAside::hot_row() const {
  const std::lock_guard lock(mutex_);
  return hot_row_;
}

void CacheAside::count(uint64_t CacheCounts::* counter) {
  const std::lock_guard lock(mutex_);
  ++(counts_.*counter);
}

CacheCounts CacheAside::counts() const {
  const std::lock_guard lock(mutex_);
  return counts_;
}

}  // namespace quorate::cli::playground
