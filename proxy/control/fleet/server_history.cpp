#include "proxy/control/fleet/server_history.h"

#include <algorithm>
#include <set>
#include <utility>

#include "backends/memcached/own_requests.h"
#include "backends/redis/info.h"
#include "backends/wire/resp_tree.h"
#include "consensus/base/format.h"
#include "proxy/control/metrics/metrics_page.h"

namespace quorate::control {

namespace {

constexpr uint64_t kServerHistoryMs = 600'000;
constexpr size_t kMaxServerPoints = 300;
constexpr size_t kMaxShownReplicas = 16;

struct ServerNumber {
  std::string_view name;
  std::string_view in_redis;
  std::string_view in_memcached;
};
constexpr ServerNumber kServerNumbers[] = {
    {"uptime_seconds", "uptime_in_seconds", "uptime"},
    {"memory_bytes", "used_memory", "bytes"},
    {"max_memory_bytes", "maxmemory", "limit_maxbytes"},
    {"evictions", "evicted_keys", "evictions"},
    {"hits", "keyspace_hits", "get_hits"},
    {"misses", "keyspace_misses", "get_misses"},
    {"connections", "connected_clients", "curr_connections"},
    {"max_connections", "maxclients", "max_connections"},
};

struct ServerMetric {
  std::string_view name;
  std::string_view number;  ///< in ServerInfo
  std::string_view help;
};
constexpr ServerMetric kServerMetrics[] = {
    {"quorate_server_memory_bytes", "memory_bytes", "Memory that the server uses."},
    {"quorate_server_max_memory_bytes", "max_memory_bytes", "The server's limit of memory, or 0."},
    {"quorate_server_keys", "keys", "Keys or items that the server has."},
    {"quorate_server_evictions_total", "evictions", "Keys that the server has evicted."},
    {"quorate_server_hits_total", "hits", "Reads that found their key."},
    {"quorate_server_misses_total", "misses", "Reads that did not find their key."},
};

std::string server_text(std::string_view bytes) {
  constexpr size_t kMaxBytes = 160;
  return base::printable(bytes.substr(0, bytes.find('\r')), kMaxBytes);
}

void read_replication(const redis::Info& fields, ServerInfo& info) {
  if (fields["role"] == "master") info.texts["role"] = "primary";
  if (fields["role"] == "slave") {
    info.texts["role"] = "replica";
    info.texts["primary"] =
        server_text(fields["master_host"]) + ":" + server_text(fields["master_port"]);
    info.texts["link"] = fields.number("master_sync_in_progress") != 0
                             ? "syncing"
                             : server_text(fields["master_link_status"]);
  }
  const uint64_t offset = fields.number("master_repl_offset");
  for (size_t i = 0; i < kMaxShownReplicas; ++i) {
    const std::string_view line = fields["slave" + std::to_string(i)];
    if (line.empty()) break;
    const auto part = [line](auto name) { return server_text(redis::info_attribute(line, name)); };
    info.replicas.push_back({part("ip") + ":" + part("port"), part("state"),
                             offset - std::min(offset, redis::info_number(part("offset")))});
  }
}

std::optional<uint64_t> server_number(const ServerInfo& info, std::string_view name) {
  const auto found = info.numbers.find(name);
  return found != info.numbers.end() ? std::optional(found->second) : std::nullopt;
}

template <class Point>
void keep_server_point(std::deque<Point>& points, const Point& point) {
  // The clock may have been set back.
  while (!points.empty() && points.back().time_ms >= point.time_ms) points.pop_back();
  points.push_back(point);
  while (points.size() > kMaxServerPoints ||
         point.time_ms - points.front().time_ms > kServerHistoryMs) {
    points.pop_front();
  }
}

}  // namespace

bool has_connection_limit_error(std::string_view text) {
  return text.contains("ERR max number of clients") ||
         text.contains("ERROR Too many open connections");
}

ServerReading read_redis_info(std::string_view reply) {
  if (!wire::is_bulk(reply)) return base::Failure{"INFO: " + server_text(reply)};
  const redis::Info fields(reply);
  ServerInfo info;
  for (const ServerNumber& one : kServerNumbers) {
    if (!fields[one.in_redis].empty()) info.numbers[one.name] = fields.number(one.in_redis);
  }
  if (fields.fields().contains("# Keyspace")) info.numbers["keys"] = fields.keys();
  if (const std::string_view policy = fields["maxmemory_policy"]; !policy.empty())
    info.texts["eviction_policy"] = server_text(policy);
  read_replication(fields, info);
  return info;
}

ServerReading read_memcached_stats(std::string_view reply) {
  ServerInfo info;
  for (const ServerNumber& one : kServerNumbers) {
    if (const auto value = memcached::stat_in(reply, one.in_memcached))
      info.numbers[one.name] = *value;
  }
  if (const auto keys = memcached::stat_in(reply, "curr_items")) info.numbers["keys"] = *keys;
  if (info.numbers.empty()) return base::Failure{"stats: " + server_text(reply)};
  return info;
}

void ServerHistory::add_reading(ServerReading reading, uint64_t now_ms) {
  InfoPoint point{.time_ms = now_ms};
  problem_ = reading ? "" : reading.error();
  if (reading) {
    const auto before = server_number(info_, "evictions");
    info_ = std::move(reading).value();
    const auto evictions = server_number(info_, "evictions");
    point.memory_bytes = server_number(info_, "memory_bytes");
    point.keys = server_number(info_, "keys");
    // A restart begins the count again.
    if (before && evictions && *evictions >= *before && now_ms > read_ms_) {
      point.eviction_rate = rounded_rate(1000 * static_cast<double>(*evictions - *before) /
                                         static_cast<double>(now_ms - read_ms_));
    }
    read_ms_ = now_ms;
  }
  keep_server_point(readings_, point);
}

void ServerHistory::add_traffic(const Stats& stats, size_t missing, uint64_t now_ms) {
  keep_server_point(traffic_, {now_ms, rounded_rate(stats.rate), rounded_rate(stats.error_rate),
                               stats.p99_us, missing});
}

ConnectionUse ServerHistory::connection_use() const {
  const bool is_full = has_connection_limit_error(problem_);
  // A full server with TLS gives no reason, so the last answer counts for a while.
  if (readings_.empty() || readings_.front().time_ms > read_ms_) return {.is_full = is_full};
  const auto role = info_.texts.find("role");
  return {.connections = server_number(info_, "connections").value_or(0),
          .max = server_number(info_, "max_connections").value_or(0),
          .is_replica = role != info_.texts.end() && role->second == "replica",
          .is_full = is_full};
}

std::optional<uint64_t> ServerHistory::number(std::string_view name) const {
  return problem_.empty() ? server_number(info_, name) : std::nullopt;
}

std::string render_server_metrics(const PolledServers& servers, bool is_compact) {
  MetricsPage page(is_compact);
  for (const ServerMetric& metric : kServerMetrics) {
    page.family(metric.name, metric.help);
    std::set<std::pair<std::string_view, std::string_view>> seen;  // backends may share a server
    for (const auto& [id, server] : servers) {
      const auto& [pool, address, history] = server;
      const auto value = history->number(metric.number);
      if (value && seen.emplace(pool, address).second)
        page.detail(fmt::format("{},backend=\"{}\"", pool_label(pool), escaped(address)), *value);
    }
  }
  return page.take();
}

struct ServerHistory::Reply {
  uint64_t now_ms;
  std::optional<uint64_t> read_ms;
  const std::string& problem;
  const ServerInfo& info;
  const std::deque<InfoPoint>& readings;
  const std::deque<TrafficPoint>& traffic;

  JSON_FIELDS(now_ms, read_ms, problem, info, readings, traffic)
};

std::string ServerHistory::json(uint64_t now_ms) const {
  const auto read_ms = read_ms_ != 0 ? std::optional(read_ms_) : std::nullopt;
  return common::write_json(Reply{now_ms, read_ms, problem_, info_, readings_, traffic_}) + "\n";
}

}  // namespace quorate::control
