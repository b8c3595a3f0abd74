#include "proxy/control/inspection/io/first_start.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <deque>
#include <functional>
#include <future>
#include <memory>
#include <thread>
#include <utility>
#include <vector>

#include "backends/memcached/own_requests.h"
#include "backends/redis/info.h"
#include "backends/redis/shard_poll.h"
#include "backends/wire/resp_write.h"
#include "proxy/client/blocking_client.h"
#include "proxy/client/keys/listing.h"
#include "proxy/control/inspection/io/inspect_backend.h"
#include "proxy/control/inspection/server_facts.h"

namespace quorate::control {

namespace {

constexpr size_t kSampledKeys = 1000;
constexpr size_t kSampledKeysOfOtherDatabase = 100;
constexpr uint32_t kMaxSampledDatabases = 16;
constexpr size_t kMaxSamplePages = 20;
constexpr size_t kMaxSampledPools = 16;  // at a time
constexpr size_t kMaxThreadsOfPool = 16;
constexpr std::chrono::seconds kSampleReplyTimeout{1};
constexpr std::chrono::seconds kSampleTimeout{2};

bool select_database(client::BlockingClient& connection, uint32_t database) {
  return database == 0 || connection.ask({"SELECT", std::to_string(database)}).is_ok();
}

/// Returns true while the sample has fewer than `limit` keys.
bool add_to_sample(KeySample& sample, std::string key, size_t limit) {
  if (!key.starts_with(cluster::kReservedKeyPrefix) && sample.keys.size() < limit)
    sample.keys.push_back(std::move(key));
  return sample.keys.size() < limit;
}

/// Adds at most `count` keys of the connection's database.
void sample_database(client::BlockingClient& server, KeySample& sample, size_t count) {
  const size_t limit = sample.keys.size() + count;
  std::string cursor = "0";
  for (size_t i = 0; i < kMaxSamplePages && sample.keys.size() < limit; ++i) {
    keys::ask_for_page(server, cursor);
    const auto page = keys::receive_page(server, cursor);
    if (!page) return;
    for (const std::string& key : page.value()) add_to_sample(sample, key, limit);
    if (cursor == "0") return;
  }
}

void sample_redis(KeySample& sample, bool is_in_shard) {
  auto server = client::log_in(sample.server, config::Protocol::kRedis, kSampleReplyTimeout);
  const std::string refusal = server.ok() ? "" : server.cause()->text;
  sample.refuses_login = refusal.starts_with("NOAUTH") || refusal.contains("password");
  const wire::RespTree reply = server.ask({"INFO"});
  const redis::Info info(reply.text);
  const ServerFacts facts = facts_in(info);
  sample.is_silent = !server.ok() || facts.is_loading || reply.text.starts_with("BUSY");
  if (is_in_shard) {
    const auto count = server.ask({"PUBSUB", "NUMSUB", "__sentinel__:hello"}).elements;
    sample.has_sentinel = !count.empty() && count.back().integer != 0;
  }
  if (reply.is_bulk && facts.keys == 0) {
    sample.is_empty = !facts.is_loading;
    return;
  }
  sample.is_replica = facts.is_replica;
  client::name_as_inspector(server);
  std::string request;
  redis::ask_for_mark(request);
  sample.has_mark = redis::mark_in(server.exchange(request)).has_value();
  if (sample.is_only_for_roles || !select_database(server, sample.server.database())) return;
  sample_database(server, sample, kSampledKeys);
  sample.keys_of_own_database = sample.keys.size();
  if (!server.ok() && sample.keys.empty()) sample.is_silent = true;
  if (sample.server.db) return;  // clients cannot select another database then
  for (const auto& [database, size] : info.databases()) {
    if (database != 0 && database < kMaxSampledDatabases &&
        !sample.foreign_databases.contains(database) && select_database(server, database)) {
      sample_database(server, sample, kSampledKeysOfOtherDatabase);
    }
  }
}

void sample_memcached(KeySample& sample) {
  auto server = client::log_in(sample.server, config::Protocol::kMemcached, kSampleReplyTimeout);
  std::string request;
  memcached::append_get(request, memcached::CommandSet::kText, memcached::kOriginMark);
  server.send(request);
  const std::string reply = server.receive();
  sample.is_silent = !server.ok();
  sample.has_mark = reply.starts_with("VALUE ");
  if (reply != "END\r\n") return;
  const auto refusal = keys::dump_keys(
      server,
      [&sample](std::string key) { return add_to_sample(sample, std::move(key), kSampledKeys); },
      /*may_miss_keys=*/true);
  sample.is_empty = !refusal && sample.keys.empty();
}

/// Fills `only_here`. The primary answers first, so a key that has expired meanwhile does not
/// count.
void compare_with_first(KeySample& sample, const config::BackendSettings& first) {
  constexpr size_t kComparedKeysOfShard = 100;
  sample.keys_of_own_database = std::min(sample.keys_of_own_database, kComparedKeysOfShard);
  sample.keys.resize(sample.keys_of_own_database);
  auto primary = client::log_in(first, config::Protocol::kRedis, kSampleReplyTimeout);
  auto own = client::log_in(sample.server, config::Protocol::kRedis, kSampleReplyTimeout);
  if (!select_database(primary, first.database()) ||
      !select_database(own, sample.server.database()))
    return;
  std::string request;
  for (const std::string& key : sample.keys) request += wire::encode_command({"EXISTS", key});
  primary.send(request);
  for (const std::string& key : sample.keys) {
    if (primary.receive_tree().text == "0") sample.only_here.insert(key);
  }
  own.send(request);
  for (const std::string& key : sample.keys) {
    if (own.receive_tree().integer != 1) sample.only_here.erase(key);
  }
}

/// Samples the servers of one node of the ring.
std::vector<KeySample> sample_node(const config::PoolSettings& pool,
                                   const std::vector<KeySample>& servers) {
  std::vector<KeySample> samples;
  for (KeySample sample : servers) {
    pool.protocol == config::Protocol::kRedis ? sample_redis(sample, pool.has_shards())
                                              : sample_memcached(sample);
    const auto has_keys = [](const KeySample& one) { return one.keys_of_own_database != 0; };
    const auto first = std::ranges::find_if(samples, has_keys);
    if (first != samples.end() && has_keys(sample) && !sample.is_replica) {
      compare_with_first(sample, first->server);
    }
    samples.push_back(std::move(sample));
  }
  return samples;
}

/// Works like sample_node(), but only for judge_db_zero().
std::vector<KeySample> sample_databases(const config::PoolSettings& pool,
                                        const std::vector<KeySample>& servers) {
  std::vector<KeySample> samples = servers;
  for (KeySample& sample : samples) {
    if (pool.discovery == config::Discovery::kSentinel) {
      const auto found =
          discovered_backends(pool, inspect_seed(pool, sample.server.address).servers);
      if (found.empty()) continue;
      sample.server = found.front();
    }
    auto server = client::log_in(sample.server, config::Protocol::kRedis, kSampleReplyTimeout);
    const wire::RespTree reply = server.ask({"INFO", "all"});
    const redis::Info info(reply.text);
    sample.databases = info.databases();
    // A promoted replica still counts the SELECTs of its former primary's stream.
    sample.is_replica = facts_in(info).is_replica || info.number("second_repl_offset") != 0;
    sample.has_run_select = !info["cmdstat_select"].empty();
  }
  return samples;
}

using Sampler = decltype(&sample_node);

/// The samples of one pool. Each node has a task, which owns all that it uses.
class PoolSampling {
 public:
  PoolSampling(const config::PoolSettings& pool, const std::vector<KeySample>& servers,
               Sampler sampler)
      : pool_(pool) {
    const auto settings = std::make_shared<const config::PoolSettings>(pool);
    for (const KeySample& one : servers) unchecked_.insert(one.server.name);
    std::map<std::string, std::vector<KeySample>> nodes;
    for (const KeySample& one : servers) nodes[one.server.shard_name()].push_back(one);
    for (auto& entry : nodes) {
      const bool is_only_for_roles = entry.second.front().is_only_for_roles;
      Task task(
          [node = std::move(entry.second), settings, sampler] { return sampler(*settings, node); });
      results_.push_back(task.get_future());
      auto& tasks = queue_->tasks;
      tasks.insert(is_only_for_roles ? tasks.end() : tasks.begin(), std::move(task));
    }
    while (threads_.size() < std::min(nodes.size(), kMaxThreadsOfPool)) {
      threads_.emplace_back([queue = queue_] {
        for (size_t at = queue->next++; at < queue->tasks.size(); at = queue->next++)
          queue->tasks[at]();
      });
    }
  }

  const config::PoolSettings& pool() const { return pool_; }
  /// Returns the backends that collect() has not heard.
  const std::set<std::string>& unchecked() const { return unchecked_; }

  /// Leaves the threads behind if DNS or a slow server blocks one. Must be called once.
  std::vector<KeySample> collect(std::chrono::steady_clock::time_point deadline) {
    std::vector<KeySample> samples;
    bool is_late = false;
    for (auto& result : results_) {
      if (result.wait_until(deadline) != std::future_status::ready) {
        is_late = true;
        continue;
      }
      for (KeySample& one : result.get()) {
        if (!one.is_silent) unchecked_.erase(one.server.name);
        samples.push_back(std::move(one));
      }
    }
    queue_->next = queue_->tasks.size();
    for (std::thread& thread : threads_) is_late ? thread.detach() : thread.join();
    return samples;
  }

 private:
  using Task = std::packaged_task<std::vector<KeySample>()>;
  struct Queue {
    std::deque<Task> tasks;  ///< those that sample keys come first
    std::atomic<size_t> next = 0;
  };

  const config::PoolSettings& pool_;
  std::shared_ptr<Queue> queue_ = std::make_shared<Queue>();
  std::set<std::string> unchecked_;
  std::vector<std::future<std::vector<KeySample>>> results_;
  std::vector<std::thread> threads_;
};

/// Samples the `servers_of` each pool. `judge` gets the samples, and the backends that were silent.
void sample_pools(
    const config::Settings& settings, Sampler sampler,
    const std::function<std::vector<KeySample>(const config::PoolSettings&)>& servers_of,
    const std::function<void(const config::PoolSettings&, const std::vector<KeySample>&,
                             const std::set<std::string>&)>& judge) {
  const auto deadline = std::chrono::steady_clock::now() + kSampleTimeout;
  std::vector<PoolSampling> running;
  const auto judge_running = [&] {
    for (PoolSampling& one : running) {
      const std::vector<KeySample> samples = one.collect(deadline);
      judge(one.pool(), samples, one.unchecked());
    }
    running.clear();
  };
  for (const config::PoolSettings& pool : settings.pools) {
    const std::vector<KeySample> servers = servers_of(pool);
    if (servers.empty()) continue;
    if (std::chrono::steady_clock::now() >= deadline) {
      std::set<std::string> unchecked;
      for (const KeySample& one : servers) unchecked.insert(one.server.name);
      judge(pool, {}, unchecked);
      continue;
    }
    running.emplace_back(pool, servers, sampler);
    if (running.size() == kMaxSampledPools) judge_running();
  }
  judge_running();
}

}  // namespace

std::map<std::string, FirstStartVerdict> check_first_starts(const config::Settings& settings,
                                                            const std::set<std::string>& started,
                                                            bool may_have_served) {
  std::map<std::string, FirstStartVerdict> verdicts;
  // An observer creates no pool.
  if (settings.cluster.role == config::MemberRole::kObserver) return verdicts;
  sample_pools(
      settings, sample_node,
      [&](const config::PoolSettings& pool) {
        return started.contains(pool.name) ? std::vector<KeySample>()
                                           : servers_to_sample(settings, pool);
      },
      [&](const config::PoolSettings& pool, const auto& samples, const auto& unchecked) {
        FirstStartVerdict verdict;
        if (!samples.empty()) verdict = judge_first_start(pool, may_have_served, samples);
        verdict.unchecked = unchecked;
        if (!verdict.text.empty() || !unchecked.empty()) verdicts[pool.name] = std::move(verdict);
      });
  return verdicts;
}

std::map<std::string, DbZeroVerdict> check_db_zero(const config::Settings& settings) {
  std::map<std::string, DbZeroVerdict> verdicts;
  sample_pools(
      settings, sample_databases,
      [&](const config::PoolSettings& pool) { return servers_with_db_zero(settings, pool); },
      [&](const config::PoolSettings& pool, const auto& samples, const auto&) {
        if (auto verdict = judge_db_zero(samples)) verdicts[pool.name] = std::move(*verdict);
      });
  return verdicts;
}

std::optional<FirstStartVerdict> check_late(const config::PoolSettings& pool,
                                            const KeySample& server) {
  PoolSampling sampling(pool, {server}, sample_node);
  std::vector<KeySample> samples =
      sampling.collect(std::chrono::steady_clock::now() + kSampleTimeout);
  if (!sampling.unchecked().empty()) return std::nullopt;
  samples.front().has_mark = false;      // this cluster may have written it by now
  samples.front().has_sentinel = false;  // the shard reports that
  return judge_first_start(pool, /*may_have_served=*/true, samples);
}

}  // namespace quorate::control
