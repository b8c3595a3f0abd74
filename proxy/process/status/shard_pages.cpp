#include "proxy/process/status/shard_pages.h"

#include <chrono>

#include <nlohmann/json.hpp>

#include "consensus/cluster/shard_name.h"
#include "proxy/admin/replies.h"
#include "proxy/control/shards/shard_report.h"

namespace quorate::process {

namespace {

using Json = nlohmann::ordered_json;

uint64_t lag_ms_of(base::Duration time) {
  return static_cast<uint64_t>(std::chrono::round<std::chrono::milliseconds>(time).count());
}

admin::ShardReply shard_reply(const ShardPages& pages, const cluster::Pool& pool,
                              const cluster::Shard& shard) {
  const auto address_of = [&](cluster::BackendSerial serial) {
    return pages.map.backends.at(serial).spec.address;
  };
  const uint32_t copies = control::copies_of(pages.map, pages.failing, shard);
  admin::ShardReply reply{.name = cluster::shown_shard_name(shard.name),
                          .view = shard.view,
                          .primary = address_of(shard.primary.backend),
                          .copies = copies,
                          .only_one_copy = control::has_only_one_copy(pool, copies),
                          .fencing = shard.is_fencing && has_shard_replicas(pool.spec.consistency)};
  for (const cluster::ShardReplica& replica : shard.replicas) {
    admin::ReplicaReply one{.address = address_of(replica.server.backend),
                            .stage = to_string(replica.stage)};
    if (const auto lag = pages.progress.lag_of(shard, replica.server.backend)) {
      one.lag_bytes = lag->bytes;
      one.lag_ms = lag_ms_of(lag->time);
    }
    reply.replicas.push_back(std::move(one));
  }
  for (const cluster::ManagedServer& one : shard.managed) {
    if (one.fence != 0 && !one.removed_shard.empty()) reply.removed_unfenced = one.address;
  }
  if (shard.failover_target != cluster::BackendSerial{})
    reply.failover_target = address_of(shard.failover_target);
  return reply;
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

admin::FailoverReply failover_reply(const cluster::Pool& pool, const cluster::Loss& loss) {
  const cluster::LossFindings& found = loss.findings;
  admin::FailoverReply reply{.number = loss.number,
                             .shard = cluster::shown_shard_name(loss.shard),
                             .cause = std::string(control::cause_text(loss.cause)),
                             .from = loss.former_address,
                             .to = loss.successor_address,
                             .stage = loss_stage_word(found.stage),
                             .lost = control::loss_text(pool, loss),
                             .keys = found.keys};
  if (found.unix_seconds != 0) reply.time = found.unix_seconds;
  if (found.has_size) {
    reply.writes = found.writes;
    reply.bytes = found.bytes;
  }
  if (!found.file.empty()) {
    reply.member = found.member;
    reply.file = std::string(control::kLostFolder) + "/" + found.file;
  }
  return reply;
}

}  // namespace

void ShardPages::describe(const cluster::Pool& pool, Json& json) const {
  if (pool.shards.empty()) return;
  for (const cluster::Shard& shard : pool.shards) {
    json["shards"].push_back(admin::json_of(shard_reply(*this, pool, shard)));
  }
  admin::FailoversReply failovers{.count = pool.losses.count,
                                  .counted_writes = pool.losses.counted_writes,
                                  .estimated_writes = pool.losses.estimated_writes};
  for (const cluster::Loss& loss : pool.losses.records) {
    failovers.newest.push_back(failover_reply(pool, loss));
  }
  json["failovers"] = admin::json_of(std::move(failovers));
  json["warnings"] = control::shard_warnings(map, failing, pool, unix_seconds);
}

void ShardPages::describe(const cluster::Backend& backend, Json& json) const {
  const cluster::Shard* shard = shard_of(map, backend);
  if (shard == nullptr) return;
  json["shard"] = cluster::shown_shard_name(shard->name);
  json["role"] = control::role_in(*shard, backend.serial);
  if (const auto lag = progress.lag_of(*shard, backend.serial)) {
    json["lag_bytes"] = lag->bytes;
    json["lag_ms"] = lag_ms_of(lag->time);
  }
  const cluster::JoinRefusal& join_refusal = backend.join_refusal;
  if (!join_refusal.text.empty())
    json["refusal"] = control::join_refusal_text(join_refusal, unix_seconds);
  if (!join_refusal.warning.empty()) json["warning"] = join_refusal.warning;
  if (join_refusal.failed_joins != 0) json["failed_joins"] = join_refusal.failed_joins;
  if (join_refusal.next_attempt > unix_seconds) {
    json["next_attempt_seconds"] = join_refusal.next_attempt - unix_seconds;
  }
}

}  // namespace quorate::process
