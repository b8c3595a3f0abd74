#include "proxy/config/login.h"

#include <algorithm>
#include <vector>

#include "proxy/config/dns_names.h"
#include "proxy/config/host_pattern.h"
#include "proxy/config/tls_profiles.h"

namespace quorate::config {

namespace {

/// Returns nullptr if the file does not list the address. The address's own `tls` is ignored.
const BackendSettings* entry_at(const PoolSettings& pool, const Address& address,
                                std::string_view name) {
  const BackendSettings* listed = nullptr;
  for (const BackendSettings& backend : pool.backends) {
    const Address& own = backend.address;
    const bool is_there =
        own.host == address.host && own.port == address.port && own.path == address.path;
    if (is_there && (listed == nullptr || backend.name == name)) listed = &backend;
  }
  return listed;
}

}  // namespace

Address with_tls(const PoolSettings& pool, Address address, std::string_view name) {
  if (const BackendSettings* listed = entry_at(pool, address, name)) {
    address.tls = listed->address.tls;
  } else if (const BackendSettings* origin = origin_of(pool, name)) {
    address.tls = backend_at(*origin, address.host).address.tls;
  } else {
    address.tls = pool.backend_tls;
  }
  return address;
}

tls::Choice tls_of_unknown_pool(const Settings& settings) {
  std::vector<tls::Choice> choices;
  for (const PoolSettings& pool : settings.pools) {
    if (pool.backend_tls) choices.push_back(pool.backend_tls);
    for (const BackendSettings& backend : pool.backends) {
      if (backend.address.tls) choices.push_back(backend.address.tls);
    }
  }
  if (settings.cluster.tls) choices.push_back(settings.cluster.tls);
  const auto strictest = std::ranges::min_element(choices, {}, [&](const tls::Choice& one) {
    const TlsSettings* profile = find_profile(settings, one.name);
    return profile != nullptr ? profile->verify : tls::Verify::kNone;
  });
  return strictest != choices.end() ? *strictest : tls::Choice();
}

Login login_for(const PoolSettings& pool, const Address& address, std::string_view name) {
  const BackendSettings* listed = entry_at(pool, address, name);
  const bool discovers = pool.discovery != Discovery::kNone;
  if (listed != nullptr && !(discovers && listed->password.empty())) {
    return {listed->user, listed->password};
  }
  const BackendSettings* origin = origin_of(pool, name);
  if (listed != nullptr || (discovers && pool.password_hosts.empty()) ||
      matches_host(pool.password_hosts, address.host)) {
    const BackendSettings& giver = origin != nullptr ? *origin : pool.backends.front();
    // A password that the file protects with TLS must not go to another server in plain text.
    if (listed == nullptr && origin == nullptr && giver.address.tls && !pool.backend_tls) {
      return {.withheld = !giver.password.empty()};
    }
    return {giver.user, giver.password};
  }
  if (origin != nullptr) return {.withheld = !origin->password.empty()};
  return {.withheld = std::ranges::any_of(pool.backends, [](const BackendSettings& backend) {
            return !backend.password.empty();
          })};
}

}  // namespace quorate::config
