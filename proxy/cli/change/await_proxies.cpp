#include "proxy/cli/change/await_proxies.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <sstream>

#include "proxy/cli/admin_client.h"
#include "proxy/cli/change/await_job.h"
#include "proxy/config/utf8.h"
#include "proxy/exit_code.h"

namespace quorate::cli {

namespace {

using Json = nlohmann::ordered_json;

/// Returns "proxy c lacks the change", or the same for several proxies.
std::string lag_text(const std::vector<LaggingProxy>& proxies) {
  std::string text;
  for (const LaggingProxy& one : proxies) text += (text.empty() ? "" : ", ") + one.name;
  return proxies.size() == 1 ? "proxy " + text + " lacks the change"
                             : "proxies " + text + " lack the change";
}

/// Returns which shard still fences, and why; or "". A removed server matters only to a proxy that
/// lags.
std::string fencing_in(const Json& pool, bool has_lagging_proxy) {
  for (const Json& shard : pool.at("shards")) {
    if (has_lagging_proxy && shard.contains("removed_unfenced")) {
      return "the removed server " + at(shard, "removed_unfenced") +
             " has not fenced the proxies yet";
    }
    if (!shard.value("fencing", false)) continue;
    std::string text = fmt::format("shard {} has not fenced the proxies yet", at(shard, "name"));
    for (const Json& backend : pool.at("backends")) {
      if (backend.at("address") != shard.at("primary")) continue;
      const std::string why = backend.value("refusal", backend.value("warning", ""));
      if (!why.empty())
        text += fmt::format(" ({} {})", at(shard, "primary"), config::printable(why));
    }
    return text;
  }
  return {};
}

struct ChangeProgress {
  std::string outstanding;  ///< empty if the wait is over
  std::vector<LaggingProxy> lagging{};
};

ChangeProgress ask_for_progress(const std::string& admin, const Json& done, uint64_t& index) {
  const auto status = poll_status(admin);
  if (!status) return {admin + " does not answer"};
  const uint64_t applied = applied_index(*status);
  if (index == 0) index = applied;  // the pool had the settings already
  if (applied < index) return {admin + " has not applied the change"};
  auto lagging = proxies_without(admin, index);
  if (!lagging) return {"no leader answers"};
  ChangeProgress found{lagging->empty() ? "" : lag_text(*lagging), *lagging};
  for (const Json& pool : status->at("pools")) {
    const bool fences = pool.contains("shards") && at(pool, "protocol") == "redis" &&
                        at(pool, "consistency") != "none";
    if (pool.at("name") != done.at("awaits").at("fenced_pool") || !fences) continue;
    const std::string fencing = fencing_in(pool, !lagging->empty());
    found.outstanding =
        fencing.empty() || lagging->empty() ? fencing : found.outstanding + ", and " + fencing;
  }
  return found;
}

}  // namespace

std::optional<std::vector<LaggingProxy>> proxies_without(const std::string& admin, uint64_t index) {
  std::ostringstream ignored;
  const AdminAnswer table = admin_get(admin, "/api/v1/members", ignored);
  if (!table.body.is_object() || table.body.value("members", Json::array()).empty()) {
    return std::nullopt;
  }
  std::vector<LaggingProxy> lagging;
  for (const Json& member : table.body.at("members")) {
    const Json applied = member.value("applied", Json());
    if (applied.is_number() && applied.get<uint64_t>() >= index) continue;
    lagging.push_back({at(member, "name"), member.contains("down_seconds")});
  }
  return lagging;
}

int await_proxies(const std::string& admin, const Json& done, std::ostream& err) {
  using namespace std::chrono_literals;
  auto index = done.value("index", uint64_t{0});
  const auto poll = [&](base::Duration waited) -> JobStatus {
    const auto [outstanding, lagging] = ask_for_progress(admin, done, index);
    if (!outstanding.empty()) {
      if (waited < 1min) return {.progress = "waiting: " + outstanding};
      return {.exit_code = kExitFailed,
              .message = "quorate: the change is made, but does not hold yet: " + outstanding +
                         "\nbring such a proxy back to the cluster, or stop it and run quorate "
                         "member remove\n"};
    }
    if (lagging.empty()) return {.exit_code = kExitOk};
    // The leader hears a little later what a healthy proxy has applied.
    if (waited < 1s && !std::ranges::all_of(lagging, &LaggingProxy::is_down)) return {};
    return {.exit_code = kExitOk,
            .message = lag_text(lagging) + ": such a proxy is fenced at the servers of pool " +
                       at(done.at("awaits"), "fenced_pool") +
                       ", until it has reached the cluster\n"};
  };
  return await_job({.poll = poll, .interval = 20ms, .first_line = 500ms}, err);
}

}  // namespace quorate::cli
