#include "proxy/config/dns_names.h"

#include <netinet/in.h>

#include <algorithm>

#include "proxy/config/host_pattern.h"

namespace quorate::config {
namespace {

constexpr char kBeforeIp = '@';

}  // namespace

bool has_dns_name(const Address& address) {
  return !address.is_unix() && !address.host.contains(':') && !is_ip_address(address.host);
}

bool is_expanded(const PoolSettings& pool, const BackendSettings& entry) {
  return pool.resolve == Resolve::kAll && has_dns_name(entry.address);
}

BackendSettings backend_at(const BackendSettings& entry, const std::string& ip) {
  BackendSettings backend = entry;
  backend.address.host = ip;
  backend.address.tls.resolved_from = entry.address.host;
  backend.name += kBeforeIp + ip;
  return backend;
}

const BackendSettings* origin_of(const PoolSettings& pool, std::string_view name) {
  const size_t end = name.rfind(kBeforeIp);
  if (pool.resolve != Resolve::kAll || end == std::string_view::npos) return nullptr;
  const auto entry = std::ranges::find(pool.backends, name.substr(0, end), &BackendSettings::name);
  return entry != pool.backends.end() && is_expanded(pool, *entry) ? &*entry : nullptr;
}

void check_dns_names(const PoolSettings& pool, const TableFindings& table) {
  if (pool.resolve != Resolve::kAll || !table.are_valid({"backends"})) return;
  if (pool.is_quorum() || pool.has_shards()) {
    return table.error("resolve",
                       "resolve: \"all\" needs consistency \"none\" and no shards; a change in DNS "
                       "must not take a server with copies away");
  }
  if (pool.discovery != Discovery::kNone) {
    return table.error(
        "resolve", "resolve: \"all\" with discovery; either DNS or the servers name the backends");
  }
  for (size_t i = 0; i < pool.backends.size(); ++i) {
    const BackendSettings& entry = pool.backends[i];
    if (!is_expanded(pool, entry) || entry.password.empty() || !pool.password_hosts.empty())
      continue;
    table.backend(i).error("password",
                           "password: with resolve = \"all\", say which addresses may receive it: "
                           "password_hosts = [\"10.0.0.0/8\"]");
  }
}

}  // namespace quorate::config
