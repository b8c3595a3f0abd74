#include "proxy/cli/change/await_shard.h"

#include <fmt/format.h>

#include <chrono>

#include "proxy/cli/admin_client.h"
#include "proxy/cli/change/await_job.h"
#include "proxy/cli/status/shard_tables.h"
#include "proxy/config/utf8.h"
#include "proxy/exit_code.h"

namespace quorate::cli {

namespace {

using Json = nlohmann::ordered_json;

/// What a command still waits for.
struct Outstanding {
  std::string text;         ///< empty if the wait is over
  std::string refusal;      ///< why the cluster does not use the server
  bool is_copying = false;  ///< a replica is syncing, which may take any time
};

/// Returns "primary", the stage of a replica, or "" if the server has no part in a shard.
std::string part_in_shard(const Json& pool, const std::string& address) {
  for (const Json& shard : pool.value("shards", Json::array())) {
    if (shard.value("primary", "") == address) return "primary";
    for (const Json& replica : shard.value("replicas", Json::array())) {
      if (replica.value("address", "") == address) return replica.value("stage", "");
    }
  }
  return {};
}

Json backend_at(const Json& pool, const std::string& address) {
  for (const Json& backend : pool.at("backends")) {
    if (backend.value("address", "") == address) return backend;
  }
  return Json::object();
}

Outstanding outstanding_in(const Json& pool, const Json& awaits) {
  const std::string former = awaits.value("demoted", "");
  if (!former.empty() && part_in_shard(pool, former) == "primary") {
    return {.text = former + " is still the primary"};
  }
  for (const Json& entry : awaits.value("in_sync", Json::array())) {
    const std::string address = entry.get<std::string>();
    const std::string part = part_in_shard(pool, address);
    const Json backend = backend_at(pool, address);
    const std::string state = backend.value("state", "removed");
    if (state == "up" && (part == "primary" || part == "in-sync")) continue;
    if (state == "joining") {
      return {.text = address + " has not passed its health checks: " +
                      config::printable(at(backend, "reason"))};
    }
    // A joining server is ejected while it loads the primary's data.
    if (state != "up" && part != "joining") {
      return {.text = fmt::format("{} is {}, and not up", address, state)};
    }
    for (const Json& shard : pool.value("shards", Json::array())) {
      if (at(shard, "name") != at(backend, "shard") || !lacks_primary(pool, shard)) continue;
      return {.text = fmt::format("{} cannot replicate while {} does not answer; backend remove "
                                  "--force gives that primary up",
                                  address, at(shard, "primary"))};
    }
    return {.text = address + (part.empty() ? " does not replicate yet" : " is syncing"),
            .refusal = backend.value("refusal", ""),
            .is_copying = !part.empty()};
  }
  return {};
}

Outstanding ask_for_outstanding(const std::string& admin, const Json& done) {
  const auto status = poll_status(admin);
  if (!status) return {.text = admin + " does not answer"};
  if (applied_index(*status) < done.value("index", uint64_t{0})) {
    return {.text = admin + " has not applied the change"};
  }
  for (const Json& pool : status->at("pools")) {
    if (pool.at("name") == done.at("pool")) return outstanding_in(pool, done.at("awaits"));
  }
  const Json& awaits = done.at("awaits");
  if (awaits.at("in_sync").empty() && awaits.value("demoted", "").empty()) return {};
  return {.text = admin + " does not serve the pool"};
}

}  // namespace

int await_shard(const std::string& admin, const Json& done, std::ostream& err) {
  using namespace std::chrono_literals;
  base::Duration timeout = 1min;
  const auto poll = [&](base::Duration waited) -> JobStatus {
    const Outstanding left = ask_for_outstanding(admin, done);
    if (left.text.empty()) return {.exit_code = kExitOk};
    if (left.is_copying) timeout = waited + 1min;
    if (left.refusal.empty() && waited < timeout) return {.progress = "waiting: " + left.text};
    return {.exit_code = kExitFailed,
            .message = "quorate: " + left.text + (left.refusal.empty() ? "" : ": ") +
                       config::printable(left.refusal) +
                       "\nthe cluster keeps trying; quorate backend list shows the progress\n"};
  };
  return await_job({.poll = poll}, err);
}

}  // namespace quorate::cli
