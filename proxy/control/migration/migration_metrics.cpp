// The metrics of migrations and of orphaned keys. They come from the map alone.
#include <fmt/format.h>

#include "proxy/control/metrics/metrics_page.h"
#include "proxy/control/migration/migration_report.h"

namespace quorate::control {

std::string render_migration_metrics(const cluster::ClusterMap& map) {
  using enum cluster::MigrationState;
  MetricsPage page;
  const auto label_of = [](const cluster::Pool& pool) {
    return "pool=\"" + escaped(pool.spec.name) + '"';
  };
  page.family("quorate_orphaned_keys", "gauge",
              "Keys on servers that do not own them, as last counted after a change of the ring.");
  std::vector<const cluster::Pool*> pools;
  for (const auto& [serial, pool] : map.pools) {
    if (!pool.spec.is_quorum()) page.sample(label_of(pool), pool.orphans.count);
    if (!why_no_migration(map, pool)) pools.push_back(&pool);
  }
  page.family("quorate_migration_state", "gauge", "1 for the state of the pool's migration.");
  for (const cluster::Pool* pool : pools) {
    for (const auto state : {kCopying, kPaused, kCleaning, kCancelling}) {
      page.sample(fmt::format("{},state=\"{}\"", label_of(*pool), to_string(state)),
                  pool->migration && pool->migration->state == state ? 1 : 0);
    }
  }
  const auto render = [&](std::string_view name, std::string_view help, auto value_of) {
    page.family(name, name.ends_with("_total") ? "counter" : "gauge", help);
    for (const cluster::Pool* pool : pools) {
      page.sample(label_of(*pool), value_of(pool->migration ? pool->migration->progress
                                                            : pool->last_migration.progress));
    }
  };
  render("quorate_migration_keys_copied_total", "Keys that the newest migration has copied.",
         [](const auto& progress) { return progress.keys_copied; });
  render("quorate_migration_attempts_total", "Times that the newest migration has begun its copy.",
         [](const auto& progress) { return progress.attempts; });
  render("quorate_migration_pause_seconds", "Length of the last pause of the newest migration.",
         [](const auto& progress) { return progress.pause_ms / 1000.0; });
  return page.take();
}

}  // namespace quorate::control
