#include "proxy/control/inspection/io/late_checker.h"

#include "proxy/common/log.h"
#include "proxy/control/inspection/io/first_start.h"

namespace quorate::control {
namespace {

/// For a server that answers its health checks, but lists no keys: it may be loading them.
constexpr std::chrono::seconds kBetweenLateSamples{5};

}  // namespace

void LateChecker::watch(const std::string& pool, const std::set<std::string>& backends) {
  for (const std::string& backend : backends) watched_.try_emplace({pool, backend});
}

void LateChecker::watch_unseen_servers() {
  const cluster::ClusterMap& map = topology_.map();
  if (!settings_.cluster.grouped() || !settings_.cluster.may_vote()) return;
  for (const auto& [serial, backend] : map.backends) {
    if (backend.run_id.empty() && backend.state != cluster::BackendState::kRemoved)
      watch(map.pools.at(backend.pool).spec.name, {backend.spec.name});
  }
}

void LateChecker::on_tick(const Tick& tick) {
  if (job_.is_running() || !tick.is_serving) return;
  if (sampled_) end(tick);
  std::erase_if(watched_,
                [&](const auto& one) { return settings_.find_pool(one.first.first) == nullptr; });
  const cluster::ClusterMap& map = topology_.map();
  for (auto one = watched_.begin(); one != watched_.end(); ++one) {
    const cluster::Pool* pool = map.find_pool(one->first.first);
    if (pool == nullptr || tick.now < one->second) continue;
    const cluster::Backend* backend = map.find_backend(pool->serial, one->first.second);
    const auto id = backend != nullptr ? topology_.backend_of(backend->serial) : std::nullopt;
    if (backend != nullptr && !(id && health_.answers(*id))) continue;
    one->second = tick.now + kBetweenLateSamples;
    if (backend == nullptr || !begin(one->first)) watched_.erase(one);
    return;
  }
}

bool LateChecker::begin(const Server& server) {
  const config::PoolSettings& pool = *settings_.find_pool(server.first);
  for (const KeySample& sample : servers_to_sample(settings_, pool)) {
    if (sample.server.name != server.second) continue;
    sampled_ = server;
    job_.start([this, pool, sample] { verdict_ = check_late(pool, sample); });
    return true;
  }
  return false;
}

void LateChecker::end(const Tick& tick) {
  const Server server = *std::exchange(sampled_, std::nullopt);
  const cluster::Pool* pool = topology_.map().find_pool(server.first);
  if (!verdict_ || pool == nullptr) return;
  const bool is_news = !verdict_->text.empty() && pool->orphans.since == 0;
  // Without a leader the note would be lost, so the server stays watched.
  if (is_news && settings_.cluster.grouped() && !tick.membership.member_status().has_leader) return;
  watched_.erase(server);
  if (!is_news) return;
  common::log_warn("pool hides keys", {{"pool", server.first}, {"why", verdict_->text}});
  tick.membership.request_all({cluster::NoteOrphans{pool->serial}});
}

}  // namespace quorate::control
