// Host patterns, as `admin.hosts` and `password_hosts` list them. Nothing is resolved: a name
// matches only names, and a network matches only IP addresses.
//
//   "cache.example.com"   "*.example.com"   "10.0.1.7"   "10.0.1.0/24"   "fd00::/8"   "*"
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::config {

/// Returns an error text, or nullopt if the pattern is valid.
std::optional<std::string> problem_with_host_pattern(std::string_view pattern);
/// The same for a pattern that must be an IP address or a network.
std::optional<std::string> problem_with_network(std::string_view pattern);
/// Returns true for a network that is larger than 10.0.0.0/8, or in IPv6 than fc00::/7.
bool is_wider_than_private(std::string_view network);

/// Returns true for IPv4 and IPv6. In this file, a `host` has no port and no brackets.
bool is_ip_address(std::string_view host);
bool matches_host(const std::vector<std::string>& patterns, std::string_view host);

}  // namespace quorate::config
