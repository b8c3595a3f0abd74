// The proxy's own SCRIPT LOAD of a client's script. A server may copy the script's first line into
// its error, with line ends. So the request needs sync markers, as the client's own does.
#pragma once

#include <string>
#include <string_view>

#include "backends/wire/resp_write.h"
#include "proxy/redis/common/relay_names.h"

namespace quorate::redis {

/// Sends the request, and drops its reply.
inline void load_script_quietly(Core& relay, Session& session, link::Link& link,
                                std::string_view body) {
  const std::string request = wire::encode_command({"SCRIPT", "LOAD", body});
  const relay::SyncScope checked(relay.sync_markers, link, true);
  relay.requests.forward_quietly(session, link, request, link.redis.database);
}

}  // namespace quorate::redis
