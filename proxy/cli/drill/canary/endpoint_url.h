// The URL of an endpoint that is not quorate:
//
//   redis://[[user]:password@]host[:port][,host[:port]…][/db]   a server, a Cluster or a Sentinel
//   redis+sentinel://[[user]:password@]host[:port][,…]/name[/db]
//   memcached://[user:password@]host[:port]
//
// With TLS, the schemes are rediss, rediss+sentinel and memcached+tls. User and password may be
// percent-encoded. No error message repeats a part of the URL, which may be a password.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/base/result.h"
#include "consensus/cluster/topology.h"
#include "proxy/config/settings.h"

namespace quorate::canaries {

struct EndpointUrl {
  cluster::Protocol protocol = cluster::Protocol::kRedis;
  std::vector<config::Address> addresses;
  std::string user;
  std::string password;
  std::string sentinel_name;  ///< empty unless the URL names Sentinels
  uint16_t database = 0;
  bool has_tls = false;  ///< the caller must give each of `addresses` its Choice
};

base::Result<EndpointUrl, std::string> parse_endpoint_url(std::string_view url);

}  // namespace quorate::canaries
