#include "proxy/control/inspection/io/first_start.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <thread>
#include <utility>
#include <vector>

#include "backends/memcached/own_requests.h"
#include "backends/redis/info.h"
#include "backends/redis/shard_poll.h"
#include "backends/wire/resp_write.h"
#include "proxy/client/blocking_client.h"
#include "proxy/client/keys/listing.h"
#include "proxy/control/inspection/server_facts.h"

namespace quorate::control {

namespace {

constexpr size_t kSampledKeys = 1000;
constexpr size_t kSampledKeysOfOtherDatabase = 100;
constexpr uint32_t kMaxSampledDatabases = 16;
constexpr size_t kMaxSamplePages = 20;
constexpr size_t kMaxSampledPools = 16;  // at a time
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

void sample_redis(KeySample& sample) {
  auto server = client::log_in(sample.server, config::Protocol::kRedis, kSampleReplyTimeout);
  const std::string refusal = server.ok() ? "" : server.cause()->text;
  sample.refuses_login =
      refusal.starts_with("NOAUTH") || refusal.find("password") != std::string::npos;
  const wire::RespTree reply = server.ask({"INFO"});
  const redis::Info info(reply.text);
  const ServerFacts facts = facts_in(info);
  sample.is_silent = !server.ok() || facts.is_loading || reply.text.starts_with("BUSY");
  if (reply.is_bulk && facts.keys == 0) {
    sample.is_empty = !facts.is_loading;
    return;
  }
  sample.is_replica = facts.is_replica;
  client::name_as_inspector(server);
  std::string request;
  redis::ask_for_mark(request);
  sample.has_mark = redis::mark_in(server.exchange(request)).has_value();
  if (!select_database(server, sample.server.database())) return;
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
std::vector<KeySample> sample_node(const std::vector<KeySample>& servers,
                                   config::Protocol protocol) {
  std::vector<KeySample> samples;
  for (KeySample sample : servers) {
    protocol == config::Protocol::kRedis ? sample_redis(sample) : sample_memcached(sample);
    const auto has_keys = [](const KeySample& one) { return one.keys_of_own_database != 0; };
    const auto first = std::ranges::find_if(samples, has_keys);
    if (first != samples.end() && has_keys(sample) && !sample.is_replica) {
      compare_with_first(sample, first->server);
    }
    samples.push_back(std::move(sample));
  }
  return samples;
}

/// The samples of one pool. Each node has a thread, which owns all that it uses.
class PoolSampling {
 public:
  PoolSampling(const config::PoolSettings& pool, const std::vector<KeySample>& servers)
      : pool_(pool) {
    for (const KeySample& one : servers) unchecked_.insert(one.server.name);
    std::map<std::string, std::vector<KeySample>> nodes;
    for (const KeySample& one : servers) nodes[one.server.shard_name()].push_back(one);
    for (auto& entry : nodes) {
      std::packaged_task<std::vector<KeySample>()> task(
          [node = std::move(entry.second), protocol = pool.protocol] {
            return sample_node(node, protocol);
          });
      results_.push_back(task.get_future());
      threads_.emplace_back(std::move(task));
    }
  }

  const config::PoolSettings& pool() const { return pool_; }
  /// Returns the backends that collect() has not heard.
  const std::set<std::string>& unchecked() const { return unchecked_; }

  /// Leaves a thread behind if DNS or a slow server blocks it. Must be called once.
  std::vector<KeySample> collect(std::chrono::steady_clock::time_point deadline) {
    std::vector<KeySample> samples;
    for (size_t i = 0; i < threads_.size(); ++i) {
      if (results_[i].wait_until(deadline) != std::future_status::ready) {
        threads_[i].detach();
        continue;
      }
      threads_[i].join();
      for (KeySample& one : results_[i].get()) {
        if (!one.is_silent) unchecked_.erase(one.server.name);
        samples.push_back(std::move(one));
      }
    }
    return samples;
  }

 private:
  const config::PoolSettings& pool_;
  std::set<std::string> unchecked_;
  std::vector<std::future<std::vector<KeySample>>> results_;
  std::vector<std::thread> threads_;
};

}  // namespace

std::map<std::string, FirstStartVerdict> check_first_starts(const config::Settings& settings,
                                                            const std::set<std::string>& started,
                                                            bool may_have_served) {
  std::map<std::string, FirstStartVerdict> verdicts;
  // An observer creates no pool.
  if (settings.cluster.role == config::MemberRole::kObserver) return verdicts;
  const auto deadline = std::chrono::steady_clock::now() + kSampleTimeout;
  std::vector<PoolSampling> running;
  const auto judge_running = [&] {
    for (PoolSampling& one : running) {
      const std::vector<KeySample> samples = one.collect(deadline);
      FirstStartVerdict verdict;
      if (!samples.empty()) verdict = judge_first_start(one.pool(), may_have_served, samples);
      verdict.unchecked = one.unchecked();
      if (!verdict.text.empty() || !verdict.unchecked.empty())
        verdicts[one.pool().name] = std::move(verdict);
    }
    running.clear();
  };
  for (const config::PoolSettings& pool : settings.pools) {
    if (started.contains(pool.name)) continue;
    const std::vector<KeySample> servers = servers_to_sample(settings, pool);
    if (std::chrono::steady_clock::now() >= deadline) {
      for (const KeySample& one : servers) verdicts[pool.name].unchecked.insert(one.server.name);
      continue;
    }
    running.emplace_back(pool, servers);
    if (running.size() == kMaxSampledPools) judge_running();
  }
  judge_running();
  return verdicts;
}

std::optional<FirstStartVerdict> check_late(const config::PoolSettings& pool,
                                            const KeySample& server) {
  PoolSampling sampling(pool, {server});
  std::vector<KeySample> samples =
      sampling.collect(std::chrono::steady_clock::now() + kSampleTimeout);
  if (!sampling.unchecked().empty()) return std::nullopt;
  samples.front().has_mark = false;  // this cluster may have written it by now
  return judge_first_start(pool, /*may_have_served=*/true, samples);
}

}  // namespace quorate::control
