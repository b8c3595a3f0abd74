#include "proxy/process/shard_pages.h"

#include <chrono>

#include <nlohmann/json.hpp>

#include "proxy/control/shard_name.h"
#include "proxy/control/shard_report.h"

namespace quorate::process {

namespace {

using Json = nlohmann::ordered_json;

void add_lag(const ShardPages& pages, const cluster::Shard& shard, cluster::BackendSerial backend,
             Json& json) {
  const auto lag = pages.progress.lag_of(shard, backend);
  if (!lag) return;
  json["lag_bytes"] = lag->bytes;
  json["lag_ms"] = std::chrono::round<std::chrono::milliseconds>(lag->time).count();
}

Json shard_json(const ShardPages& pages, const cluster::Pool& pool, const cluster::Shard& shard) {
  const auto address_of = [&](cluster::BackendSerial serial) {
    return pages.map.backends.at(serial).rules.address;
  };
  const uint32_t copies = control::copies_of(pages.map, pages.failing, shard);
  Json json = {{"name", control::shown_shard_name(shard.name)},
               {"view", shard.view},
               {"primary", address_of(shard.primary.backend)},
               {"followers", Json::array()},
               {"copies", copies},
               {"only_one_copy", control::has_only_one_copy(pool, copies)}};
  for (const cluster::Follower& follower : shard.followers) {
    Json one = {{"address", address_of(follower.server.backend)},
                {"stage", to_string(follower.stage)}};
    add_lag(pages, shard, follower.server.backend, one);
    json["followers"].push_back(std::move(one));
  }
  if (shard.is_fencing && has_followers(pool.rules.consistency)) json["fencing"] = true;
  for (const cluster::Enlisted& one : shard.enlisted) {
    if (one.fence != 0 && !one.removed_shard.empty()) json["removed_unfenced"] = one.address;
  }
  if (shard.heir != cluster::BackendSerial{}) json["heir"] = address_of(shard.heir);
  return json;
}

const char* loss_stage_word(cluster::LossStage stage) {
  switch (stage) {
    case cluster::LossStage::kNew: return "new";
    case cluster::LossStage::kUnread: return "unread";
    case cluster::LossStage::kEstimated: return "estimated";
    case cluster::LossStage::kCounted: return "counted";
    case cluster::LossStage::kHarmless: return "harmless";
  }
  return "?";
}

Json failover_json(const cluster::Pool& pool, const cluster::Loss& loss) {
  const cluster::LossFindings& found = loss.findings;
  Json json = {{"number", loss.number},
               {"time", found.unix_seconds != 0 ? Json(found.unix_seconds) : Json()},
               {"shard", control::shown_shard_name(loss.shard)},
               {"cause", control::cause_text(loss.cause)},
               {"from", loss.former_address},
               {"to", loss.successor_address},
               {"stage", loss_stage_word(found.stage)},
               {"lost", control::loss_text(pool, loss)}};
  if (found.has_size) {
    json["writes"] = found.writes;
    json["bytes"] = found.bytes;
  }
  if (found.keys != 0) json["keys"] = found.keys;
  if (!found.file.empty()) {
    json["member"] = found.member;
    json["file"] = std::string(control::kLostFolder) + "/" + found.file;
  }
  return json;
}

}  // namespace

void ShardPages::describe(const cluster::Pool& pool, Json& json) const {
  if (pool.shards.empty()) return;
  for (const cluster::Shard& shard : pool.shards) {
    json["shards"].push_back(shard_json(*this, pool, shard));
  }
  Json newest = Json::array();
  for (const cluster::Loss& loss : pool.losses.records) newest.push_back(failover_json(pool, loss));
  json["failovers"] = {{"count", pool.losses.count},
                       {"counted_writes", pool.losses.counted_writes},
                       {"estimated_writes", pool.losses.estimated_writes},
                       {"newest", std::move(newest)}};
  json["warnings"] = control::shard_warnings(map, failing, pool, unix_seconds);
}

void ShardPages::describe(const cluster::Backend& backend, Json& json) const {
  const cluster::Shard* shard = shard_of(map, backend);
  if (shard == nullptr) return;
  json["shard"] = control::shown_shard_name(shard->name);
  json["role"] = control::role_in(*shard, backend.serial);
  add_lag(*this, *shard, backend.serial, json);
  const cluster::Obstacle& obstacle = backend.obstacle;
  if (!obstacle.text.empty()) json["objection"] = control::obstacle_text(obstacle, unix_seconds);
  if (!obstacle.warning.empty()) json["warning"] = obstacle.warning;
  if (obstacle.failed_joins != 0) json["failed_joins"] = obstacle.failed_joins;
  if (obstacle.next_attempt > unix_seconds) {
    json["next_attempt_seconds"] = obstacle.next_attempt - unix_seconds;
  }
}

}  // namespace quorate::process
