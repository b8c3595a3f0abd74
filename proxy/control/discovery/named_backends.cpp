#include "proxy/control/discovery/named_backends.h"

#include <algorithm>

#include "backends/tls/profile.h"
#include "consensus/base/text.h"
#include "proxy/config/dns_names.h"
#include "proxy/config/host_pattern.h"
#include "proxy/control/plan/server_plan.h"

namespace quorate::control {

namespace {

using Names = std::map<std::string, NamedBackends>;

config::Address host_and_port(const relay::BackendPlan& server) {
  return {.host = server.host, .port = server.port, .path = server.path};
}

/// These names mean each proxy's own host (RFC 6761).
bool is_localhost_name(const std::string& host) {
  const std::string name = "." + base::lower(host);
  return name.ends_with(".localhost") || name.ends_with(".localhost.");
}

/// Returns true if a false server at `ip` would get no password that the file does not grant it.
bool keeps_password(const relay::BackendPlan& server, const config::PoolSettings* pool,
                    const std::string& ip) {
  return server.password.empty() ||
         (server.tls && server.tls.profile->options().verify == tls::Verify::kFull) ||
         (pool != nullptr && config::matches_host(pool->password_hosts, ip));
}

/// A member can put any address into the map, and that address holds for all pools.
bool is_trusted(const config::Settings& settings, const relay::ServingPlan& plan,
                const NamedBackends& named, const std::string& ip) {
  if (ip.empty() || !settings.cluster.grouped()) return true;
  const auto is_safe_for_backend = [&](cluster::BackendId id) {
    const relay::BackendPlan& server = *plan.backends[id];
    return keeps_password(server, settings.find_pool(plan.pools[server.pool]->name), ip);
  };
  const auto is_safe_for_pool = [&](const config::PoolSettings& pool) {
    return keeps_password(server_plan(&pool, host_and_port(named.server)), &pool, ip);
  };
  return std::ranges::all_of(named.ids, is_safe_for_backend) &&
         std::ranges::all_of(settings.pools, is_safe_for_pool);
}

Names served_names(const config::Settings& settings, const relay::ServingPlan& plan) {
  Names names;
  for (const auto& server : plan.backends) {
    if (server == nullptr || server->is_placeholder()) continue;
    const config::Address address = host_and_port(*server);
    if (!config::has_dns_name(address)) continue;
    const relay::PoolPlan& pool = *plan.pools[server->pool];
    const config::PoolSettings* own = settings.find_pool(pool.name);
    const base::Duration interval =
        own != nullptr ? own->resolve_interval : config::PoolSettings().resolve_interval;
    NamedBackends& named =
        names.try_emplace(address.text(), NamedBackends{*server, pool.protocol, interval})
            .first->second;
    named.interval = std::min(named.interval, interval);
    named.pools.insert(pool.name);
    named.ids.push_back(server->id);
  }
  return names;
}

void add_other_names(const cluster::ClusterMap& map, const relay::ServingPlan& plan,
                     const tls::Choice& unverified_tls, Names& names) {
  std::set<cluster::BackendSerial> served;
  for (const auto& server : plan.backends) {
    if (server != nullptr) served.insert(server->serial);
  }
  for (const auto& [serial, backend] : map.backends) {
    if (backend.state == cluster::BackendState::kRemoved || served.contains(serial)) continue;
    relay::BackendPlan server = server_plan(nullptr, backend.spec.address);
    if (!config::has_dns_name(host_and_port(server))) continue;
    const cluster::Pool& pool = map.pools.at(backend.pool);
    server.serial = serial;
    if (!pool.is_plain_text) server.tls = unverified_tls;
    names.try_emplace(backend.spec.address, NamedBackends{server, pool.spec.protocol,
                                                          config::PoolSettings().resolve_interval});
  }
}

}  // namespace

std::optional<cluster::VoteForAddresses::Vote> NamedBackends::new_vote(
    cluster::SessionId voter, const std::string& ip) const {
  if (!resolution) return std::nullopt;
  const auto cast = std::ranges::find(resolution->votes, voter, &cluster::Resolution::Vote::voter);
  if (ip == (cast != resolution->votes.end() ? cast->ip : "")) return std::nullopt;
  return cluster::VoteForAddresses::Vote{host_and_port(server).text(), resolution->ip, ip};
}

Names find_named_backends(const config::Settings& settings, const relay::ServingPlan& plan,
                          const cluster::ClusterMap& map, const tls::Choice& unverified_tls) {
  Names names = served_names(settings, plan);
  if (settings.cluster.may_vote()) add_other_names(map, plan, unverified_tls, names);
  if (map.cluster_version < 4) return names;
  for (const auto& [serial, backend] : map.backends) {
    const auto found = names.find(backend.spec.address);
    if (found == names.end() || backend.state == cluster::BackendState::kRemoved) continue;
    NamedBackends& named = found->second;
    if (settings.cluster.grouped() && is_localhost_name(named.server.host)) continue;
    if (named.resolution && *named.resolution != cluster::Resolution{}) continue;
    const cluster::Resolution& resolution = named.resolution.emplace(backend.resolution);
    named.agreed = {.ip = resolution.ip,
                    .former_ip = resolution.former_ip,
                    .run_id = backend.run_id,
                    .is_trusted = is_trusted(settings, plan, named, resolution.ip),
                    .votes = resolution.votes.size()};
  }
  return names;
}

}  // namespace quorate::control
