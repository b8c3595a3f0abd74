// One twemproxy pool, read and validated by twemproxy's own rules (nc_conf.c of 0.5.0, plus the
// later "reuseport"). Defaults are not filled in.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/base/result.h"
#include "consensus/ring/placement.h"
#include "proxy/config/twemproxy/twemproxy_yaml.h"

namespace quorate::config {

struct TwemproxyServer {
  std::string address;  ///< "host:port", "[v6]:port" or "unix:/path"
  std::string name;     ///< the name on twemproxy's ring, given or derived
  uint32_t weight = 1;
};

struct TwemproxyPool {
  std::string name;
  std::string listen;                   ///< in quorate's notation
  std::optional<uint32_t> listen_mode;  ///< permissions of a unix socket
  std::optional<ring::HashKind> hash;
  std::optional<ring::Distribution> distribution;
  std::string hash_tag;             ///< empty if not set
  std::optional<uint32_t> timeout;  ///< milliseconds
  std::optional<uint32_t> backlog;
  std::optional<uint32_t> client_connections;
  std::optional<bool> tcpkeepalive;
  std::optional<bool> reuseport;
  std::optional<bool> redis;
  std::string redis_auth;
  std::optional<uint32_t> redis_db;
  std::optional<bool> preconnect;
  std::optional<bool> auto_eject_hosts;
  std::optional<uint32_t> server_connections;
  std::optional<uint32_t> server_retry_timeout;  ///< milliseconds
  std::optional<uint32_t> server_failure_limit;
  std::vector<TwemproxyServer> servers;

  ring::PlacementSpec spec() const;
  /// Returns one ring node for each of `servers`, in the same order.
  std::vector<ring::RingNode> nodes() const;
};

/// Returns the pools, or all errors in file order.
base::Result<std::vector<TwemproxyPool>, std::vector<ImportError>> read_twemproxy(
    std::string_view yaml_text);

}  // namespace quorate::config
