#include "proxy/cli/playground/game.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <ctime>
#include <map>
#include <sstream>
#include <string_view>
#include <utility>

#include "proxy/cli/admin_client.h"
#include "proxy/cli/playground/keys.h"
#include "proxy/common/clock.h"

namespace quorate::cli::playground {

namespace {

int64_t unix_ms() { return common::wall_now().count() / 1000; }

std::map<std::string, std::string> server_names(const Fleet& fleet) {
  std::map<std::string, std::string> names;
  for (const Fleet::Process& process : fleet.processes()) {
    if (process.role != Fleet::Role::kProxy) names[loopback(process.port)] = process.name;
  }
  return names;
}

}  // namespace

Game::Game(Fleet& fleet, Onlooker& onlooker, const Canaries& load)
    : fleet_(fleet), onlooker_(onlooker), load_(load), narrator_(server_names(fleet), unix_ms()) {
  look();
}

void Game::look() {
  if (drill_ && !drill_->runs()) {
    drill_.reset();
    cut_off_.reset();
  }
  scene_ = onlooker_.look(cut_off_);
  scene_.has_drill = scene_.has_drill || drill_;
  scene_.headline = narrator_.with_names(scene_.headline);
  scene_.load = load_.progress();
  for (const Happening& event : onlooker_.happenings()) {
    if (const std::string text = narrator_.tell(event); !text.empty()) say("  " + text);
  }
}

void Game::press(char key) {
  if (std::string_view("kpznr").find(key) == std::string_view::npos) return;
  look();
  if (key == 'r') {
    say(bring_all_back() ? "r: all come back; killed servers start empty" : "r: nothing is away");
    return;
  }
  const Blow blow = choose_blow(key, scene_, blows_);
  say(fmt::format("{}: {}", key, blow.text));
  if (blow.is_refused()) return;
  ++blows_;
  narrator_.on_key(unix_ms());
  for (const size_t index : blow.kills) fleet_.kill(index);
  if (blow.cuts_off) cut_off(*blow.cuts_off);
}

void Game::cut_off(size_t index) {
  std::vector<std::string> others;
  std::string admin;
  for (size_t other = Fleet::kServers; other < Fleet::kActors; ++other) {
    if (other == index) continue;
    others.push_back(fleet_.processes()[other].name);
    admin = loopback(fleet_.processes()[other].port);
  }
  auto child = Child::start({own_program(), "drill", "cut", fleet_.processes()[index].name,
                             fmt::format("{}", fmt::join(others, ",")), "--for", "8s", "--warm-up",
                             "0s", "--yes", "--admin", admin, "--out", fleet_.folder()},
                            fleet_.folder() + "/drill.log");
  if (!child.ok()) return say(child.error());
  drill_.emplace(std::move(child).value());
  cut_off_ = index;
}

bool Game::bring_all_back() {
  bool was_away = scene_.has_drill || drill_;
  if (was_away) {
    std::ostringstream ignored;  // the drill ends by itself if no proxy answers
    admin_post(onlooker_.admin(), "/api/v1/drill", R"({"do":"stop","by":"the playground"})",
               ignored);
  }
  for (size_t index = 0; index < fleet_.processes().size(); ++index) {
    if (fleet_.runs(index)) continue;
    was_away = true;
    if (const std::string why = fleet_.start_process(index); !why.empty()) say(why);
  }
  if (was_away) narrator_.on_key(unix_ms());
  return was_away;
}

void Game::say(const std::string& text) {
  story_.push_back(fmt::format("{:%H:%M:%S}  {}", fmt::localtime(std::time(nullptr)), text));
}

std::vector<std::string> Game::take_story() { return std::exchange(story_, {}); }

}  // namespace quorate::cli::playground
