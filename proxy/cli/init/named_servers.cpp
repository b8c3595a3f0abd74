#include "proxy/cli/init/named_servers.h"

#include <optional>

#include "proxy/cli/drill/canary/endpoint_url.h"
#include "proxy/config/address.h"

namespace quorate::cli {

base::Result<NamedServers, std::string> read_named_servers(const std::vector<std::string>& words,
                                                           const std::string& user) {
  NamedServers named;
  std::optional<canaries::EndpointUrl> first;
  for (const std::string& word : words) {
    if (word.starts_with("unix:") || !word.contains("://")) {
      // The error of parse_address() would repeat the password.
      if (!word.starts_with("unix:") && word.contains('@'))
        return base::Failure{std::string("a login needs a URL: redis://user:password@host:port")};
      auto address = config::parse_address(word);
      if (!address) address = config::parse_address(word + ":6379");
      if (!address) return base::Failure{"address: " + address.error()};
      named.servers.push_back({address.value().text(), {.user = user}});
      continue;
    }
    const auto parsed = canaries::parse_endpoint_url(word);
    if (!parsed) return base::Failure{parsed.error()};
    const canaries::EndpointUrl& url = parsed.value();
    if (!first) first = url;
    if (url.has_tls != first->has_tls || url.database != first->database ||
        url.sentinel_name != first->sentinel_name) {
      return base::Failure{std::string("the URLs must have the same scheme and the same path")};
    }
    for (const config::Address& address : url.addresses) {
      named.servers.push_back(
          {address.text(), {.user = url.user.empty() ? user : url.user, .password = url.password}});
    }
  }
  if (!first) return named;
  named.has_tls = first->has_tls;
  named.database = first->database;
  named.sentinel_name = first->sentinel_name;
  return named;
}

}  // namespace quorate::cli
