// The links of quorum pools. All acceptor requests of one worker to one backend travel on one
// RESP3 main link, in order. Its handshake checks that the server is the process that was admitted.
#pragma once

#include <cstdint>
#include <string_view>

#include "proxy/redis/common/relay_names.h"

namespace quorate::redis {

/// Returns true if the link carries acceptor requests.
bool is_quorum_link(Core& relay, const link::Link& link);

/// Returns the backend's link for acceptor requests, or nullptr if the link takes no request now.
link::Link* quorum_link(Core& relay, link::Backend& backend);

/// Sends `replies` commands as one request. `receiver` gets each reply, with `owner` in its
/// Pending.
void send_on_quorum_link(Core& relay, const Receiver& receiver, link::Link& link,
                         std::string_view bytes, base::SlabId owner, uint32_t replies);

/// Closes the connection with the number `opening`, so that a new handshake checks the server's
/// identity and loads the scripts again.
void renew_quorum_link(Core& relay, cluster::BackendId backend, uint64_t opening);

}  // namespace quorate::redis
