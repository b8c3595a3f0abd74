#include "proxy/config/login.h"

#include <algorithm>

#include "proxy/config/dns_names.h"
#include "proxy/config/host_pattern.h"

namespace quorate::config {

namespace {

/// Returns nullptr if the file does not list the address. The address's own `tls` is ignored.
const BackendSettings* entry_at(const PoolSettings& pool, const Address& address,
                                std::string_view name) {
  const BackendSettings* listed = nullptr;
  for (const auto* entries : {&pool.backends, &pool.leaving_backends}) {
    for (const BackendSettings& backend : *entries) {
      const Address& own = backend.address;
      const bool is_there =
          own.port == address.port && own.host == address.host && own.path == address.path;
      if (is_there && (listed == nullptr || backend.name == name)) listed = &backend;
    }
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

std::optional<uint32_t> database_for(const PoolSettings& pool, const Address& address,
                                     std::string_view name) {
  if (const BackendSettings* listed = entry_at(pool, address, name)) return listed->db;
  const auto named = std::ranges::find(pool.backends, name, &BackendSettings::name);
  const BackendSettings* own = named != pool.backends.end() ? &*named : origin_of(pool, name);
  return own != nullptr ? own->db : pool.backends.front().db;
}

bool has_backend_tls(const PoolSettings& pool) {
  return pool.backend_tls || std::ranges::any_of(pool.backends, [](const BackendSettings& backend) {
           return static_cast<bool>(backend.address.tls);
         });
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
