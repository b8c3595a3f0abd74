#include "proxy/cli/change/rollout_command.h"

#include <algorithm>
#include <chrono>
#include <sstream>
#include <string>

#include "consensus/cluster/changes/rollout.h"
#include "proxy/cli/admin_client.h"
#include "proxy/cli/apply/comparison.h"
#include "proxy/cli/change/await_job.h"
#include "proxy/config/utf8.h"
#include "proxy/exit_code.h"

namespace quorate::cli {

namespace {

/// Returns what the rollout of the change at `index` waits for, or "" if it is complete.
std::string pending_in_rollout(const std::string& admin, const std::string& name, uint64_t index) {
  std::ostringstream ignored;
  const auto map = fetch_map(admin, ignored);
  if (!map.ok()) return admin + " does not answer";
  if (map.value().index < index) return admin + " has not applied the change";
  const cluster::Pool* pool = map.value().find_pool(name);
  if (pool == nullptr) return "the cluster has no pool " + name;
  return cluster::rollout_waits_for(map.value(), *pool);
}

}  // namespace

void add_rollout_options(CLI::App& command, ChangeOptions& change) {
  const auto add_text = [&](const std::string& key, const char* what) {
    std::string flag = "--" + key;
    std::ranges::replace(flag, '_', '-');
    return command.add_option_function<std::string>(
        flag, [&change, key](const std::string& text) { change.request.texts[key] = text; }, what);
  };
  command.add_option("-p,--pool", change.request.pool, "the pool; needed if there are several");
  command
      .add_option("--prefix",
                  "the start of the keys, '' for all keys; may be repeated\n"
                  "(default: the list in the cluster and in the proxy's file)")
      ->type_name("TEXT")
      ->take_all()
      ->each([&change](const std::string& prefix) {
        change.request.listed_prefixes.push_back(prefix);
      });
  auto* compress = add_text("compress", "the next stage of compression, up or down")
                       ->check(CLI::IsMember({"off", "read", "on"}));
  add_text("encrypt", "the next stage of encryption, up or down")
      ->check(CLI::IsMember({"off", "read", "write", "strict"}))
      ->excludes(compress);
  add_text("keys",
           "the ids of all keys, with commas; the first key encrypts\n"
           "(default: as before, or the first key of the proxy's file)");
  add_text("leases", "add the prefixes to lease_prefixes, or remove them")
      ->check(CLI::IsMember({"on", "off"}));
  add_text("near_cache", "add the prefixes to near_cache_prefixes, or remove them")
      ->check(CLI::IsMember({"on", "off"}));
  command.add_flag("--force", change.request.force,
                   "go on although proxies or values are not ready;\n"
                   "without a change, end the rollout that runs");
  command.footer("Without a change, the command waits for the rollout that runs.");
}

int await_rollout(const ChangeOptions& options, const admin::ChangeReply& done, std::ostream& err) {
  using namespace std::chrono_literals;
  const std::string& pool = done.pool;
  const auto poll = [&](base::Duration waited) -> JobStatus {
    const std::string pending =
        config::printable(pending_in_rollout(options.admin, pool, done.index.value_or(0)));
    if (pending.empty()) return {.exit_code = kExitOk};
    if (waited < 1min) return {.progress = pending};
    return {.exit_code = kExitFailed,
            .message = "quorate: the wait is over, but " + pending +
                       "\nthe cluster keeps trying; quorate pool rollout -p " + pool +
                       " waits again\n"};
  };
  return await_job({.poll = poll, .first_line = 1s}, err);
}

}  // namespace quorate::cli
