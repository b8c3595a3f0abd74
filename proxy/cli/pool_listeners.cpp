#include "proxy/cli/pool_listeners.h"

#include <fmt/format.h>

#include <algorithm>

#include "consensus/base/error.h"
#include "proxy/cli/admin_access.h"
#include "proxy/config/address.h"

namespace quorate::cli {

std::vector<PoolListener> listeners_of(const admin::PoolReply& pool, bool is_here) {
  std::vector<PoolListener> listeners;
  listeners.reserve(pool.listen.size());
  for (const std::string& address : pool.listen) {
    listeners.push_back({address, std::ranges::contains(pool.listen_tls, address)});
  }
  if (pool.listen_tls.empty()) return listeners;
  std::ranges::stable_sort(listeners, {}, [is_here](const PoolListener& one) {
    if (one.has_tls) return 1;
    const auto address = config::parse_address(one.address);
    return is_here && address.ok() && config::is_loopback(address.value()) ? 0 : 2;
  });
  return listeners;
}

base::Result<config::Address, std::string> listener_endpoint(config::Address address,
                                                             bool has_tls) {
  if (has_tls) {
    const auto choice = listener_choice();
    if (!choice) return base::Failure{choice.error()};
    address.tls = choice.value();
    return address;
  }
  const bool stays_here = config::is_loopback(address) || config::is_wildcard_host(address);
  if (stays_here || !has_tls_options()) return address;
  return base::Failure{"the pool's listener " + address.text() +
                       " has no TLS, but the command has options for TLS"};
}

std::string tls_advice(const std::string& prefix) {
  return fmt::format(" (see --{0}cacert, --{0}sni, --{0}cert and --{0}key)", prefix);
}

std::string with_tls_advice(const std::string& problem) {
  return base::tells_of(problem, base::ErrorKind::kTlsCertificate) ? problem + tls_advice()
                                                                   : problem;
}

}  // namespace quorate::cli
