#include "proxy/session/client_filter.h"

#include <arpa/inet.h>

#include <string_view>

namespace quorate::session {

std::string PeerAddress::text(const std::string& local) const {
  if (ip_bytes == 0) {
    // The configuration has "unix:/path"; redis-server prints "/path:0".
    constexpr std::string_view kUnix = "unix:";
    return (local.starts_with(kUnix) ? local.substr(kUnix.size()) : local) + ":0";
  }
  std::string out = ip_bytes == 4 ? "" : "[";
  return out.append(ip_text()).append(ip_bytes == 4 ? ":" : "]:").append(std::to_string(port));
}

std::string PeerAddress::ip_text() const {
  if (ip_bytes == 0) return {};
  std::array<char, INET6_ADDRSTRLEN> text{};
  inet_ntop(ip_bytes == 4 ? AF_INET : AF_INET6, ip.data(), text.data(), text.size());
  return text.data();
}

bool PeerAddress::is_loopback() const {
  const std::string text = ip_text();
  return text.starts_with("127.") || text.starts_with("::ffff:127.") || text == "::1";
}

}  // namespace quorate::session
