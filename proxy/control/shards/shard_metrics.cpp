// The metrics of shards. All but the lag and the copies come from the map alone.
#include <fmt/format.h>

#include <chrono>
#include <utility>

#include "consensus/cluster/shard_name.h"
#include "proxy/control/metrics/metrics_page.h"
#include "proxy/control/shards/shard_report.h"

namespace quorate::control {

namespace {

template <class Subject>
using Labelled = std::vector<std::pair<std::string, Subject>>;

struct ShardStats {
  uint32_t view;
  uint32_t copies;
  bool lacks_copy;
  uint32_t min_copies;
  bool refuses_writes;
};
struct ServerStats {
  std::string_view role;
  std::optional<failover::Lag> lag;
  const cluster::JoinRefusal* join_refusal;
};

template <class Subject, class Value>
void render_family(MetricsPage& page, std::string_view name, std::string_view help,
                   const Labelled<Subject>& subjects, Value value_of) {
  page.family(name, help);
  for (const auto& [labels, subject] : subjects) page.sample(labels, value_of(subject));
}

/// Writes a gauge that is usually 0; see MetricsPage::detail().
template <class Subject, class Value>
void render_details(MetricsPage& page, std::string_view name, std::string_view help,
                    const Labelled<Subject>& subjects, Value value_of) {
  page.family(name, help);
  for (const auto& [labels, subject] : subjects) page.detail(labels, value_of(subject));
}

void render_losses(MetricsPage& page, const Labelled<const cluster::Losses*>& pools) {
  render_family(page, "quorate_failovers_total", "Unplanned changes of a shard's primary.", pools,
                [](const auto* losses) { return losses->count; });
  render_family(page, "quorate_lost_writes_total",
                "Writes that a failover lost, as read back from the former primary.", pools,
                [](const auto* losses) { return losses->counted_writes; });
  render_family(page, "quorate_lost_bytes_total", "Bytes of the lost writes that were read back.",
                pools, [](const auto* losses) { return losses->counted_bytes; });
  render_family(page, "quorate_lost_writes_estimated",
                "Estimate of the lost writes that were not read back.", pools,
                [](const auto* losses) { return losses->estimated_writes; });
}

void render_shards(MetricsPage& page, const Labelled<ShardStats>& shards) {
  render_family(page, "quorate_shard_view", "Grows when the shard's primary or replicas change.",
                shards, [](const auto& shard) { return shard.view; });
  render_family(
      page, "quorate_shard_copies",
      "The primary and the replicas that are in sync, without ejected and failing servers.", shards,
      [](const auto& shard) { return shard.copies; });
  render_details(page, "quorate_shard_only_one_copy",
                 "1 if a shard of a pool with replicas has exactly one server left.", shards,
                 [](const auto& shard) { return shard.lacks_copy ? 1 : 0; });
  render_family(page, "quorate_shard_min_copies", "The copies in sync that a write needs.", shards,
                [](const auto& shard) { return shard.min_copies; });
  render_details(page, "quorate_shard_below_min_copies",
                 "1 while the shard refuses writes, because too few copies are in sync.", shards,
                 [](const auto& shard) { return shard.refuses_writes ? 1 : 0; });
}

void render_servers(MetricsPage& page, const Labelled<ServerStats>& servers) {
  page.family("quorate_shard_role", "1 for the role that the server has in its shard.");
  Labelled<failover::Lag> lags;
  for (const auto& [labels, server] : servers) {
    page.sample(fmt::format("{},role=\"{}\"", labels, server.role), 1);
    if (server.lag) lags.emplace_back(labels, *server.lag);
  }
  render_details(page, "quorate_shard_join_refused",
                 "1 if the server is not admitted to its shard, or its last join failed.", servers,
                 [](const auto& server) { return server.join_refusal->text.empty() ? 0 : 1; });
  render_details(page, "quorate_shard_failed_joins", "Joins of the server that failed in a row.",
                 servers, [](const auto& server) { return server.join_refusal->failed_joins; });
  render_details(page, "quorate_replica_lag_bytes",
                 "Bytes of the primary's replication stream that the replica lacks.", lags,
                 [](const auto& lag) { return lag.bytes; });
  render_details(page, "quorate_replica_lag_seconds",
                 "Age of the oldest byte that the replica lacks.", lags,
                 [](const auto& lag) { return std::chrono::duration<double>(lag.time).count(); });
}

}  // namespace

std::string render_shard_metrics(const cluster::ClusterMap& map, const Failing& failing,
                                 const ProgressTable& progress, bool is_compact) {
  const auto labels_of = [](const cluster::Pool& pool, const cluster::Shard& shard) {
    return fmt::format("pool=\"{}\",shard=\"{}\"", escaped(pool.spec.name),
                       escaped(cluster::shown_shard_name(pool, shard.name)));
  };
  Labelled<const cluster::Losses*> pools;
  Labelled<ShardStats> shards;
  Labelled<uint64_t> unacknowledged;
  for (const auto& [serial, pool] : map.pools) {
    if (pool.shards.empty() && !pool.spec.is_quorum() && pool.losses.count == 0) continue;
    unacknowledged.emplace_back(pool_label(pool.spec.name), count_unacknowledged_losses(map, pool));
    if (pool.shards.empty()) continue;
    pools.emplace_back(pool_label(pool.spec.name), &pool.losses);
    for (const cluster::Shard& shard : pool.shards) {
      const uint32_t copies = copies_of(map, failing, shard);
      shards.push_back({labels_of(pool, shard),
                        {shard.view, copies, has_only_one_copy(pool, copies), shard.min_copies,
                         shard.lacks_copies()}});
    }
  }
  if (unacknowledged.empty()) return {};
  MetricsPage page(is_compact);
  render_family(page, "quorate_unacknowledged_losses",
                "Losses or possible losses that no operator has acknowledged.", unacknowledged,
                [](uint64_t count) { return count; });
  if (pools.empty()) return page.take();
  Labelled<ServerStats> servers;
  for (const auto& [serial, backend] : map.backends) {
    const cluster::Shard* shard = shard_of(map, backend);
    if (shard == nullptr) continue;
    servers.push_back(
        {fmt::format("{},backend=\"{}\"", labels_of(map.pools.at(backend.pool), *shard),
                     escaped(backend.spec.address)),
         {role_in(*shard, serial), progress.lag_of(*shard, serial), &backend.join_refusal}});
  }
  render_losses(page, pools);
  render_shards(page, shards);
  render_servers(page, servers);
  return page.take();
}

}  // namespace quorate::control
