#include "proxy/config/host_pattern.h"

#include <arpa/inet.h>

#include <algorithm>
#include <array>
#include <bitset>
#include <optional>

#include "consensus/base/text.h"

namespace quorate::config {

namespace {

/// Returns the family ('4' or '6') and then the bits as digits, so that a network is a prefix.
std::optional<std::string> address_bits(std::string_view host) {
  const bool v6 = host.contains(':');
  std::array<unsigned char, 16> bytes{};
  if (host.contains('\0') ||
      ::inet_pton(v6 ? AF_INET6 : AF_INET, std::string(host).c_str(), bytes.data()) != 1) {
    return std::nullopt;
  }
  std::string bits = v6 ? "6" : "4";
  for (size_t i = 0; i < (v6 ? 16U : 4U); ++i) bits += std::bitset<8>(bytes[i]).to_string();
  return bits;
}

std::optional<std::string> network_bits(std::string_view pattern) {
  const size_t slash = pattern.find('/');
  auto bits = address_bits(pattern.substr(0, slash));
  if (!bits || slash == std::string_view::npos) return bits;
  const auto length = base::parse_integer<size_t>(pattern.substr(slash + 1));
  if (!length || *length >= bits->size()) return std::nullopt;
  return bits->substr(0, 1 + *length);
}

bool is_dns_name(std::string_view text) {
  return !text.empty() && !is_ip_address(text) &&
         base::lower(text).find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_.") ==
             std::string::npos;
}

bool matches_pattern(std::string_view pattern, std::string_view host) {
  if (pattern == "*") return true;
  if (const auto network = network_bits(pattern)) {
    const auto bits = address_bits(host);
    return bits && bits->starts_with(*network);
  }
  if (!pattern.starts_with("*.")) return base::lower(host) == base::lower(pattern);
  return is_dns_name(host) && base::lower(host).ends_with(base::lower(pattern.substr(1)));
}

}  // namespace

std::optional<std::string> problem_with_host_pattern(std::string_view pattern) {
  if (pattern == "*" || network_bits(pattern) ||
      is_dns_name(pattern.substr(pattern.starts_with("*.") ? 2 : 0))) {
    return std::nullopt;
  }
  return R"(takes hosts without a port, as in "a.example.com", "*.example.com" or "10.0.1.0/24")";
}

std::optional<std::string> problem_with_network(std::string_view pattern) {
  if (network_bits(pattern)) return std::nullopt;
  return R"(takes IP addresses and networks, as in "10.0.1.7" or "10.0.1.0/24")";
}

bool is_wider_than_private(std::string_view network) {
  const auto bits = network_bits(network);
  if (!bits) return false;
  const size_t length = bits->size() - 1;
  if (bits->front() == '4') return length < 8;
  // A dual-stack socket shows the addresses of IPv4 in this network.
  const std::string mapped = network_bits("::ffff:0:0/96").value_or("");
  return length < 7 || mapped.starts_with(*bits) || (bits->starts_with(mapped) && length < 96 + 8);
}

bool is_ip_address(std::string_view host) { return address_bits(host).has_value(); }

bool matches_host(const std::vector<std::string>& patterns, std::string_view host) {
  return std::ranges::any_of(
      patterns, [host](const std::string& pattern) { return matches_pattern(pattern, host); });
}

}  // namespace quorate::config
