#include "proxy/control/inspection/io/search_marks.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <utility>

#include "backends/memcached/own_requests.h"
#include "backends/redis/shard_poll.h"
#include "proxy/common/clock.h"
#include "proxy/config/dns_names.h"

namespace quorate::control {

std::optional<cluster::DataMark> read_mark(client::BlockingClient& server,
                                           config::Protocol protocol) {
  if (protocol == config::Protocol::kRedis) {
    std::string question;
    redis::ask_for_mark(question);
    const std::string reply = server.exchange(question);
    if (!wire::is_bulk(reply)) return std::nullopt;
    return redis::mark_in(reply).value_or(cluster::DataMark());
  }
  const std::string reply = server.exchange("get " + std::string(memcached::kOriginMark) + "\r\n");
  if (!reply.ends_with("END\r\n")) return std::nullopt;
  return cluster::parse_mark(memcached::value_in(reply).value_or("")).value_or(cluster::DataMark());
}

namespace {

member::MarkSearch search_one(const config::PoolSettings& pool,
                              const config::BackendSettings& backend) {
  auto server = client::log_in(
      backend, pool.protocol,
      std::min<base::Duration>(pool.limits.connect_timeout, std::chrono::seconds(1)));
  if (const auto mark = read_mark(server, pool.protocol)) {
    if (!mark->origin) return {};
    return {backend.address.text() + " has the data of " + to_string(mark->origin, {})};
  }
  if (pool.protocol != config::Protocol::kRedis) return {.is_complete = false};
  const wire::RespTree reply = server.ask({"PING"});
  // -MASTERDOWN is not waited for, because it may last.
  return {.is_complete = false, .is_early = reply.is_error("LOADING") || reply.is_error("BUSY")};
}

}  // namespace

member::MarkSearch search_marks(const std::vector<config::PoolSettings>& pools) {
  constexpr size_t kAtOnce = 16;
  std::vector<std::pair<const config::PoolSettings*, const config::BackendSettings*>> servers;
  for (const config::PoolSettings& pool : pools) {
    // No other pool looks at marks later, and so none could adopt their data.
    const bool has_marks = pool.protocol == config::Protocol::kRedis || pool.has_shards();
    if (!has_marks || pool.discovery != config::Discovery::kNone) continue;
    for (const config::BackendSettings& backend : pool.backends) {
      if (!config::is_expanded(pool, backend)) servers.emplace_back(&pool, &backend);
    }
  }
  const base::Instant deadline = common::monotonic_now() + std::chrono::seconds(2);
  member::MarkSearch search;
  // Each round asks servers from all over the file, so a zone that is lost does not use up the
  // time.
  const size_t rounds = (servers.size() + kAtOnce - 1) / kAtOnce;
  for (size_t round = 0; round < rounds; ++round) {
    if (common::monotonic_now() > deadline)
      return {.is_complete = false, .is_early = search.is_early};
    std::vector<std::future<member::MarkSearch>> answers;
    for (size_t i = round; i < servers.size(); i += rounds) {
      answers.push_back(std::async(
          std::launch::async, [one = servers[i]] { return search_one(*one.first, *one.second); }));
    }
    for (std::future<member::MarkSearch>& answer : answers) {
      member::MarkSearch one = answer.get();
      if (!one.found.empty()) return one;
      search.is_complete = search.is_complete && one.is_complete;
      search.is_early = search.is_early || one.is_early;
    }
  }
  return search;
}

}  // namespace quorate::control
