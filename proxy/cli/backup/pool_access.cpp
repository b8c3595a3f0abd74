#include "proxy/cli/backup/pool_access.h"

#include <chrono>
#include <cstddef>
#include <cstdlib>
#include <set>
#include <sstream>
#include <vector>

#include <nlohmann/json.hpp>

#include "backends/memcached/own_requests.h"
#include "proxy/cli/admin_access.h"
#include "proxy/cli/admin_client.h"
#include "proxy/cli/backup/key_types.h"
#include "proxy/cli/backup/value_limit.h"
#include "proxy/cli/pool_listeners.h"
#include "proxy/config/address.h"
#include "proxy/config/settings.h"
#include "proxy/config/substitution.h"
#include "proxy/exit_code.h"

namespace quorate::backup {

namespace {

using Json = nlohmann::ordered_json;

Json status_at(const std::string& admin) {
  std::ostringstream problem;
  const cli::AdminAnswer answer = cli::admin_get(admin, "/api/v1/status", problem);
  const int code = cli::problem_with(answer, admin, problem);
  if (code == kExitOk) return answer.body;
  std::string sentence = problem.str();
  sentence.pop_back();                                         // the line end
  throw Error(sentence.substr(sentence.find(' ') + 1), code);  // without "quorate: "
}

const Json& pool_named(const Json& pools, const std::string& name) {
  std::string names;
  for (const Json& pool : pools) {
    if (pool.at("name") == name || (name.empty() && pools.size() == 1)) return pool;
    names += (names.empty() ? "" : ", ") + cli::at(pool, "name");
  }
  throw Error((name.empty() ? "name a pool with --pool" : "there is no pool " + name) +
                  "; the proxy has: " + names,
              kExitUsage);
}

bool has_listener(const Json& pool) { return !pool.value("listen", Json::array()).empty(); }

const Json& entrance_of(const Json& pools, const Json& pool) {
  if (has_listener(pool)) return pool;
  const std::string name = pool.at("name");
  const Json* found = nullptr;
  for (const Json& other : pools) {
    for (const Json& rule : other.value("prefixes", Json::array())) {
      if (rule.value("pool", "") != name || !has_listener(other)) continue;
      if (found != nullptr && found != &other) {
        throw Error("several pools lead to pool " + name + "; give it a `listen` address");
      }
      found = &other;
    }
  }
  if (found == nullptr) throw Error("pool " + name + " has no `listen` address at this proxy");
  return *found;
}

config::Address listener_of(const Json& pool, const std::string& admin) {
  const config::Address proxy = cli::parse_admin(admin).value();
  const bool is_remote = !config::is_loopback(proxy);
  const std::vector<cli::PoolListener> listeners = cli::listeners_of(pool, !is_remote);
  const cli::PoolListener best = listeners.empty() ? cli::PoolListener() : listeners.front();
  const auto listener = config::parse_address(best.address);
  if (!listener) throw Error(listener.error());
  config::Address address = listener.value();
  // No certificate names a wildcard.
  if ((is_remote || best.has_tls) && is_wildcard(address)) address.host = proxy.host;
  const auto endpoint = cli::listener_endpoint(address, best.has_tls);
  if (!endpoint) throw Error(endpoint.error(), kExitUsage);
  return endpoint.value();
}

PoolAccess access_by(const Json& status, const Options& options) {
  const Json& pool = pool_named(status.at("pools"), options.pool);
  const Json& entrance = entrance_of(status.at("pools"), pool);
  PoolAccess access{.name = pool.at("name"), .protocol = pool.at("protocol")};
  access.endpoint = {
      .name = "pool " + access.name,
      .address = listener_of(entrance, options.admin),
      .user = options.login.user,
      .password = password_of(options.login, "QUORATE_PASSWORD"),
      .login_advice = "log in with --user, and --password-file or QUORATE_PASSWORD",
      .with_tls_advice = [](const std::string& why) { return cli::with_tls_advice(why); },
      .max_value_bytes = max_value_bytes(),
      .is_memcached = access.protocol == "memcached",
      .is_quorum = pool.contains("replication")};
  access.entrance = entrance.at("name");
  for (const Json& rule : entrance.value("prefixes", Json::array())) {
    access.rules[rule.at("prefix")] = rule.value("pool", access.entrance);
  }
  access.has_single_copies =
      !pool.contains("discovery") &&
      pool.value("settings", Json::object()).value("consistency", "none") == "none";
  // A proxy without a cluster does not tell its interval.
  const auto usual_ms =
      static_cast<uint32_t>(config::PoolSettings{}.probe_interval / std::chrono::milliseconds(1));
  access.probe_interval_ms =
      pool.value("settings", Json::object()).value("probe_interval_ms", usual_ms);
  access.process_id = status.at("pid");
  access.epoch = pool.at("epoch");
  std::set<std::string> versions;
  for (const Json& backend : pool.at("backends")) {
    const std::string address = backend.at("address");
    const std::string version = cli::at(backend, "version");
    if (access.endpoint.is_memcached && version != "-" &&
        memcached::command_set_of(version) != memcached::CommandSet::kMeta) {
      throw Error("backend " + address + " is older than memcached 1.6.10");
    }
    versions.insert(version);
    if (backend.at("state") == "ejected") access.absent_backend = address;
    if (const std::string id = cli::at(backend, "run_id"); id != "-") access.run_ids[address] = id;
  }
  access.endpoint.has_mixed_versions = versions.size() > 1 || access.entrance != access.name;
  return access;
}

}  // namespace

const std::string& PoolAccess::holder_of(std::string_view key) const {
  const std::string* holder = &entrance;
  for (const auto& [prefix, pool] : rules) {  // a longer prefix of the key comes later
    if (key.starts_with(prefix)) holder = &pool;
  }
  return *holder;
}

PoolAccess find_pool(const Options& options) {
  try {
    return access_by(status_at(options.admin), options);
  } catch (const Json::exception& error) {
    throw Error(options.admin + " has an unknown form of status: " + error.what());
  }
}

bool is_wildcard(const config::Address& address) {
  return address.host == "0.0.0.0" || address.host == "::";
}

std::string password_of(const LoginOptions& login, const char* variable) {
  constexpr size_t kLongest = size_t{64} << 10;
  if (login.password_file.empty()) {
    const char* value = std::getenv(variable);
    return value == nullptr ? "" : value;
  }
  const auto text = config::read_file(login.password_file, kLongest);
  if (!text) throw Error(login.password_file + ": " + text.error(), kExitUsage);
  return text.value().substr(0, text.value().find_last_not_of("\r\n") + 1);
}

}  // namespace quorate::backup
