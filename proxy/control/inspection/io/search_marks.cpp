#include "proxy/control/inspection/io/search_marks.h"

#include <algorithm>
#include <chrono>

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
    server.send(question);
    const std::string reply = server.receive();
    if (!reply.starts_with('$')) return std::nullopt;
    return redis::mark_in(reply).value_or(cluster::DataMark());
  }
  server.send("get " + std::string(memcached::kOriginMark) + "\r\n");
  std::string reply = server.receive();
  for (int line = 0; line < 2 && reply.starts_with("VALUE"); ++line) reply += server.receive();
  if (!reply.ends_with("END\r\n")) return std::nullopt;
  return cluster::parse_mark(memcached::value_in(reply).value_or("")).value_or(cluster::DataMark());
}

member::MarkSearch search_marks(const std::vector<config::PoolSettings>& pools) {
  const base::Instant deadline = common::monotonic_now() + std::chrono::seconds(2);
  member::MarkSearch search;
  for (const config::PoolSettings& pool : pools) {
    // No other pool looks at marks later, and so none could adopt their data.
    const bool has_marks = pool.protocol == config::Protocol::kRedis || pool.has_shards();
    if (!has_marks || pool.discovery != config::Discovery::kNone) continue;
    for (const config::BackendSettings& backend : pool.backends) {
      if (config::is_expanded(pool, backend)) continue;
      if (common::monotonic_now() > deadline) return {.is_complete = false};
      client::BlockingClient server(
          backend.address, pool.protocol, {.user = backend.user, .password = backend.password},
          std::min<base::Duration>(pool.limits.connect_timeout, std::chrono::seconds(1)));
      const auto mark = read_mark(server, pool.protocol);
      if (!mark) {
        search.is_complete = false;
      } else if (mark->origin) {
        return {backend.address.text() + " has the data of " + to_string(mark->origin, {})};
      }
    }
  }
  return search;
}

}  // namespace quorate::control
