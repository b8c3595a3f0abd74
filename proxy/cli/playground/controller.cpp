#include "proxy/cli/playground/controller.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <ctime>
#include <map>
#include <string_view>
#include <utility>

#include "proxy/cli/admin_client.h"
#include "proxy/cli/playground/keys.h"
#include "proxy/common/clock.h"
#include "proxy/drill/api/drill_request.h"

namespace quorate::cli::playground {

namespace {

int64_t unix_ms() { return common::wall_now().count() / 1000; }

std::map<std::string, std::string> server_names(const LocalCluster& local_cluster) {
  std::map<std::string, std::string> names;
  for (const LocalCluster::Process& process : local_cluster.processes()) {
    if (process.role != LocalCluster::Role::kProxy) names[loopback(process.port)] = process.name;
  }
  return names;
}

}  // namespace

Controller::Controller(LocalCluster& local_cluster, StatusPoller& poller, const Canaries& load)
    : local_cluster_(local_cluster),
      poller_(poller),
      load_(load),
      formatter_(server_names(local_cluster), unix_ms()) {
  look();
}

void Controller::look() {
  if (drill_ && !drill_->runs()) {
    drill_.reset();
    cut_off_.reset();
  }
  scene_ = poller_.look(cut_off_);
  scene_.has_drill = scene_.has_drill || drill_;
  scene_.headline = formatter_.with_names(scene_.headline);
  scene_.load = load_.progress();
  if (plain_ && leased_) scene_.leases = LeaseComparison{plain_->counts(), leased_->counts()};
  for (const admin::EventReply& event : poller_.recent_events()) {
    if (const std::string text = formatter_.tell(event); !text.empty()) say("  " + text);
  }
}

void Controller::press(char key) {
  if (key == 'l') return toggle_cache_aside();
  if (std::string_view("kpznr").find(key) == std::string_view::npos) return;
  look();
  if (key == 'r') {
    say(bring_all_back() ? "r: all come back; killed servers start empty" : "r: nothing is down");
    return;
  }
  const Disruption disruption = choose_disruption(key, scene_, disruptions_);
  say(fmt::format("{}: {}", key, disruption.text));
  if (disruption.is_refused()) return;
  ++disruptions_;
  formatter_.on_key(unix_ms());
  for (const size_t index : disruption.kills) local_cluster_.kill(index);
  if (disruption.cuts_off) cut_off(*disruption.cuts_off);
}

void Controller::toggle_cache_aside() {
  if (plain_) {
    plain_.reset();
    leased_.reset();
    return say("l: the cache-aside load stops");
  }
  plain_.emplace(local_cluster_, kPlainPrefix);
  leased_.emplace(local_cluster_, kLeasedPrefix);
  say("l: the same cache-aside load runs without and with leases");
}

void Controller::cut_off(size_t index) {
  std::vector<std::string> others;
  std::string admin;
  for (size_t other = LocalCluster::kServers; other < LocalCluster::kInstances; ++other) {
    if (other == index) continue;
    others.push_back(local_cluster_.processes()[other].name);
    admin = loopback(local_cluster_.processes()[other].port);
  }
  auto child = Child::start({own_program(), "drill", "cut", local_cluster_.processes()[index].name,
                             fmt::format("{}", fmt::join(others, ",")), "--for", "8s", "--warm-up",
                             "0s", "--yes", "--admin", admin, "--out", local_cluster_.folder()},
                            local_cluster_.folder() + "/drill.log");
  if (!child.ok()) return say(child.error());
  drill_.emplace(std::move(child).value());
  cut_off_ = index;
}

bool Controller::bring_all_back() {
  bool was_away = scene_.has_drill || drill_;
  if (was_away) {
    // The drill ends by itself if no proxy answers.
    admin_post(poller_.admin(), "/api/v1/drill",
               drill::encode(drill::DrillRequest{.kind = drill::DrillRequest::Kind::kStop,
                                                 .by = "the playground"}));
  }
  for (size_t index = 0; index < local_cluster_.processes().size(); ++index) {
    if (local_cluster_.runs(index)) continue;
    was_away = true;
    if (const auto why = local_cluster_.start_process(index)) say(*why);
  }
  if (was_away) formatter_.on_key(unix_ms());
  return was_away;
}

void Controller::say(const std::string& text) {
  const std::time_t now = std::time(nullptr);
  std::tm local{};
  ::localtime_r(&now, &local);
  event_log_.push_back(
      fmt::format("{:02}:{:02}:{:02}  {}", local.tm_hour, local.tm_min, local.tm_sec, text));
}

std::vector<std::string> Controller::take_event_log() { return std::exchange(event_log_, {}); }

}  // namespace quorate::cli::playground
