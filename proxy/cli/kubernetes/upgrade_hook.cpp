#include "proxy/cli/kubernetes/upgrade_hook.h"

#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <csignal>
#include <functional>
#include <ostream>
#include <set>
#include <sstream>
#include <thread>
#include <vector>

#include "proxy/cli/advise/advise_command.h"
#include "proxy/cli/apply/comparison.h"
#include "proxy/cli/change/await_job.h"
#include "proxy/cli/change/await_migration.h"
#include "proxy/cli/kubernetes/cluster_access.h"
#include "proxy/cli/kubernetes/server_state.h"
#include "proxy/client/blocking_socket.h"
#include "proxy/config/policies.h"
#include "proxy/config/utf8.h"
#include "proxy/control/apply/policy_steps.h"
#include "proxy/exit_code.h"

namespace quorate::cli::kubernetes {

namespace {

using namespace std::chrono_literals;

/// Also directs `options` to the observer.
std::optional<OwnObserver> begin_hook(ApplyOptions& options, base::Duration timeout,
                                      std::ostream& err) {
  // The first process of a container ignores a signal without a handler.
  std::signal(SIGTERM, [](int) { ::_exit(kExitFailed); });
  auto observer = start_observer(options.file, timeout, err);
  if (!observer) return std::nullopt;
  options.change.admin = observer->admin;
  options.change.request.pool = observer->file.pools.front().name;
  options.change.yes = true;
  return observer;
}

int refuse_upgrade(const std::string& why, std::ostream& err) {
  err << "quorate: " << config::printable(why) << "\nquorate: nothing was changed\n";
  return kExitFailed;
}

/// Returns one property of each server of `pool`, without repetitions.
std::set<std::string> of_agreed_servers(const cluster::ClusterMap& map, const std::string& pool,
                                        auto property) {
  std::set<std::string> found;
  for (const auto& [serial, backend] : map.backends) {
    if (map.pools.at(backend.pool).spec.name == pool &&
        backend.state != cluster::BackendState::kRemoved) {
      found.insert(std::invoke(property, backend.spec));
    }
  }
  return found;
}

std::set<std::string> agreed_servers(const cluster::ClusterMap& map, const std::string& pool) {
  return of_agreed_servers(map, pool, &cluster::BackendSpec::address);
}

/// Returns why the file would remove a shard that `options` keeps, or nullopt.
std::optional<std::string> why_shards_stay(const HookOptions& options,
                                           const cluster::ClusterMap& map,
                                           const config::PoolSettings& pool) {
  std::set<std::string> wanted;
  for (const config::BackendSettings& server : pool.backends) wanted.insert(server.shard_name());
  const size_t agreed = of_agreed_servers(map, pool.name, cluster::shard_name_of).size();
  if (!options.keeps_shards || agreed <= wanted.size()) return std::nullopt;
  const std::string count = std::to_string(agreed);
  return "the release has " + count + " shards, and only the value `shards` removes one. " +
         "To keep them, set shards=" + count;
}

/// Returns which server of the file is not in `agreed` and accepts no connection, or "".
std::string why_new_server_is_absent(const config::PoolSettings& pool,
                                     const std::set<std::string>& agreed) {
  for (const config::BackendSettings& server : pool.backends) {
    config::Address address = server.address;
    address.tls = {};
    if (!agreed.contains(address.text()) && !client::BlockingSocket::connect(address, 2s).ok())
      return "the new server " + address.text() + " does not run";
  }
  return {};
}

/// Unlike a dry run, this needs neither the new servers nor the proxies' new files.
std::string refusal_for_plan(const ApplyOptions& options, FileAndCluster sides, std::ostream& err) {
  for (auto& [id, session] : sides.map.sessions) {
    session.has_named_keys = true;
    session.keys.clear();
  }
  const auto plan = control::plan_apply(sides.file, sides.map, sides.context);
  if (!plan.ok()) return plan.error();
  for (const control::ApplyStep& step : plan.value().steps) {
    if (step.hides_keys && !options.allows_hidden_keys)
      return "this step hides keys: " + step.text + "; upgrade.allowKeyLoss does it anyway";
    if (step.stores_plaintext && !options.allows_plaintext)
      return "this step stores plaintext: " + step.text + "; upgrade.allowPlaintext does it anyway";
  }
  const auto prediction = prediction_for(plan.value(), sides, err);
  if (!prediction.ok()) return "the traffic of the pool could not be read";
  for (const std::string& line : prediction.value().lines) err << config::printable(line) << "\n";
  if (!prediction.value().has_refusals || options.change.request.allow_refusals) return {};
  return "the pool would refuse commands that applications send; upgrade.allowRefusals does it "
         "anyway";
}

/// A pod that starts with a new prefix refuses its writes until the cluster encrypts it. So the
/// encryption begins before any pod changes, and the proxies need its key from an earlier upgrade.
int begin_encryption(const std::string& admin, const config::PoolSettings& file,
                     std::ostream& err) {
  const cluster::KeyPolicies wanted = file.policies();
  while (true) {
    const auto map = fetch_map(admin, err);
    if (!map.ok()) return map.error();
    const cluster::Pool* pool = map.value().find_pool(file.name);
    if (pool == nullptr || !config::newly_plain_keys(wanted, pool->spec.policies)) return kExitOk;
    const auto step = control::next_policy_step(*pool, wanted, /*are_rules_set=*/false);
    if (!step) return kExitOk;
    ChangeOptions options{.admin = admin, .request = *step, .yes = true};
    options.request.pool = file.name;
    options.request.is_predicted = true;  // see refusal_for_plan()
    std::istringstream no_input;
    if (const int code = run_change(options, no_input, err, err); code != kExitOk) {
      err << "quorate: a new prefix to encrypt needs two upgrades: first one with only the key in "
             "pool.encrypt_keys, and, when every proxy has it, one with pool.encrypt_prefixes\n";
      return code;
    }
  }
}

/// A member has the name of its pod, which begins the pod's DNS name. It may advertise its IP.
bool is_listed(const cluster::Member& member, const config::ClusterSettings& wanted) {
  return std::ranges::any_of(wanted.join, [&](const config::Address& one) {
    return one.host.starts_with(member.name + ".") || one.text() == member.address;
  });
}

int remove_unlisted_voters(const FileAndCluster& sides, const config::ClusterSettings& wanted,
                           std::ostream& err) {
  std::vector<std::string> leaving;
  size_t staying = 0;
  for (const auto& [id, member] : sides.map.members) {
    if (member.role == cluster::MemberRole::kObserver) continue;
    if (is_listed(member, wanted)) {
      ++staying;
    } else {
      leaving.push_back(member.name);
    }
  }
  if (staying == 0) {
    err << "quorate: cluster.join names none of the voters, so none was removed\n";
    return kExitFailed;
  }
  for (const std::string& name : leaving) {
    const ChangeOptions options{.admin = sides.admin,
                                .request = {.action = "member remove", .name = name}};
    std::istringstream no_input;
    if (const int code = run_change(options, no_input, err, err)) return code;
  }
  return kExitOk;
}

/// A try may fail because a pod restarts, or because a proxy lacks its new file or a DNS record.
bool apply_within(int tries, const ApplyOptions& options, std::ostream& err) {
  std::istringstream no_input;
  while (run_apply(options, no_input, err, err) != kExitOk) {
    if (--tries == 0) return false;
    std::this_thread::sleep_for(5s);
  }
  return true;
}

/// The Job's deadline ends this wait.
void await_no_reason(const std::function<std::string()>& reason, std::ostream& err) {
  const auto poll = [&](base::Duration) -> JobStatus {
    const std::string why = reason();
    if (why.empty()) return {.exit_code = kExitOk};
    return {.progress = "waiting: " + config::printable(why)};
  };
  await_job({.poll = poll, .interval = 250ms}, err);
}

}  // namespace

int run_before_upgrade(HookOptions options, std::ostream& err) {
  const auto observer = begin_hook(options, 1min, err);
  if (!observer) return kExitFailed;
  const config::PoolSettings& pool = observer->file.pools.front();
  auto read = read_file_and_cluster(options, err);
  if (read.ok() && control::migrating_pool(read.value().map, read.value().context)) {
    await_migration(observer->admin, {pool.name, 0}, false, err);
    read = read_file_and_cluster(options, err);
  }
  if (!read.ok()) return read.error();
  const FileAndCluster& sides = read.value();
  if (const auto why = why_shards_stay(options, sides.map, pool)) return refuse_upgrade(*why, err);
  if (const std::string why = refusal_for_plan(options, sides, err); !why.empty())
    return refuse_upgrade(why, err);

  const std::set<std::string> agreed = agreed_servers(sides.map, pool.name);
  std::set<std::string> leaving = agreed;
  for (const config::BackendSettings& server : pool.backends) leaving.erase(server.address.text());
  if (const std::string why = leaving.empty() ? "" : why_new_server_is_absent(pool, agreed);
      !why.empty()) {
    return refuse_upgrade(*leaving.begin() + " would leave, while " + why +
                              ". Add servers in one upgrade, and remove servers in another",
                          err);
  }
  if (const int code = begin_encryption(observer->admin, pool, err)) return code;
  if (!leaving.empty() && !apply_within(3, options, err)) return kExitFailed;
  return remove_unlisted_voters(sides, observer->file.cluster, err);
}

int run_after_upgrade(HookOptions options, std::ostream& err) {
  const auto observer = begin_hook(options, base::Duration::max(), err);
  if (!observer) return kExitFailed;
  const config::PoolSettings& pool = observer->file.pools.front();
  const auto map = fetch_map(observer->admin, err);
  if (!map.ok()) return map.error();
  if (const auto why = why_shards_stay(options, map.value(), pool))
    return refuse_upgrade(*why, err);
  const std::set<std::string> agreed = agreed_servers(map.value(), pool.name);
  await_no_reason([&] { return why_new_server_is_absent(pool, agreed); }, err);
  if (!apply_within(24, options, err)) return kExitFailed;
  await_no_reason(
      [admin = observer->admin] {
        const auto status = current_status(admin);
        return status ? why_any_unready(*status).value_or("") : "no leader answers";
      },
      err);
  return kExitOk;
}

}  // namespace quorate::cli::kubernetes
