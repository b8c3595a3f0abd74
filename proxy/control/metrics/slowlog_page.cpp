#include "proxy/control/metrics/slowlog_page.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "consensus/base/format.h"
#include "consensus/base/text.h"
#include "proxy/admin/traffic_replies.h"
#include "proxy/common/json_fields.h"

namespace quorate::control {

namespace {

struct SlowlogReply {
  struct Pool {
    std::string name;
    int64_t slower_than_us;
    uint64_t max_len;
    uint64_t len;

    JSON_FIELDS(name, slower_than_us, max_len, len)
  };
  struct Entry {
    uint64_t id;
    std::string pool;
    int64_t time_ms;
    std::string command;
    int64_t duration_us;
    int64_t queue_us;
    int64_t server_us;
    int64_t replica_ack_us;
    std::optional<std::string> backend{};
    std::optional<std::string> error{};
    std::optional<std::string> key{};
    std::optional<admin::ClientReply> client{};

    JSON_FIELDS(id, pool, time_ms, command, duration_us, queue_us, server_us, replica_ack_us,
                backend, error, only_if(client, key), omit_empty(client))
  };

  std::string proxy;
  bool keys_shown;
  std::vector<Pool> pools{};
  std::vector<Entry> entries{};

  JSON_FIELDS(proxy, keys_shown, pools, entries)
};

SlowlogReply::Entry slowlog_entry(const relay::SlowCommand& entry, const std::string& pool,
                                  bool with_client_data) {
  constexpr std::chrono::microseconds kUnit(1);
  const auto shown = [](std::string_view bytes) { return base::printable(bytes, bytes.size()); };
  std::string name;
  for (const std::string& word : entry.text.name) name.append(name.empty() ? "" : "|").append(word);
  SlowlogReply::Entry reply{.id = entry.id,
                            .pool = pool,
                            .time_ms = entry.time / std::chrono::milliseconds(1),
                            .command = shown(base::lower(name)),
                            .duration_us = entry.duration() / kUnit,
                            .queue_us = entry.queue / kUnit,
                            .server_us = entry.server / kUnit,
                            .replica_ack_us = entry.replica_ack / kUnit};
  if (!entry.backend.empty()) reply.backend = entry.backend;
  if (entry.failure) reply.error = link::kFailureNames[static_cast<size_t>(*entry.failure)];
  if (!with_client_data) return reply;
  if (entry.text.key) reply.key = shown(*entry.text.key);
  reply.client = {.address = entry.client_address, .name = entry.client_name, .user = entry.user};
  return reply;
}

}  // namespace

std::string slowlog_json(const relay::ServingPlan& plan, const relay::ProcessFacts& facts,
                         std::string_view pool_name, size_t count, bool with_client_data) {
  SlowlogReply reply{.proxy = facts.group.load()->member, .keys_shown = with_client_data};
  std::vector<std::pair<std::shared_ptr<const relay::SlowCommand>, const relay::PoolPlan*>> newest;
  for (const auto& pool : plan.pools) {
    if (pool == nullptr || (!pool_name.empty() && pool->name != pool_name)) continue;
    const relay::SlowLog::Settings settings = facts.slow_log.settings(pool->id);
    reply.pools.push_back({.name = pool->name,
                           .slower_than_us = settings.threshold / std::chrono::microseconds(1),
                           .max_len = settings.max_length,
                           .len = facts.slow_log.length(pool->id)});
    for (auto& entry : facts.slow_log.latest(pool->id, count))
      newest.emplace_back(std::move(entry), pool.get());
  }
  std::ranges::stable_sort(newest, std::greater(), [](const auto& one) { return one.first->time; });
  newest.resize(std::min(newest.size(), count));
  for (const auto& [entry, pool] : newest)
    reply.entries.push_back(slowlog_entry(*entry, pool->name, with_client_data));
  return common::write_json(reply) + "\n";
}

}  // namespace quorate::control
