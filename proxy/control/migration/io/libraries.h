// The copier's steps for libraries of functions. They block. Failures are thrown as keys::Error.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "proxy/control/migration/io/proxy_fence.h"

namespace quorate::control {

/// Gives the libraries of `source` to the nodes that are off the ring.
void copy_libraries(NodeConnection& source, NodeConnections& nodes);

/// See CopierStep::kRenewGuards. Returns the addresses of the full servers, which take no library.
std::vector<std::string> renew_all_guards(const MigrationSite& site, NodeConnections& nodes,
                                          const std::function<void()>& idle);

}  // namespace quorate::control
