#include "proxy/cli/playground/keys.h"

#include <algorithm>

namespace quorate::cli::playground {

namespace {

Disruption refuse(const std::string& why) { return {.text = "not now: " + why}; }

/// Returns an instance of that kind that is down and is outside `zone`, or nullptr.
const Instance* away_outside(const Scene& scene, bool is_proxy, size_t zone) {
  const auto found = std::ranges::find_if(scene.instances, [&](const Instance& instance) {
    return instance.is_proxy == is_proxy && instance.zone != zone && !instance.is_well();
  });
  return found != scene.instances.end() ? &*found : nullptr;
}

Disruption refuse_for(const Instance& away) {
  const bool returns = away.runs && !away.is_cut_off;
  return refuse(away.title() + (returns ? " is not back yet" : " is down") +
                ", and a majority must stay" + (returns ? "" : "; press r first"));
}

bool all_servers_are_well(const Scene& scene) {
  return std::ranges::all_of(scene.instances, [](const Instance& instance) {
    return instance.is_proxy || instance.is_well();
  });
}

Disruption kill_server(const Scene& scene, size_t turn) {
  const Instance* blocker = nullptr;
  for (size_t step = 0; step < scene.instances.size(); ++step) {
    const size_t index = (turn + step) % scene.instances.size();
    const Instance& instance = scene.instances[index];
    if (instance.is_proxy || !instance.runs) continue;
    const Instance* away = away_outside(scene, false, instance.zone);
    if (away == nullptr) return {.kills = {index}, .text = "kill -9 " + instance.title()};
    blocker = away;
  }
  return blocker != nullptr ? refuse_for(*blocker) : refuse("no server runs; press r first");
}

Disruption kill_zone(const Scene& scene, size_t turn) {
  const Instance* blocker = nullptr;
  for (size_t step = 0; step < kZones; ++step) {
    const size_t zone = (turn + step + 1) % kZones;
    const Instance* away = away_outside(scene, false, zone);
    if (away == nullptr) away = away_outside(scene, true, zone);
    if (away != nullptr) {
      blocker = away;
      continue;
    }
    Disruption disruption{.text = "kill -9 zone " + zone_name(zone) + ":"};
    for (size_t index = 0; index < scene.instances.size(); ++index) {
      const Instance& instance = scene.instances[index];
      if (instance.zone != zone || !instance.runs) continue;
      disruption.text += (disruption.kills.empty() ? " " : ", ") + instance.title();
      disruption.kills.push_back(index);
    }
    if (!disruption.kills.empty()) return disruption;
  }
  return refuse_for(*blocker);
}

Disruption hit_leader(const Scene& scene, bool kills) {
  const auto leader = std::ranges::find_if(scene.instances, [](const Instance& instance) {
    return instance.is_leader && instance.is_well();
  });
  if (leader == scene.instances.end()) return refuse("the cluster has no leader");
  if (const Instance* away = away_outside(scene, true, leader->zone)) return refuse_for(*away);
  const auto index = static_cast<size_t>(leader - scene.instances.begin());
  if (kills) return {.kills = {index}, .text = "kill -9 " + leader->title() + ", the leader"};
  return {.cuts_off = index,
          .text = "a drill cuts " + leader->title() + ", the leader, off from the others"};
}

}  // namespace

Disruption choose_disruption(char key, const Scene& scene, size_t turn) {
  if (scene.has_drill) return refuse("a drill is running; r stops it");
  if (key == 'p' || key == 'n') return hit_leader(scene, key == 'p');
  if (!scene.is_healthy && all_servers_are_well(scene))
    return refuse("keys are still being copied");
  return key == 'k' ? kill_server(scene, turn) : kill_zone(scene, turn);
}

}  // namespace quorate::cli::playground
