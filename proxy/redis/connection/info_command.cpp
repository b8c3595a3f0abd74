#include "proxy/redis/connection/info_command.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <optional>
#include <span>

#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"
#include "proxy/redis/common/backend_queries.h"
#include "proxy/redis/common/hidden_keys.h"
#include "proxy/redis/connection/info_text.h"
#include "proxy/redis/connection/listed_proxies.h"
#include "proxy/relay/shared/reserved_keys.h"

namespace quorate::redis {

namespace {

/// The sections and lines of the reply when no backend answers.
constexpr std::string_view kOwnSections =
    "# Server\r\nredis_version:\r\nredis_mode:\r\nos:\r\narch_bits:64\r\nprocess_id:\r\n"
    "run_id:\r\nuptime_in_seconds:\r\nuptime_in_days:\r\nio_threads_active:\r\n"
    "# Clients\r\nconnected_clients:\r\nblocked_clients:\r\nmaxclients:\r\n"
    "# Memory\r\nused_memory:0\r\nused_memory_human:0B\r\nused_memory_rss:0\r\nmaxmemory:0\r\n"
    "maxmemory_policy:noeviction\r\n"
    "# Persistence\r\nloading:0\r\nasync_loading:0\r\n"
    "# Stats\r\ntotal_connections_received:\r\ntotal_commands_processed:\r\n"
    "total_net_input_bytes:\r\ntotal_net_output_bytes:\r\n"
    "# Replication\r\nrole:\r\nconnected_slaves:\r\n"
    "# Cluster\r\ncluster_enabled:\r\n";

/// Returns the text of a bulk or verbatim string, or nothing for another reply.
std::optional<std::string_view> bulk_text_of(std::string_view reply) {
  const size_t line_end = reply.find("\r\n");
  if (reply.empty() || (reply[0] != '$' && reply[0] != '=')) return std::nullopt;
  if (line_end == std::string_view::npos || reply.size() < line_end + 4) return std::nullopt;
  std::string_view text = reply.substr(line_end + 2, reply.size() - line_end - 4);
  if (reply[0] == '=' && text.size() >= 4) text.remove_prefix(4);
  return text;
}

/// Returns the line "keys=75,…" of a quorum pool with an estimate of the clients' keys. The
/// servers also count one meta key for each key, one fence each, and the metas of deleted keys. A
/// server that did not answer is assumed to have the average.
std::string keys_of_clients(std::string_view line, size_t answered, size_t servers,
                            size_t replicas) {
  constexpr std::string_view kKeys = "keys=";
  if (!line.starts_with(kKeys)) return std::string(line);
  const std::string_view digits = line.substr(kKeys.size(), line.find(',') - kKeys.size());
  const auto all = base::parse_integer<uint64_t>(digits).value_or(0);
  const uint64_t there = (all - std::min<uint64_t>(all, answered)) * servers / answered;
  const uint64_t keys = there / (2 * replicas);
  return std::string(kKeys) + std::to_string(keys) + ",expires=0,avg_ttl=0";
}

/// Returns what is left of the number behind `name` in the line, after `amount` is taken from it.
uint64_t lower_field(std::string& line, std::string_view name, uint64_t amount) {
  const size_t at = line.find(name);
  if (at == std::string::npos) return UINT64_MAX;
  const size_t begin = at + name.size();
  const size_t digits = std::min(line.find(',', begin), line.size()) - begin;
  const auto all = base::parse_integer<uint64_t>(line.substr(begin, digits)).value_or(0);
  const uint64_t left = all - std::min(all, amount);
  line.replace(begin, digits, std::to_string(left));
  return left;
}

/// Takes keys of the proxies out of a line such as "db0:keys=75,expires=3,…".
void hide_keys(InfoText& info, std::string_view database, uint64_t keys, uint64_t expiring) {
  std::string* line = info.find(database);
  if (line == nullptr) return;
  lower_field(*line, "expires=", expiring);
  if (lower_field(*line, "keys=", keys) == 0) info.remove(database);
}

/// A count of hidden keys walks each server's keys. Many clients send a plain INFO when they
/// connect, so only a client that names the section pays for the count.
bool names_keyspace(Arguments arguments) {
  return std::ranges::any_of(arguments,
                             [](std::string_view word) { return base::lower(word) == "keyspace"; });
}

/// The databases that no backend names belong to somebody else.
void remove_other_databases(const Core& relay, const PoolPlan& pool, InfoText& info) {
  std::map<std::string, std::string> own;
  for (const cluster::BackendId node : pool.nodes) {
    const std::string name = "db" + std::to_string(relay.backends.plan_of(node).database);
    if (const std::string* line = info.find(name)) own[name] = *line;
  }
  info.remove_numbered("db");
  for (const auto& [name, line] : own) info.put("Keyspace", name, line);
}

}  // namespace

DispatchResult InfoCommand::send(const Command& command) {
  Session& session = command.session;
  PoolRuntime& pool = relay_.pools[session.pool];
  links_.clear();
  for (const cluster::BackendId node : pool.plan->holders) {
    if (pool.plan->distrusts_backends()) break;
    link::Link* link = nullptr;
    const auto pick = relay_.links.pick(session, relay_.backends[node], Use::kShared, link);
    if (pick.result == Pick::kWait) return pick.wait;
    if (pick.result == Pick::kLink) links_.push_back(link);
  }
  if (links_.empty()) {
    text_.clear();
    append_info(session, {}, 0, text_);
    return replies_.send(session, text_);
  }
  const bool counts_hidden =
      subtracts_prefixes(relay_, *pool.plan) && names_keyspace(command.arguments);
  const auto fragments = static_cast<uint32_t>(links_.size() * (counts_hidden ? 2 : 1));
  Join& join = relay_.joins.open(session, JoinKind::kInfo, fragments, false);
  uint32_t fragment = 0;
  for (link::Link* link : links_) {
    relay_.requests.append(*link, command.raw);
    relay_.joins.forward_fragment(session, *link, join, fragment++, false);
    if (!counts_hidden) continue;
    relay_.requests.append(
        *link, script_to_hide_prefixes(relay_, relay_.backends.of(*link), command.spec.id));
    relay_.joins.forward_fragment(session, *link, join, fragment++, false);
  }
  return kDone;
}

void InfoCommand::render(const Session& session, const Join& join, std::string& out) {
  std::vector<std::string_view> texts;
  uint64_t hidden = 0;
  for (const relay::Fragment& fragment : join.memory.fragments) {
    if (fragment.end != relay::FragmentEnd::kAnswered) continue;
    if (const auto text = bulk_text_of(fragment.reply)) texts.push_back(*text);
    hidden += count_in_reply(fragment.reply);
  }
  append_info(session, texts, hidden, out);
}

void InfoCommand::append_info(const Session& session, const std::vector<std::string_view>& texts,
                              uint64_t hidden, std::string& out) {
  InfoText info = InfoText::parse(texts.empty() ? kOwnSections : texts.front());
  if (!texts.empty()) info.merge(std::span(texts).subspan(1));

  const relay::ProcessFacts& facts = relay_.facts;
  const PoolPlan& plan = *relay_.pools[session.pool].plan;
  const auto number = [&info](std::string_view name, uint64_t value) {
    info.set(name, std::to_string(value));
  };
  const auto uptime =
      std::chrono::duration_cast<std::chrono::seconds>(relay_.turn.wall_time() - facts.started)
          .count();
  const auto seconds = static_cast<uint64_t>(std::max<int64_t>(uptime, 0));
  if (texts.empty()) {
    const bool is_valkey = server_.release(session).is_valkey();
    info.set("redis_version", is_valkey ? kRedisVersionOfValkey : server_.version(session));
    const uint64_t bytes = facts.memory.resident.load(std::memory_order_relaxed);
    number("used_memory", bytes);
    number("used_memory_rss", bytes);
    info.set("used_memory_human", std::to_string(bytes >> 20) + "M");
  }
  if (hidden != 0) {
    // In a quorum pool each key has a meta key, which has no time to live.
    const uint16_t database = relay_.backends.plan_of(plan.nodes.front()).database;
    hide_keys(info, "db" + std::to_string(database), hidden * (plan.is_quorum() ? 2 : 1), hidden);
  }
  if (plan.replica_table != nullptr) {
    if (std::string* line = info.find("db0")) {
      *line =
          keys_of_clients(*line, texts.size(), plan.holders.size(), plan.replica_table->replicas());
    }
  }
  if (const size_t each = relay::count_single_keys(plan)) {
    const auto numbers =
        static_cast<size_t>(std::ranges::count(plan.shards, true, &relay::ShardPlan::has_sequence));
    hide_keys(info, "db0", each * texts.size() + std::min(numbers, texts.size()), 0);
  }
  if (relay_.pools.plan().names_databases(plan)) remove_other_databases(relay_, plan, info);
  info.put("Server", "quorate_version", facts.version);
  if (has_one_database(relay_, plan))
    info.put("Server", "quorate_database", std::to_string(plan.limits.database));
  for (const std::string_view name : {"redis_mode", "server_mode"}) {  // Valkey has the second name
    info.set(name, plan.emulates_cluster ? "cluster" : "standalone");
  }
  info.set("os", facts.os);
  number("process_id", static_cast<uint64_t>(facts.process_id));
  info.set("run_id", facts.run_id);
  number("uptime_in_seconds", seconds);
  number("uptime_in_days", seconds / 86400);
  number("io_threads_active", facts.workers > 1 ? 1 : 0);
  for (const std::string_view name : {"executable", "config_file", "process_supervised"}) {
    info.remove(name);
  }
  number("connected_clients", facts.pool_clients[session.pool].load(std::memory_order_relaxed));
  number("blocked_clients", facts.pool_blocked[session.pool].load(std::memory_order_relaxed));
  number("tracking_clients", facts.pool_tracking[session.pool].load(std::memory_order_relaxed));
  number("maxclients", plan.limits.max_clients);
  const auto since = [&number](std::string_view name, const std::atomic<uint64_t>& before,
                               const std::atomic<uint64_t>& value) {
    const uint64_t sum = value.load(std::memory_order_relaxed);
    number(name, sum - std::min(sum, before.load(std::memory_order_relaxed)));
  };
  since("total_connections_received", facts.before.connections_received,
        facts.connections_received);
  since("total_commands_processed", facts.before.commands_processed, facts.commands_processed);
  since("total_net_input_bytes", facts.before.bytes_in, facts.bytes_in);
  since("total_net_output_bytes", facts.before.bytes_out, facts.bytes_out);
  info.set("role", "master");
  info.set("connected_slaves", "0");
  info.remove_numbered("slave");
  if (const relay::ClusterNode* primary = emulated_primary(session, plan)) {
    info.set("role", "slave");
    info.put("Replication", "master_host", primary->host);
    info.put("Replication", "master_port", std::to_string(primary->port));
    info.put("Replication", "master_link_status", "up");
    info.put("Replication", "slave_read_only", "0");
  }
  info.set("cluster_enabled", plan.emulates_cluster ? "1" : "0");
  wire::append_verbatim(out, info.render(), is_resp3(session));
}

}  // namespace quorate::redis
