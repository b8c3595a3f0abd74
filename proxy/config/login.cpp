#include "proxy/config/login.h"

#include <algorithm>

#include "proxy/config/dns_names.h"
#include "proxy/config/host_pattern.h"

namespace quorate::config {

Login login_for(const PoolSettings& pool, const Address& address, std::string_view name) {
  const BackendSettings* listed = nullptr;
  for (const BackendSettings& backend : pool.backends) {
    if (backend.address == address && (listed == nullptr || backend.name == name)) {
      listed = &backend;
    }
  }
  const bool discovers = pool.discovery != Discovery::kNone;
  if (listed != nullptr && !(discovers && listed->password.empty())) {
    return {listed->user, listed->password};
  }
  const BackendSettings* origin = origin_of(pool, name);
  if (listed != nullptr || (discovers && pool.password_hosts.empty()) ||
      matches_host(pool.password_hosts, address.host)) {
    const BackendSettings& giver = origin != nullptr ? *origin : pool.backends.front();
    return {giver.user, giver.password};
  }
  if (origin != nullptr) return {.withheld = !origin->password.empty()};
  return {.withheld = std::ranges::any_of(pool.backends, [](const BackendSettings& backend) {
            return !backend.password.empty();
          })};
}

}  // namespace quorate::config
