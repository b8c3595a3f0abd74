#include "proxy/config/address.h"

#include <arpa/inet.h>
#include <net/if.h>
#include <netinet/in.h>
#include <sys/un.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <optional>
#include <vector>

#include "consensus/base/text.h"
#include "proxy/config/utf8.h"

namespace quorate::config {
namespace {

using base::Failure;
using Parsed = base::Result<Address, std::string>;

constexpr size_t kLongestPath = sizeof(sockaddr_un::sun_path) - 1;
constexpr size_t kLongestHost = 253;
constexpr size_t kLongestLabel = 63;

std::string quote(std::string_view text) { return "\"" + std::string(text) + "\""; }

using base::is_digit;

// Returns 4 bytes for IPv4 and 16 for IPv6, or nothing if `host` is no address of this family.
std::optional<std::string> binary(int family, std::string_view host) {
  std::array<char, sizeof(in6_addr)> bytes{};
  if (inet_pton(family, std::string(host).c_str(), bytes.data()) != 1) return std::nullopt;
  return std::string(bytes.data(), family == AF_INET ? sizeof(in_addr) : sizeof(in6_addr));
}

std::optional<std::string> binary(std::string_view host) {
  if (host.contains('\0')) return std::nullopt;
  if (auto v4 = binary(AF_INET, host)) return v4;
  return binary(AF_INET6, host);
}

// Returns "fe80::1" for "fe80::1%eth0". Keeps a zone that cannot be the name of an interface.
std::string_view without_zone(std::string_view host) {
  const size_t percent = host.find('%');
  if (percent == std::string_view::npos) return host;
  const std::string_view zone = host.substr(percent + 1);
  const bool plausible = !zone.empty() && zone.size() < IF_NAMESIZE &&
                         std::all_of(zone.begin(), zone.end(), [](char c) { return c > ' '; });
  return plausible ? host.substr(0, percent) : host;
}

bool is_host_name(std::string_view host) {
  if (host.empty() || host.size() > kLongestHost) return false;
  size_t label = 0;
  for (char c : host) {
    if (c == '.' ? label == 0 : !base::is_name_character(c)) return false;
    label = c == '.' ? 0 : label + 1;
    if (label > kLongestLabel) return false;
  }
  return true;
}

// "10.0.0.256" never resolves. One error at load is better than an error at every connect.
bool looks_like_ipv4(std::string_view host) {
  return std::all_of(host.begin(), host.end(), [](char c) { return is_digit(c) || c == '.'; });
}

Parsed parse_unix(std::string_view text, std::string_view path) {
  if (!path.starts_with('/')) {
    return Failure{quote(text) + ": the path of a unix socket begins with \"/\""};
  }
  if (path.ends_with('/')) return Failure{quote(text) + " is a folder, not a socket"};
  if (path.size() > kLongestPath) {
    return Failure{"the path of a unix socket has at most " + std::to_string(kLongestPath) +
                   " bytes; this one has " + std::to_string(path.size())};
  }
  if (std::ranges::any_of(path, is_control_character))
    return Failure{std::string("a path cannot contain control characters")};
  return Address{"", 0, std::string(path)};
}

// Returns advice for a common mistake in an address, or an empty string.
std::string hint(std::string_view text) {
  if (const size_t scheme = text.find("://"); scheme != std::string_view::npos) {
    const bool means_tls = text.starts_with("rediss:");
    const bool has_login = text.find_first_of("@?") != std::string_view::npos;  // never shown
    return (has_login ? "the address is a URL; write only host:port, and the login in \"user\" and "
                        "\"password\""
                      : quote(text) + " is a URL; write only host:port") +
           (means_tls ? ", and name a [tls.NAME] in \"tls\" or \"backend_tls\"" : "");
  }
  if (text.starts_with('/')) return "write \"unix:" + std::string(text) + "\" for a unix socket";
  if (std::all_of(text.begin(), text.end(), is_digit)) {
    return quote(text) + " has no host; write \"127.0.0.1:" + std::string(text) + "\"";
  }
  if (text.starts_with(':') && text.size() > 1 &&
      std::all_of(text.begin() + 1, text.end(), is_digit)) {
    return quote(text) + " has no host; write \"0.0.0.0" + std::string(text) +
           "\" for every interface";
  }
  if (binary(AF_INET6, without_zone(text))) {
    return "write an IPv6 address in brackets and with a port, as in \"[::1]:6379\"";
  }
  return {};
}

Parsed parse_tcp(std::string_view text, std::string_view host, std::string_view port) {
  const auto number = base::parse_integer<uint32_t>(port);
  if (!number || !std::all_of(port.begin(), port.end(), is_digit)) {
    return Failure{quote(text) + ": the port is a number, 1 to 65535"};
  }
  if (*number == 0 || *number > 65535) {
    return Failure{quote(text) + ": a port is 1 to 65535"};
  }
  if (port[0] == '0') return Failure{quote(text) + ": a port has no leading zeros"};
  return Address{std::string(host), static_cast<uint16_t>(*number), ""};
}

}  // namespace

Parsed parse_address(std::string_view text) {
  if (text.empty()) return Failure{std::string("an address cannot be empty")};
  if (text.contains('\0')) {
    return Failure{std::string("an address cannot contain a NUL byte")};
  }
  constexpr std::string_view kUnix = "unix:";
  if (text.starts_with(kUnix)) return parse_unix(text, text.substr(kUnix.size()));
  if (std::string meant = hint(text); !meant.empty()) return Failure{std::move(meant)};

  if (text.starts_with('[')) {
    const size_t close = text.find(']');
    if (close == std::string_view::npos) return Failure{quote(text) + ": \"]\" is missing"};
    const std::string_view host = text.substr(1, close - 1);
    if (!binary(AF_INET6, without_zone(host))) {
      return Failure{quote(text) + ": the text in brackets is not an IPv6 address"};
    }
    const std::string_view rest = text.substr(close + 1);
    if (!rest.starts_with(':') || rest.size() == 1) {
      return Failure{quote(text) + " has no port; write \"[" + std::string(host) + "]:PORT\""};
    }
    return parse_tcp(text, host, rest.substr(1));
  }

  const size_t colon = text.find(':');
  if (colon == std::string_view::npos || colon + 1 == text.size()) {
    return Failure{quote(text) + " has no port; write \"" + std::string(text.substr(0, colon)) +
                   ":PORT\""};
  }
  const std::string_view host = text.substr(0, colon);
  if (text.find(':', colon + 1) != std::string_view::npos) {
    return Failure{quote(text) +
                   " has more than one \":\"; an address is \"host:port\", \"[v6]:port\" or "
                   "\"unix:/path\""};
  }
  if (looks_like_ipv4(host) && !binary(AF_INET, host)) {
    return Failure{quote(host) + " is not an IPv4 address"};
  }
  if (!is_host_name(host)) return Failure{quote(host) + " is not a host name"};
  return parse_tcp(text, host, text.substr(colon + 1));
}

bool is_wildcard_host(const Address& address) {
  return address.host == "0.0.0.0" || address.host == "::";
}

bool is_loopback(const Address& address) {
  if (address.is_unix() || base::equal_ignoring_case(address.host, "localhost")) return true;
  const auto bytes = binary(address.host);
  if (!bytes) return false;
  if (bytes->size() == sizeof(in_addr)) return (*bytes)[0] == 127;
  return std::memcmp(bytes->data(), &in6addr_loopback, sizeof in6addr_loopback) == 0;
}

bool overlap(const Address& a, const Address& b) {
  if (a.is_unix() != b.is_unix()) return false;
  if (a.is_unix()) return a.path == b.path;
  if (a.port != b.port) return false;
  const auto left = binary(a.host);
  const auto right = binary(b.host);
  if (!left || !right) return base::equal_ignoring_case(a.host, b.host);
  if (left->size() != right->size()) return false;
  const std::string wildcard(left->size(), '\0');
  return *left == *right || *left == wildcard || *right == wildcard;
}

bool arrives_at(const Address& target, const Address& listening) {
  if (target.is_unix() || listening.is_unix()) {
    return target.is_unix() && listening.is_unix() && target.path == listening.path;
  }
  if (target.port != listening.port) return false;
  // A connection to the wildcard goes to loopback. "localhost" is the loopback of both families.
  const auto meant_by = [](std::string_view host) -> std::vector<std::string> {
    const std::string v4 = *binary(AF_INET, "127.0.0.1");
    const std::string v6 = *binary(AF_INET6, "::1");
    if (base::equal_ignoring_case(host, "localhost")) return {v4, v6};
    const auto bytes = binary(host);
    if (!bytes) return {};
    if (*bytes != std::string(bytes->size(), '\0')) return {*bytes};
    return {bytes->size() == v4.size() ? v4 : v6};
  };
  const auto targets = meant_by(target.host);
  if (targets.empty()) return base::equal_ignoring_case(target.host, listening.host);
  const auto own = binary(listening.host);
  const bool wildcard = own && *own == std::string(own->size(), '\0');
  const auto own_all = meant_by(listening.host);
  return std::ranges::any_of(targets, [&](const std::string& one) {
    if (!wildcard) return std::ranges::find(own_all, one) != own_all.end();
    const bool loopback = one.size() == sizeof(in_addr) ? one[0] == 127 : one == own_all.front();
    return loopback && one.size() == own->size();
  });
}

}  // namespace quorate::config
