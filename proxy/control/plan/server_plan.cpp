#include "proxy/control/plan/server_plan.h"

#include <utility>

#include "proxy/config/address.h"
#include "proxy/config/login.h"

namespace quorate::control {

relay::BackendPlan server_plan(const config::PoolSettings* pool, const config::Address& address,
                               std::string_view name) {
  relay::BackendPlan server;
  server.host = address.host;
  server.port = address.port;
  server.path = address.path;
  if (pool == nullptr) return server;
  server.tls = config::with_tls(*pool, address, name).tls;
  config::Login login = config::login_for(*pool, address, name);
  server.user = std::move(login.user);
  server.password = std::move(login.password);
  return server;
}

relay::BackendPlan server_plan(const config::PoolSettings* pool, std::string_view address,
                               std::string_view name) {
  const auto parsed = config::parse_address(address);
  if (!parsed.ok()) return server_plan(nullptr, config::Address{.host = "invalid."});
  return server_plan(pool, parsed.value(), name);
}

}  // namespace quorate::control
