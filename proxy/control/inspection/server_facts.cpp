#include "proxy/control/inspection/server_facts.h"

#include "backends/redis/pipeline.h"
#include "consensus/base/error.h"
#include "consensus/base/text.h"
#include "proxy/config/settings.h"

namespace quorate::control {

namespace {

std::string reported_address(std::string_view host, std::string_view port) {
  return config::Address{redis::sanitized(host), base::parse_integer<uint16_t>(port).value_or(0)}
      .text();
}

}  // namespace

ServerFacts facts_in(const redis::Info& info) {
  ServerFacts server;
  const std::string_view valkey = info["valkey_version"];
  server.version = valkey.empty() ? info["redis_version"] : valkey;
  server.run_id = info["run_id"];
  server.keys = info.keys();
  server.is_loading = info["loading"] == "1";
  server.is_replica = info["role"] == "slave";
  if (server.is_replica) server.source = reported_address(info["master_host"], info["master_port"]);
  server.replid = info["master_replid"];
  server.lacks_replicas = info["min_slaves_good_slaves"] == "0";
  server.tcp_port = static_cast<uint16_t>(info.number("tcp_port"));
  server.evicts = info["maxmemory_policy"].starts_with("allkeys") && info.number("maxmemory") != 0;
  if (info["cluster_enabled"] == "1") server.kind = ServerKind::kClusterNode;
  if (!info["sentinel_masters"].empty()) server.kind = ServerKind::kSentinel;
  for (const auto& [name, value] : info.fields()) {
    const auto field = [text = value](const char* key) { return redis::info_attribute(text, key); };
    if (name.starts_with("slave") && !field("ip").empty()) {
      server.replicas.push_back(reported_address(field("ip"), field("port")));
    } else if (name.starts_with("master") && !field("address").empty()) {
      const std::string_view address = field("address");
      const size_t colon = address.rfind(':');
      server.monitored.push_back(
          {redis::sanitized(field("name")),
           reported_address(address.substr(0, colon), address.substr(colon + 1)),
           redis::info_number(field("sentinels"))});
    }
  }
  return server;
}

std::optional<std::string> refusal_for(const ServerFacts& server, RedisRole needed) {
  const bool is_sentinel = server.kind == ServerKind::kSentinel;
  if (is_sentinel != (needed == RedisRole::kSentinel)) {
    return is_sentinel ? "is a sentinel: the pool needs discovery = \"sentinel\""
                       : "is not a sentinel";
  }
  const bool is_node = server.kind == ServerKind::kClusterNode;
  if (is_node != (needed == RedisRole::kClusterNode)) {
    return is_node ? "runs in cluster mode: the pool needs discovery = \"cluster\""
                   : "does not run in cluster mode";
  }
  if (needed != RedisRole::kPrimary) return std::nullopt;
  if (server.is_replica) return "is a replica of " + server.source + ": writes are refused";
  if (server.lacks_replicas) return base::text_of(base::ErrorKind::kNeedsReplicas);
  return std::nullopt;
}

}  // namespace quorate::control
