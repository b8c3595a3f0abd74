#include <doctest/doctest.h>

#include <set>
#include <string>

#include "proxy/cli/playground/keys.h"
#include "proxy/cli/playground/narrator.h"
#include "proxy/cli/playground/screen.h"

namespace quorate::cli::playground {

namespace {

Scene whole_scene(size_t leader) {
  Scene scene{.headline = "All is well", .state = "well", .is_whole = true};
  for (size_t i = 0; i < 5; ++i) {
    scene.actors.push_back({.name = std::to_string(i + 1), .zone = i % kZones});
  }
  for (size_t zone = 0; zone < kZones; ++zone) {
    scene.actors.push_back({.is_proxy = true,
                            .name = std::string(1, static_cast<char>('a' + zone)),
                            .zone = zone,
                            .leads = zone == leader});
  }
  return scene;
}

size_t zones_away(const Scene& scene, bool proxies) {
  std::set<size_t> zones;
  for (const Actor& actor : scene.actors) {
    if (actor.is_proxy == proxies && !actor.is_well()) zones.insert(actor.zone);
  }
  return zones.size();
}

void press_every_key(const Scene& scene, size_t turn, int depth) {
  REQUIRE(zones_away(scene, false) <= 1);
  REQUIRE(zones_away(scene, true) <= 1);
  if (depth == 0) return;
  for (const char key : {'k', 'p', 'z', 'n'}) {
    const Blow blow = choose_blow(key, scene, turn);
    Scene next = scene;
    for (const size_t index : blow.kills) next.actors[index].runs = false;
    if (blow.cuts_off) next.actors[*blow.cuts_off].is_cut_off = true;
    bool has_leader = false;
    for (Actor& actor : next.actors) {
      actor.leads = actor.is_proxy && actor.is_well() && !has_leader;
      has_leader = has_leader || actor.leads;
    }
    if (!blow.is_refused()) press_every_key(next, turn + 1, depth - 1);
  }
}

}  // namespace

TEST_CASE("no order of the playground's keys takes a majority away") {
  for (size_t leader = 0; leader < kZones; ++leader) {
    for (size_t turn = 0; turn < 24; ++turn) {
      for (const char key : {'k', 'p', 'z', 'n'}) {
        CHECK_FALSE(choose_blow(key, whole_scene(leader), turn).is_refused());
      }
      press_every_key(whole_scene(leader), turn, 5);
    }
  }
}

TEST_CASE("the playground kills no other zone while a server is being filled") {
  Scene scene = whole_scene(0);
  scene.is_whole = false;
  scene.actors[2].counts = false;
  CHECK(choose_blow('k', scene, 0).kills == std::vector<size_t>{2});
  scene.actors[2].runs = false;
  CHECK(choose_blow('k', scene, 0).text ==
        "not now: server 3 is away, and a majority must stay; press r first");
}

TEST_CASE("the playground tells an event once, with the time since the key") {
  Narrator narrator({{"127.0.0.1:6373", "3"}}, 1000);
  narrator.on_key(2000);
  Happening event{
      .time_ms = 2052, .kind = "ejected", .backend = "127.0.0.1:6373", .seen_by = {"a", "c"}};
  CHECK(narrator.tell(event) == "server 3 is out after 52 ms: proxies a and c saw it fail");
  event.time_ms += 3;  // another proxy's timeline
  CHECK(narrator.tell(event).empty());
}

TEST_CASE("the playground's screen has as many lines as the terminal") {
  const Scene scene = whole_scene(1);
  const std::deque<std::string> story(50, "a line");
  for (size_t rows = 0; rows < 80; ++rows) {
    CHECK(render_screen({scene, "http://x/", {{"ls", ""}}, story}, rows, true).size() == rows);
  }
}

}  // namespace quorate::cli::playground
