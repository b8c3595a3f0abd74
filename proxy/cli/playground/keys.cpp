#include "proxy/cli/playground/keys.h"

#include <algorithm>

namespace quorate::cli::playground {

namespace {

Blow refuse(const std::string& why) { return {.text = "not now: " + why}; }

/// Returns an actor of that kind that is away and is outside `zone`, or nullptr.
const Actor* away_outside(const Scene& scene, bool is_proxy, size_t zone) {
  const auto found = std::ranges::find_if(scene.actors, [&](const Actor& actor) {
    return actor.is_proxy == is_proxy && actor.zone != zone && !actor.is_well();
  });
  return found != scene.actors.end() ? &*found : nullptr;
}

Blow refuse_for(const Actor& away) {
  const bool returns = away.runs && !away.is_cut_off;
  return refuse(away.title() + (returns ? " is not back yet" : " is away") +
                ", and a majority must stay" + (returns ? "" : "; press r first"));
}

bool all_servers_are_well(const Scene& scene) {
  return std::ranges::all_of(scene.actors,
                             [](const Actor& actor) { return actor.is_proxy || actor.is_well(); });
}

Blow kill_server(const Scene& scene, size_t turn) {
  const Actor* obstacle = nullptr;
  for (size_t step = 0; step < scene.actors.size(); ++step) {
    const size_t index = (turn + step) % scene.actors.size();
    const Actor& actor = scene.actors[index];
    if (actor.is_proxy || !actor.runs) continue;
    const Actor* away = away_outside(scene, false, actor.zone);
    if (away == nullptr) return {.kills = {index}, .text = "kill -9 " + actor.title()};
    obstacle = away;
  }
  return obstacle != nullptr ? refuse_for(*obstacle) : refuse("no server runs; press r first");
}

Blow kill_zone(const Scene& scene, size_t turn) {
  const Actor* obstacle = nullptr;
  for (size_t step = 0; step < kZones; ++step) {
    const size_t zone = (turn + step + 1) % kZones;
    const Actor* away = away_outside(scene, false, zone);
    if (away == nullptr) away = away_outside(scene, true, zone);
    if (away != nullptr) {
      obstacle = away;
      continue;
    }
    Blow blow{.text = "kill -9 zone " + zone_name(zone) + ":"};
    for (size_t index = 0; index < scene.actors.size(); ++index) {
      const Actor& actor = scene.actors[index];
      if (actor.zone != zone || !actor.runs) continue;
      blow.text += (blow.kills.empty() ? " " : ", ") + actor.title();
      blow.kills.push_back(index);
    }
    if (!blow.kills.empty()) return blow;
  }
  return refuse_for(*obstacle);
}

Blow hit_leader(const Scene& scene, bool kills) {
  const auto leader = std::ranges::find_if(
      scene.actors, [](const Actor& actor) { return actor.leads && actor.is_well(); });
  if (leader == scene.actors.end()) return refuse("no proxy leads");
  if (const Actor* away = away_outside(scene, true, leader->zone)) return refuse_for(*away);
  const auto index = static_cast<size_t>(leader - scene.actors.begin());
  if (kills) return {.kills = {index}, .text = "kill -9 " + leader->title() + ", the leader"};
  return {.cuts_off = index,
          .text = "a drill cuts " + leader->title() + ", the leader, off from the others"};
}

}  // namespace

Blow choose_blow(char key, const Scene& scene, size_t turn) {
  if (scene.has_drill) return refuse("a drill is running; r stops it");
  if (key == 'p' || key == 'n') return hit_leader(scene, key == 'p');
  if (!scene.is_whole && all_servers_are_well(scene)) return refuse("keys are still being copied");
  return key == 'k' ? kill_server(scene, turn) : kill_zone(scene, turn);
}

}  // namespace quorate::cli::playground
