#include <algorithm>
#include <optional>
#include <string_view>

#include "backends/redis/requirements.h"
#include "backends/wire/hiredis_reader/hiredis_reader.h"
#include "consensus/base/error.h"
#include "proxy/client/blocking_client.h"
#include "proxy/control/inspection/io/inspect_backend.h"

namespace quorate::control {
namespace {

/// Returns the text of the reply. On an error, records the problem under `name`.
std::optional<std::string> ask_text(client::BlockingClient& server, const std::string& name,
                                    std::string_view command, Inspection& inspection) {
  server.send(command);
  const std::string bytes = server.receive(wire::hiredis_reply_size);
  const auto reply = wire::parse_with_hiredis(bytes);
  if (reply && reply->kind != wire::RespTree::Kind::kError) return std::string(reply->text);
  const std::string error(reply ? reply->text : "the reply is malformed");
  inspection.problem = name + ": " + (server.ok() ? error : server.problem());
  return std::nullopt;
}

// Returns the value of "name:value" in an INFO reply.
std::string field(std::string_view info, std::string_view name) {
  size_t at = 0;
  while (at < info.size()) {
    const size_t end = std::min(info.find("\r\n", at), info.size());
    const std::string_view line = info.substr(at, end - at);
    if (line.size() > name.size() && line.starts_with(name) && line[name.size()] == ':') {
      return std::string(line.substr(name.size() + 1));
    }
    at = end + 2;
  }
  return {};
}

/// Returns the text of INFO. The commands before it are sent singly, so a problem names its
/// command.
std::optional<std::string> log_in_and_ask_info(client::BlockingClient& server,
                                               const config::BackendSettings& backend,
                                               Inspection& inspection) {
  const auto passes = [&](const std::string& name, std::string_view command) {
    return ask_text(server, name, command, inspection).has_value();
  };
  const std::string login =
      client::login_request(config::Protocol::kRedis, backend.user, backend.password);
  const std::string select = client::redis_command({"SELECT", std::to_string(backend.db)});
  if (!backend.password.empty() && !passes("AUTH", login)) return std::nullopt;
  if (backend.db != 0 && !passes("SELECT", select)) return std::nullopt;
  if (!passes("PING", client::redis_command({"PING"}))) return std::nullopt;
  return ask_text(server, "INFO", client::redis_command({"INFO"}), inspection);
}

}  // namespace

Inspection inspect_redis(const config::BackendSettings& backend, RedisRole needed,
                         base::Duration timeout) {
  client::BlockingClient server(backend.address, config::Protocol::kRedis, timeout);
  if (!server.ok()) return {.problem = server.problem()};
  server.set_max_reply_bytes(limits::kMiB);
  Inspection inspection{.peer = server.peer()};
  const auto reply = log_in_and_ask_info(server, backend, inspection);
  if (!reply) return inspection;
  const std::string_view info = *reply;
  inspection.version = field(info, "valkey_version");
  if (inspection.version.empty()) inspection.version = field(info, "redis_version");
  inspection.run_id = field(info, "run_id");
  inspection.role = field(info, "role");
  inspection.eviction_policy = field(info, "maxmemory_policy");
  if (inspection.role == "slave" && needed == RedisRole::kPrimary) {
    inspection.problem = "is a replica of " + field(info, "master_host") + ":" +
                         field(info, "master_port") + ": writes are refused";
  }
  const bool is_node = field(info, "cluster_enabled") == "1";
  if (is_node != (needed == RedisRole::kClusterNode)) {
    inspection.problem = is_node ? "runs in cluster mode: the pool needs discovery = \"cluster\""
                                 : "does not run in cluster mode";
  }
  const bool is_sentinel = !field(info, "sentinel_masters").empty();
  if (is_sentinel) inspection.role = "sentinel";
  if (is_sentinel != (needed == RedisRole::kSentinel)) {
    inspection.problem = is_sentinel ? "is a sentinel: the pool needs discovery = \"sentinel\""
                                     : "is not a sentinel";
  }
  if (needed == RedisRole::kPrimary && inspection.ok() &&
      field(info, "min_slaves_good_slaves") == "0") {
    inspection.problem = base::text_of(base::ErrorKind::kNeedsReplicas);
  }
  return inspection;
}

}  // namespace quorate::control
