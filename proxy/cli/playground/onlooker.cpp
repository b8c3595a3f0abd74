#include "proxy/cli/playground/onlooker.h"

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

/// Returns the value at a path such as "/cluster/leads", or null.
Json field(const Json& json, const char* path) {
  const Json::json_pointer pointer(path);
  return json.is_object() && json.contains(pointer) ? json.at(pointer) : Json();
}

std::string text_at(const Json& json, const char* path) {
  const Json value = field(json, path);
  return value.is_string() ? value.get<std::string>() : "";
}

}  // namespace

void Onlooker::read_sessions(const Json& status, Scene& scene) {
  for (const Json& pool : field(status, "/pools")) {
    if (field(pool, "/name") != "sessions") continue;
    scene.is_whole = field(pool, "/whole") == true;
    for (const Json& backend : field(pool, "/backends")) {
      for (size_t index = 0; index < Fleet::kServers; ++index) {
        if (field(backend, "/address") != loopback(fleet_.processes()[index].port)) continue;
        const std::string run_id = text_at(backend, "/run_id");
        if (!scene.actors[index].runs) ended_runs_[index] = run_id;
        scene.actors[index].counts =
            field(backend, "/in_use") == true && run_id != ended_runs_[index];
      }
    }
  }
}

Scene Onlooker::look(std::optional<size_t> cut_off) {
  Scene scene{.headline = "No proxy answers"};
  Json account;
  size_t source = 0;
  bool has_source = false;
  for (size_t index = 0; index < Fleet::kActors; ++index) {
    const Fleet::Process& process = fleet_.processes()[index];
    Actor& actor = scene.actors.emplace_back(Actor{.is_proxy = index >= Fleet::kServers,
                                                   .name = process.name,
                                                   .zone = process.zone,
                                                   .runs = fleet_.runs(index),
                                                   .counts = false});
    if (!actor.is_proxy || !actor.runs) continue;
    Json status = ask_quietly(process.port, "/api/v1/status").body;
    if (!status.is_object()) continue;
    actor.counts = field(status, "/cluster/in_touch") == true;
    actor.leads = field(status, "/cluster/leads") == true;
    actor.is_cut_off = cut_off == index && !field(status, "/drill/faults").empty();
    // The source changes only if it must, because each proxy has a timeline of its own.
    if (account.is_null() || (actor.is_well() && (!has_source || actor.zone == source_))) {
      has_source = actor.is_well();
      account = std::move(status);
      source = actor.zone;
    }
  }
  if (account.is_null()) return scene;
  source_ = source;
  scene.headline = text_at(account, "/account/headline");
  scene.state = text_at(account, "/account/state");
  scene.has_drill = field(account, "/drill").is_object();
  read_sessions(account, scene);
  return scene;
}

std::vector<Happening> Onlooker::happenings() {
  const std::string since = std::to_string(std::max<int64_t>(asked_ms_ - kOverlapMs, 0));
  const Json timeline =
      ask_quietly(fleet_.proxies()[source_].admin, "/api/v1/timeline?since_ms=" + since).body;
  if (!timeline.is_object()) return {};
  asked_ms_ = timeline.value("now_ms", asked_ms_);
  std::vector<Happening> all;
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

bool Onlooker::are_all_ready() const {
  return std::ranges::all_of(fleet_.proxies(), [](const Fleet::Proxy& proxy) {
    return ask_quietly(proxy.admin, "/readyz").status == 200;
  });
}

}  // namespace quorate::cli::playground
