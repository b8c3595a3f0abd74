#include "proxy/cli/playground/status_poller.h"

#include <algorithm>
#include <utility>

#include "proxy/cli/admin_client.h"

namespace quorate::cli::playground {

namespace {

/// A proxy may add an event to its timeline this long after the event's time.
constexpr int64_t kOverlapMs = 3000;

}  // namespace

void StatusPoller::read_sessions(const admin::StatusReply& status, Scene& scene) {
  for (const admin::PoolReply& pool : status.pools) {
    if (pool.name != "sessions") continue;
    scene.is_healthy = pool.healthy;
    for (const admin::BackendReply& backend : pool.backends) {
      for (size_t index = 0; index < LocalCluster::kServers; ++index) {
        if (backend.address != loopback(local_cluster_.processes()[index].port)) continue;
        if (!scene.instances[index].runs) ended_runs_[index] = backend.run_id;
        scene.instances[index].is_in_service =
            backend.in_use && backend.run_id != ended_runs_[index];
      }
    }
  }
}

Scene StatusPoller::look(std::optional<size_t> cut_off) {
  Scene scene{.headline = "No proxy answers"};
  std::optional<admin::StatusReply> status_shown;
  size_t source = 0;
  bool has_source = false;
  for (size_t index = 0; index < LocalCluster::kInstances; ++index) {
    const LocalCluster::Process& process = local_cluster_.processes()[index];
    Instance& instance =
        scene.instances.emplace_back(Instance{.is_proxy = index >= LocalCluster::kServers,
                                              .name = process.name,
                                              .zone = process.zone,
                                              .runs = local_cluster_.runs(index),
                                              .is_in_service = false});
    if (!instance.is_proxy || !instance.runs) continue;
    auto reply = common::read_json<admin::StatusReply>(
        admin_get(loopback(process.port), "/api/v1/status").text);
    if (!reply.ok()) continue;  // the proxy may have been killed, or may just be starting
    admin::StatusReply& status = reply.value();
    instance.is_in_service = status.cluster.has_leader;
    instance.is_leader = status.cluster.is_leader;
    instance.is_cut_off = cut_off == index && status.drill && !status.drill->faults.empty();
    // The source changes only if it must, because each proxy has a timeline of its own.
    if (!status_shown || (instance.is_well() && (!has_source || instance.zone == source_))) {
      has_source = instance.is_well();
      status_shown = std::move(status);
      source = instance.zone;
    }
  }
  if (!status_shown) return scene;
  source_ = source;
  scene.headline = status_shown->incidents.headline;
  scene.state = status_shown->incidents.state;
  scene.has_drill = status_shown->drill.has_value();
  read_sessions(*status_shown, scene);
  return scene;
}

std::vector<admin::EventReply> StatusPoller::recent_events() {
  const std::string since = std::to_string(std::max<int64_t>(asked_ms_ - kOverlapMs, 0));
  const auto timeline = common::read_json<admin::TimelineReply>(
      admin_get(loopback(local_cluster_.proxies()[source_].admin),
                "/api/v1/timeline?since_ms=" + since)
          .text);
  if (!timeline) return {};
  asked_ms_ = static_cast<int64_t>(timeline.value().now_ms);
  return timeline.value().events;
}

bool StatusPoller::are_all_ready() const {
  return std::ranges::all_of(local_cluster_.proxies(), [](const LocalCluster::Proxy& proxy) {
    return admin_get(loopback(proxy.admin), "/readyz").status == 200;
  });
}

}  // namespace quorate::cli::playground
