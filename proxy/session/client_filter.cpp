#include "proxy/session/client_filter.h"

#include "consensus/base/text.h"

namespace quorate::session {

namespace {

using base::append_number;

}  // namespace

std::string PeerAddress::text(const std::string& local) const {
  std::string out;
  if (ip_bytes == 0) {
    // The configuration has "unix:/path"; redis-server prints "/path:0".
    constexpr std::string_view kUnix = "unix:";
    out = local.starts_with(kUnix) ? local.substr(kUnix.size()) : local;
    return out + ":0";
  }
  if (ip_bytes == 4) {
    for (size_t i = 0; i < 4; ++i) {
      if (i > 0) out.push_back('.');
      append_number(out, ip[i], 10);
    }
  } else {
    out.push_back('[');
    for (size_t i = 0; i < 16; i += 2) {
      if (i > 0) out.push_back(':');
      append_number(out, static_cast<unsigned>(ip[i] << 8 | ip[i + 1]), 16);
    }
    out.push_back(']');
  }
  out.push_back(':');
  append_number(out, port, 10);
  return out;
}

}  // namespace quorate::session
