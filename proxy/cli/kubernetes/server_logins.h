// The logins of the chart's Redis servers. They are files, named like the keys of the chart's
// Secret. During a rotation, the second ones are valid too. Only server-password must exist.
//
//   the default user   server-password, second-server-password
//   the sidecars       sidecar-user, sidecar-password, second-sidecar-user, second-sidecar-password
//
// A server starts with only server-password. Its agent gives it the rest, and each later change.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "backends/wire/resp_tree.h"
#include "consensus/base/result.h"

namespace quorate::cli::kubernetes {

struct ServerLogins {
  std::vector<std::string> passwords;                        ///< of the default user
  std::map<std::string, std::vector<std::string>> sidecars;  ///< the passwords of each user

  bool operator==(const ServerLogins&) const = default;
};

/// Returns those passwords of the default user that can be read. `folder` may be empty.
std::vector<std::string> read_server_passwords(const std::string& folder);

/// Fails if a login is not valid, or if the files belong to two versions of the Secret.
base::Result<ServerLogins, std::string> read_server_logins(const std::string& folder);

/// Returns the requests that leave a server with exactly these logins. They delete each former user
/// of the sidecars, which ends its connections. `users` is the reply to ACL USERS.
std::vector<std::string> requests_for(const ServerLogins& logins, std::string_view sidecar_rules,
                                      const wire::RespTree& users);

}  // namespace quorate::cli::kubernetes
