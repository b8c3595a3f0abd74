#include "proxy/cli/drill/canary/endpoint_url.h"

#include "consensus/base/format.h"
#include "consensus/base/text.h"
#include "proxy/config/address.h"

namespace quorate::canaries {

namespace {

std::string_view plain_scheme(std::string_view scheme) {
  if (scheme == "rediss") return "redis";
  if (scheme == "rediss+sentinel") return "redis+sentinel";
  return scheme == "memcached+tls" ? "memcached" : scheme;
}

}  // namespace

base::Result<EndpointUrl, std::string> parse_endpoint_url(std::string_view url) {
  const auto refuse = [](const char* why) { return base::Failure{std::string(why)}; };
  const std::string_view written = url.substr(0, url.find("://"));
  const std::string_view scheme = plain_scheme(written);
  const bool is_sentinel = scheme == "redis+sentinel";
  if (written == url || (scheme != "redis" && scheme != "memcached" && !is_sentinel)) {
    return refuse(
        "an endpoint begins with redis://, redis+sentinel:// or memcached://; with TLS, with "
        "rediss://, rediss+sentinel:// or memcached+tls://");
  }
  EndpointUrl endpoint;
  endpoint.has_tls = scheme != written;
  if (scheme == "memcached") endpoint.protocol = cluster::Protocol::kMemcached;
  std::string_view rest = url.substr(written.size() + 3);
  if (const size_t at = rest.rfind('@'); at != std::string_view::npos) {
    std::string_view login = rest.substr(0, at);
    // As for redis-cli, a single word is the password.
    if (login.contains(':')) {
      endpoint.user = base::percent_decoded(base::cut_at(login, ':'));
    }
    endpoint.password = base::percent_decoded(login);
    rest.remove_prefix(at + 1);
  }
  if (!is_sentinel && rest.contains('?'))
    return refuse("the URL has options after a ?; remove them, and use those of --help");
  const char* port = is_sentinel ? ":26379" : scheme == "redis" ? ":6379" : ":11211";
  for (std::string_view hosts = base::cut_at(rest, '/'); !hosts.empty();) {
    std::string host(base::cut_at(hosts, ','));
    if (host.ends_with(']') || !host.contains(':')) host += port;
    const auto address = config::parse_address(host);
    if (!address) return refuse("the endpoint's address is not of the form host:port");
    endpoint.addresses.push_back(address.value());
  }
  if (endpoint.addresses.empty()) return refuse("the endpoint has no host");
  if (is_sentinel) {
    endpoint.sentinel_name = base::percent_decoded(base::cut_at(rest, '/'));
    if (endpoint.sentinel_name.empty()) {
      return refuse("the endpoint needs the primary's name: redis+sentinel://host:port/NAME");
    }
  }
  if (scheme == "memcached" && (!rest.empty() || endpoint.addresses.size() > 1)) {
    return refuse("a memcached endpoint is one host:port");
  }
  const auto database = base::parse_integer<uint16_t>(rest.empty() ? "0" : rest);
  if (!database) return refuse("the endpoint's database is not a number");
  endpoint.database = *database;
  return endpoint;
}

}  // namespace quorate::canaries
