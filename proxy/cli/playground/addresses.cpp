#include "proxy/cli/playground/addresses.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>

namespace quorate::cli::playground {

std::vector<Hint> hints_for(const LocalCluster& local_cluster, size_t zone,
                            const std::string& program) {
  const LocalCluster::Proxy& proxy = local_cluster.proxies()[zone];
  const std::string admin =
      proxy.admin == LocalCluster::kDefaultAdminPort ? "" : " --admin " + loopback(proxy.admin);
  return {
      {fmt::format("redis-cli -p {} INCR visits", proxy.sessions), "3 copies on servers 1 to 5"},
      {fmt::format("redis-cli -p {} MSET a 1 b 2 c 3", proxy.cache), "sharded, no copies"},
      {fmt::format("memcstat --servers={}", loopback(proxy.pages)), "memcached, sharded"},
      {fmt::format("{} status{}", program, admin), ""},
      {fmt::format("{} drill backend {} --dead --for 5s{}", program,
                   loopback(local_cluster.processes().front().port), admin),
       ""}};
}

std::string addresses_json(const LocalCluster& local_cluster) {
  const auto endpoints = [](const LocalCluster::Proxy& proxy) {
    return nlohmann::ordered_json{{"sessions", loopback(proxy.sessions)},
                                  {"redis", loopback(proxy.cache)},
                                  {"memcached", loopback(proxy.pages)},
                                  {"admin", "http://" + loopback(proxy.admin)},
                                  {"config", proxy.config_file}};
  };
  nlohmann::ordered_json json = endpoints(local_cluster.proxies().front());
  for (const LocalCluster::Process& process : local_cluster.processes()) {
    const bool is_proxy = process.role == LocalCluster::Role::kProxy;
    nlohmann::ordered_json one = {{"name", process.name}, {"pid", process.child->pid()}};
    if (is_proxy || process.role == LocalCluster::Role::kSessions)
      one["zone"] = zone_name(process.zone);
    if (is_proxy) {
      one.update(endpoints(local_cluster.proxies()[process.zone]));
    } else {
      one["address"] = loopback(process.port);
    }
    json[is_proxy                                        ? "proxies"
         : process.role == LocalCluster::Role::kSessions ? "sessions_servers"
         : process.role == LocalCluster::Role::kCache    ? "redis_servers"
                                                         : "memcached_servers"]
        .push_back(std::move(one));
  }
  return json.dump(2, ' ', false, nlohmann::json::error_handler_t::replace) + "\n";
}

}  // namespace quorate::cli::playground
