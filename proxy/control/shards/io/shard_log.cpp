#include "proxy/control/shards/io/shard_log.h"

#include <utility>

#include "consensus/base/text.h"
#include "consensus/cluster/shard_name.h"
#include "proxy/common/log.h"
#include "proxy/control/shards/shard_report.h"

namespace quorate::control {

namespace {

std::string address_in(const cluster::ClusterMap& map, cluster::BackendSerial serial) {
  const auto backend = map.backends.find(serial);
  return backend != map.backends.end() ? backend->second.spec.address : "(removed)";
}

void log_roles(const cluster::ClusterMap& map, const cluster::Pool& pool,
               const cluster::Shard& before, const cluster::Shard& shard) {
  const auto log = [&](auto write, std::string_view event, cluster::BackendSerial backend) {
    write(event, {{"pool", pool.spec.name},
                  {"shard", cluster::shown_shard_name(shard.name)},
                  {"backend", address_in(map, backend)},
                  {"view", shard.view}});
  };
  if (before.primary.backend != shard.primary.backend) {
    log(common::log_info, "primary changed", shard.primary.backend);
  }
  for (const cluster::ShardReplica& was : before.replicas) {
    const cluster::BackendSerial backend = was.server.backend;
    if (backend != shard.primary.backend && shard.find_replica(backend) == nullptr) {
      log(common::log_warn, "replica dropped", backend);
    }
  }
  for (const cluster::ShardReplica& is : shard.replicas) {
    const cluster::ShardReplica* was = before.find_replica(is.server.backend);
    if (is.stage != cluster::ReplicaStage::kInSync) {
      if (was == nullptr) log(common::log_info, "replica joins", is.server.backend);
    } else if (was == nullptr || *was != is) {
      log(common::log_info, "replica in sync", is.server.backend);
    }
  }
}

void log_failover(const cluster::Pool& pool, const cluster::Loss& loss, bool is_first_news) {
  const bool is_rejoin = loss.cause == cluster::LossCause::kRejoin;
  common::log_warn(!is_first_news ? "loss settled"
                   : is_rejoin    ? "writes outside the shard"
                                  : "failover",
                   {{"pool", pool.spec.name},
                    {"shard", cluster::shown_shard_name(loss.shard)},
                    {"number", loss.number},
                    {"cause", cause_text(loss.cause)},
                    {"from", loss.former_address},
                    {"to", loss.successor_address},
                    {"lost", loss_text(pool, loss)}});
}

}  // namespace

void ShardLog::on_map(const cluster::ClusterMap& map) {
  if (index_ == map.index) return;
  std::map<cluster::PoolSerial, KnownPool> before = std::exchange(pools_, {});
  for (const auto& [serial, pool] : map.pools) {
    if (!pool.shards.empty()) pools_[serial] = compare(map, pool, before[serial]);
  }
  index_ = map.index;
}

/// Returns what is known of the pool now. Logs the differences from `before`.
ShardLog::KnownPool ShardLog::compare(const cluster::ClusterMap& map, const cluster::Pool& pool,
                                      const KnownPool& before) const {
  const std::string& name = pool.spec.name;
  KnownPool now;
  for (const cluster::Shard& shard : pool.shards) {
    const auto was = before.shards.find(shard.name);
    if (was != before.shards.end()) log_roles(map, pool, was->second, shard);
    now.shards[shard.name] = shard;
  }
  for (const cluster::Loss& loss : pool.losses.records) {
    const cluster::LossStage stage = loss.findings.stage;
    if (stage == cluster::LossStage::kNew) continue;
    now.losses[loss.number] = stage;
    const auto was = before.losses.find(loss.number);
    const bool is_first_news = was == before.losses.end();
    if (index_ && (is_first_news || was->second != stage)) log_failover(pool, loss, is_first_news);
  }
  for (const auto& [serial, backend] : map.backends) {
    if (backend.pool != pool.serial || backend.join_refusal.text.empty()) continue;
    now.join_refusals[serial] = backend.join_refusal;
    const auto was = before.join_refusals.find(serial);
    if (was != before.join_refusals.end() &&
        base::differ_only_in_digits(was->second.text, backend.join_refusal.text) &&
        was->second.failed_joins == backend.join_refusal.failed_joins) {
      continue;
    }
    common::log_warn("server cannot join", {{"pool", name},
                                            {"backend", backend.spec.address},
                                            {"why", backend.join_refusal.text},
                                            {"failed_joins", backend.join_refusal.failed_joins}});
  }
  return now;
}

}  // namespace quorate::control
