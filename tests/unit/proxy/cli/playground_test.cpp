#include <doctest/doctest.h>

#include <set>
#include <string>

#include "proxy/cli/playground/event_formatter.h"
#include "proxy/cli/playground/keys.h"
#include "proxy/cli/playground/screen.h"

namespace quorate::cli::playground {

namespace {

Scene healthy_scene(size_t leader) {
  Scene scene{.headline = "All is well", .state = admin::ServiceState::kWell, .is_healthy = true};
  for (size_t i = 0; i < 5; ++i) {
    scene.instances.push_back({.name = std::to_string(i + 1), .zone = i % kZones});
  }
  for (size_t zone = 0; zone < kZones; ++zone) {
    scene.instances.push_back({.is_proxy = true,
                               .name = std::string(1, static_cast<char>('a' + zone)),
                               .zone = zone,
                               .is_leader = zone == leader});
  }
  return scene;
}

size_t zones_away(const Scene& scene, bool proxies) {
  std::set<size_t> zones;
  for (const Instance& instance : scene.instances) {
    if (instance.is_proxy == proxies && !instance.is_well()) zones.insert(instance.zone);
  }
  return zones.size();
}

void press_every_key(const Scene& scene, size_t turn, int depth) {
  REQUIRE(zones_away(scene, false) <= 1);
  REQUIRE(zones_away(scene, true) <= 1);
  if (depth == 0) return;
  for (const char key : {'k', 'p', 'z', 'n'}) {
    const Disruption disruption = choose_disruption(key, scene, turn);
    Scene next = scene;
    for (const size_t index : disruption.kills) next.instances[index].runs = false;
    if (disruption.cuts_off) next.instances[*disruption.cuts_off].is_cut_off = true;
    bool has_leader = false;
    for (Instance& instance : next.instances) {
      instance.is_leader = instance.is_proxy && instance.is_well() && !has_leader;
      has_leader = has_leader || instance.is_leader;
    }
    if (!disruption.is_refused()) press_every_key(next, turn + 1, depth - 1);
  }
}

}  // namespace

TEST_CASE("no order of the playground's keys takes a majority away") {
  for (size_t leader = 0; leader < kZones; ++leader) {
    for (size_t turn = 0; turn < 24; ++turn) {
      for (const char key : {'k', 'p', 'z', 'n'}) {
        CHECK_FALSE(choose_disruption(key, healthy_scene(leader), turn).is_refused());
      }
      press_every_key(healthy_scene(leader), turn, 5);
    }
  }
}

TEST_CASE("the playground kills no other zone while a server is resyncing") {
  Scene scene = healthy_scene(0);
  scene.is_healthy = false;
  scene.instances[2].is_in_service = false;
  CHECK(choose_disruption('k', scene, 0).kills == std::vector<size_t>{2});
  scene.instances[2].runs = false;
  CHECK(choose_disruption('k', scene, 0).text ==
        "not now: server 3 is down, and a majority must stay; press r first");
}

TEST_CASE("the playground tells an event once, with the time since the key") {
  EventFormatter formatter({{"127.0.0.1:6373", "3"}}, 1000);
  formatter.on_key(2000);
  admin::EventReply event{
      .time_ms = 2052, .kind = "ejected", .backend = "127.0.0.1:6373", .seen_by = {"a", "c"}};
  CHECK(formatter.tell(event) == "server 3 is out after 52 ms: proxies a and c saw it fail");
  event.time_ms += 3;  // another proxy's timeline
  CHECK(formatter.tell(event).empty());
}

TEST_CASE("the playground's screen has as many lines as the terminal") {
  Scene scene = healthy_scene(1);
  SUBCASE("without the cache-aside load") {}
  SUBCASE("with it") { scene.leases = LeaseComparison{}; }
  const std::deque<std::string> event_log(50, "a line");
  for (size_t rows = 0; rows < 80; ++rows) {
    CHECK(render_screen({scene, "http://x/", {{"ls", ""}}, event_log}, rows, true).size() == rows);
  }
}

}  // namespace quorate::cli::playground
