#include "proxy/control/faults/share_refusal.h"

namespace quorate::control {

std::optional<std::string> refusal_for_share(const Fault& fault, const std::string& pool,
                                             cluster::Consistency consistency) {
  if (fault.clients == 1 || !fault.proxies.empty() || !cluster::is_quorum(consistency))
    return std::nullopt;
  return "--clients has no meaning for a backend of the pool " + pool +
         ": the owner of a key asks its servers for all clients together, so a server cannot "
         "fail for some of them";
}

}  // namespace quorate::control
