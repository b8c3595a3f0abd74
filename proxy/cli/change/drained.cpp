#include "proxy/cli/change/drained.h"

#include <chrono>
#include <cstdint>

#include "proxy/cli/admin_client.h"
#include "proxy/cli/change/await_job.h"
#include "proxy/cli/change/await_proxies.h"
#include "proxy/exit_code.h"

namespace quorate::cli {

namespace {

using Json = nlohmann::ordered_json;

bool shows_drained(const Json& status, const std::string& pool_name, const std::string& name) {
  for (const Json& pool : status.value("pools", Json::array())) {
    if (pool_name != "-" && at(pool, "name") != pool_name) continue;
    for (const Json& backend : pool.at("backends")) {
      const bool is_meant = at(backend, "name") == name || at(backend, "address") == name;
      if (is_meant && backend.value("drained", false)) return true;
    }
  }
  return false;
}

/// Returns why the server may still be in use, or "". Sets `index`, if 0, to the log entry at which
/// the backend is seen drained. Sets `absent` to a note about the proxies that are down.
std::string use_of_drained(const std::string& admin, const std::string& pool,
                           const std::string& name, uint64_t& index, std::string& absent) {
  if (index == 0) {
    const auto status = poll_status(admin);
    if (!status || !shows_drained(*status, pool, name)) return "its pool still needs it";
    index = applied_index(*status);
  }
  const auto lagging = proxies_without(admin, index);
  if (!lagging) return "no leader answers";
  absent.clear();
  for (const LaggingProxy& proxy : *lagging) {
    if (!proxy.is_down) return "proxy " + proxy.name + " lacks the change";
    absent +=
        (absent.empty() ? "; a proxy that is down does not know it yet: " : ", ") + proxy.name;
  }
  return {};
}

}  // namespace

void report_drained(const std::string& admin, const std::string& name,
                    const nlohmann::ordered_json& done, std::ostream& err) {
  uint64_t index = 0;
  std::string absent;
  const auto poll = [&](base::Duration waited) -> JobStatus {
    const std::string use = use_of_drained(admin, at(done, "pool"), name, index, absent);
    if (!use.empty() && waited < std::chrono::seconds(5)) return {};
    return {.exit_code = kExitOk,
            .message = use.empty() ? name + " is drained (safe to stop)" + absent + "\n"
                                   : "do not stop " + name + " yet: " + use +
                                         "; see quorate backend list\n"};
  };
  await_job({.poll = poll}, err);
}

}  // namespace quorate::cli
