#include "proxy/cli/playground/status_poller.h"

#include <algorithm>
#include <sstream>

#include "proxy/cli/admin_client.h"

namespace quorate::cli::playground {

namespace {

using Json = nlohmann::ordered_json;

/// A proxy may add an event to its timeline this long after the event's time.
constexpr int64_t kOverlapMs = 3000;

AdminAnswer ask_quietly(uint16_t port, const std::string& path) {
  std::ostringstream ignored;  // a proxy may have been killed, or may just be starting
  return admin_get(loopback(port), path, ignored);
}

/// Returns the value at a path such as "/cluster/is_leader", or null.
Json field(const Json& json, const char* path) {
  const Json::json_pointer pointer(path);
  return json.is_object() && json.contains(pointer) ? json.at(pointer) : Json();
}

std::string text_at(const Json& json, const char* path) {
  const Json value = field(json, path);
  return value.is_string() ? value.get<std::string>() : "";
}

}  // namespace

void StatusPoller::read_sessions(const Json& status, Scene& scene) {
  for (const Json& pool : field(status, "/pools")) {
    if (field(pool, "/name") != "sessions") continue;
    scene.is_healthy = field(pool, "/healthy") == true;
    for (const Json& backend : field(pool, "/backends")) {
      for (size_t index = 0; index < LocalCluster::kServers; ++index) {
        if (field(backend, "/address") != loopback(local_cluster_.processes()[index].port))
          continue;
        const std::string run_id = text_at(backend, "/run_id");
        if (!scene.instances[index].runs) ended_runs_[index] = run_id;
        scene.instances[index].is_in_service =
            field(backend, "/in_use") == true && run_id != ended_runs_[index];
      }
    }
  }
}

Scene StatusPoller::look(std::optional<size_t> cut_off) {
  Scene scene{.headline = "No proxy answers"};
  Json status_shown;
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
    Json status = ask_quietly(process.port, "/api/v1/status").body;
    if (!status.is_object()) continue;
    instance.is_in_service = field(status, "/cluster/has_leader") == true;
    instance.is_leader = field(status, "/cluster/is_leader") == true;
    instance.is_cut_off = cut_off == index && !field(status, "/drill/faults").empty();
    // The source changes only if it must, because each proxy has a timeline of its own.
    if (status_shown.is_null() ||
        (instance.is_well() && (!has_source || instance.zone == source_))) {
      has_source = instance.is_well();
      status_shown = std::move(status);
      source = instance.zone;
    }
  }
  if (status_shown.is_null()) return scene;
  source_ = source;
  scene.headline = text_at(status_shown, "/incidents/headline");
  scene.state = text_at(status_shown, "/incidents/state");
  scene.has_drill = field(status_shown, "/drill").is_object();
  read_sessions(status_shown, scene);
  return scene;
}

std::vector<PolledEvent> StatusPoller::recent_events() {
  const std::string since = std::to_string(std::max<int64_t>(asked_ms_ - kOverlapMs, 0));
  const Json timeline =
      ask_quietly(local_cluster_.proxies()[source_].admin, "/api/v1/timeline?since_ms=" + since)
          .body;
  if (!timeline.is_object()) return {};
  asked_ms_ = timeline.value("now_ms", asked_ms_);
  std::vector<PolledEvent> all;
  for (const Json& event : field(timeline, "/events")) {
    all.push_back({.time_ms = event.value("time_ms", int64_t{0}),
                   .kind = text_at(event, "/kind"),
                   .backend = text_at(event, "/backend"),
                   .member = text_at(event, "/member"),
                   .seen_by = event.value("seen_by", std::vector<std::string>{}),
                   .text = text_at(event, "/text")});
  }
  return all;
}

bool StatusPoller::are_all_ready() const {
  return std::ranges::all_of(local_cluster_.proxies(), [](const LocalCluster::Proxy& proxy) {
    return ask_quietly(proxy.admin, "/readyz").status == 200;
  });
}

}  // namespace quorate::cli::playground
