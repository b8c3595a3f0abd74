#include "proxy/control/quorum/faulty_servers.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "consensus/base/format.h"
#include "consensus/cluster/changes/faulty_servers.h"
#include "proxy/control/metrics/metrics_page.h"

namespace quorate::control {

std::vector<cluster::Change> new_evidence(const std::vector<relay::WorkerReport>& reports,
                                          const cluster::ClusterMap& map, const std::string& proxy,
                                          uint64_t unix_seconds) {
  std::vector<cluster::Change> notes;
  std::set<cluster::BackendSerial> named;
  for (const relay::WorkerReport& report : reports) {
    for (const relay::WorkerReport::Pool& pool : report.pools) {
      for (const quorum::ServerDamage& damage : pool.alarms.damage) {
        const auto backend = map.backends.find(damage.backend);
        // A damaged fence has no key, and is no proof.
        if (damage.key.empty() || damage.is_of_drill() || backend == map.backends.end()) continue;
        cluster::Change note =
            cluster::NoteEvidence{damage.backend,
                                  backend->second.evidence_cleared,
                                  {std::string(damage.what), damage.key, proxy, unix_seconds}};
        if (!cluster::validate(map, note) && named.insert(damage.backend).second)
          notes.push_back(std::move(note));
      }
    }
  }
  return notes;
}

std::vector<cluster::Change> due_drains(const cluster::ClusterMap& map,
                                        const cluster::Reconfiguration::Answers& answers) {
  std::vector<cluster::Change> drains;
  for (const auto& entry : map.backends) {
    const cluster::Backend& faulty = entry.second;
    if (!faulty.is_faulty()) continue;
    // The map lacks an ejection that is still to come, or that min_up or a zone forbids.
    const auto answering = std::ranges::count_if(map.backends, [&](const auto& one) {
      const cluster::Backend& other = one.second;
      return other.pool == faulty.pool && can_take_slots(other) && answers(other.serial);
    });
    cluster::Change drain = cluster::DrainFaultyBackend{faulty.serial};
    if (answering >= cluster::kByzantineReplicas && !cluster::validate(map, drain))
      drains.push_back(std::move(drain));
  }
  return drains;
}

std::string evidence_text(const cluster::FaultEvidence& evidence) {
  return fmt::format("{} (seen by proxy {} at {})", evidence.what, evidence.seen_by,
                     base::format_date_ms(static_cast<int64_t>(evidence.unix_seconds * 1000)));
}

std::string damaged_key_text(const std::string& key) {
  return key.empty() ? "" : "key '" + key + "'";
}

std::string render_faulty_metrics(const cluster::ClusterMap& map, bool is_compact) {
  MetricsPage page(is_compact);
  page.family("quorate_backend_faulty",
              "1 for a server of a byzantine pool against which the cluster has evidence.");
  for (const auto& [serial, backend] : map.backends) {
    const cluster::PoolSpec& pool = map.pools.at(backend.pool).spec;
    if (!pool.is_quorum() || backend.state == cluster::BackendState::kRemoved) continue;
    page.detail(fmt::format(R"(pool="{}",backend="{}",evidence="{}")", escaped(pool.name),
                            escaped(backend.spec.address), escaped(backend.evidence.what)),
                backend.is_faulty() ? 1 : 0);
  }
  return page.take();
}

}  // namespace quorate::control
