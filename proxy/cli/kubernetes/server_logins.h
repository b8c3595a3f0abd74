// The logins of the chart's Redis servers. Each kind has two, so that one can change while the
// proxies use the other. They are files, named like the keys of the chart's Secret:
//
//   server-password                  other-server-password                        the default user
//   sidecar-user, sidecar-password   other-sidecar-user, other-sidecar-password   the sidecars
//
// A server starts with these logins, and its agent gives it each later change.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "backends/wire/resp_tree.h"
#include "consensus/base/result.h"

namespace quorate::cli::kubernetes {

struct ServerLogins {
  std::vector<std::string> passwords;           ///< of the default user
  std::map<std::string, std::string> sidecars;  ///< the password of each user

  bool operator==(const ServerLogins&) const = default;
};

/// Returns those passwords of the default user that can be read. `folder` may be empty.
std::vector<std::string> read_server_passwords(const std::string& folder);

/// Fails unless the files are all there, and belong to one version of the Secret.
base::Result<ServerLogins, std::string> read_server_logins(const std::string& folder);

/// Returns the requests that leave a server with exactly these logins. They delete each former user
/// of the sidecars, which ends its connections. `users` is the reply to ACL USERS.
std::vector<std::string> requests_for(const ServerLogins& logins, std::string_view sidecar_rules,
                                      const wire::RespTree& users);

}  // namespace quorate::cli::kubernetes
