// `quorate kubernetes agent` and `ready`: the container beside each server, and its readiness
// probe. The kubelet stops the server only when the agent has ended.
#pragma once

#include <iosfwd>
#include <string>

#include "proxy/cli/admin_client.h"

namespace quorate::cli::kubernetes {

struct ServerOptions {
  std::string admin = kDefaultAdmin;  ///< the voters' admin ports, with commas
  std::string address;                ///< of the server in its pool
  std::string redis;                  ///< the server's address inside the pod, without TLS
  std::string memcached;              ///< the same; at most one of the two is set
  std::string certificate;            ///< the server's file, or empty
  std::string redis_config;           ///< the same
  std::string logins;                 ///< the folder of server_logins.h, or empty
  std::string sidecar_rules;          ///< the ACL rules of the sidecars' users
  unsigned timeout_seconds = 570;     ///< for the wait after SIGTERM
};

/// Ends an earlier drain of the server, and makes it load renewed certificates, memory limits and
/// logins. To drain, it needs $QUORATE_TOKEN_FILE with the role drain.
/// After SIGTERM, returns kExitOk when the server may stop, or kExitFailed if it gives up.
int run_agent(const ServerOptions& options, std::ostream& err);
/// Returns kExitOk if the server is ready; without an address, if all servers are.
int run_ready(const ServerOptions& options, std::ostream& err);

}  // namespace quorate::cli::kubernetes
