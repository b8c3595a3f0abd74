// Looks for the mark of a cluster at the servers of a file, before a new cluster is founded. The
// calls change nothing on a server. They block, and must not run on an event loop.
#pragma once

#include <optional>
#include <vector>

#include "consensus/cluster/data_mark.h"
#include "proxy/client/blocking_client.h"
#include "proxy/config/settings.h"
#include "proxy/member/membership.h"

namespace quorate::control {

/// Returns the server's mark, which has no origin if there is none. Returns nullopt if the server
/// does not tell. REQUIRES: `server` is logged in, and in database 0.
std::optional<cluster::DataMark> read_mark(client::BlockingClient& server,
                                           config::Protocol protocol);

/// Ends at the first mark. Begins with no further server after two seconds.
member::MarkSearch search_marks(const std::vector<config::PoolSettings>& pools);

}  // namespace quorate::control
