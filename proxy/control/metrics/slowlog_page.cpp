#include "proxy/control/metrics/slowlog_page.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <utility>
#include <vector>

#include <nlohmann/json.hpp>

#include "consensus/base/format.h"
#include "consensus/base/text.h"

namespace quorate::control {

namespace {

using SlowJson = nlohmann::ordered_json;

SlowJson slow_command_json(const relay::SlowCommand& entry, const std::string& pool,
                           bool with_client_data) {
  constexpr std::chrono::microseconds kUnit(1);
  const auto shown = [](std::string_view bytes) { return base::printable(bytes, bytes.size()); };
  std::string name;
  for (const std::string& word : entry.text.name) name.append(name.empty() ? "" : "|").append(word);
  SlowJson json = {{"id", entry.id},
                   {"pool", pool},
                   {"time_ms", entry.time / std::chrono::milliseconds(1)},
                   {"command", shown(base::lower(name))},
                   {"duration_us", entry.duration() / kUnit},
                   {"queue_us", entry.queue / kUnit},
                   {"server_us", entry.server / kUnit},
                   {"replica_ack_us", entry.replica_ack / kUnit},
                   {"backend", nullptr},
                   {"error", nullptr}};
  if (!entry.backend.empty()) json["backend"] = entry.backend;
  if (entry.failure) json["error"] = link::kFailureNames[static_cast<size_t>(*entry.failure)];
  if (!with_client_data) return json;
  json["key"] = entry.text.key ? SlowJson(shown(*entry.text.key)) : SlowJson();
  json["client"] = {
      {"address", entry.client_address}, {"name", entry.client_name}, {"user", entry.user}};
  return json;
}

}  // namespace

std::string slowlog_json(const relay::ServingPlan& plan, const relay::ProcessFacts& facts,
                         std::string_view pool_name, size_t count, bool with_client_data) {
  SlowJson json = {{"proxy", facts.group.load()->member},
                   {"keys_shown", with_client_data},
                   {"pools", SlowJson::array()},
                   {"entries", SlowJson::array()}};
  std::vector<std::pair<std::shared_ptr<const relay::SlowCommand>, const relay::PoolPlan*>> newest;
  for (const auto& pool : plan.pools) {
    if (pool == nullptr || (!pool_name.empty() && pool->name != pool_name)) continue;
    const relay::SlowLog::Settings settings = facts.slow_log.settings(pool->id);
    json["pools"].push_back({{"name", pool->name},
                             {"slower_than_us", settings.threshold / std::chrono::microseconds(1)},
                             {"max_len", settings.max_length},
                             {"len", facts.slow_log.length(pool->id)}});
    for (auto& entry : facts.slow_log.latest(pool->id, count))
      newest.emplace_back(std::move(entry), pool.get());
  }
  std::ranges::stable_sort(newest, std::greater(), [](const auto& one) { return one.first->time; });
  newest.resize(std::min(newest.size(), count));
  for (const auto& [entry, pool] : newest)
    json["entries"].push_back(slow_command_json(*entry, pool->name, with_client_data));
  return json.dump(-1, ' ', false, SlowJson::error_handler_t::replace) + "\n";
}

}  // namespace quorate::control
