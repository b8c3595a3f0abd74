// The description of one client, for CLIENT LIST, CLIENT INFO and the filters of CLIENT KILL.
#pragma once

#include <string>
#include <string_view>

#include "proxy/redis/common/relay_names.h"
#include "proxy/session/session.h"

namespace quorate::redis {

/// Returns true if CLIENT SETNAME accepts `name`.
bool is_client_name(std::string_view name);
/// Returns the name from CLIENT SETNAME, or an empty string.
std::string_view client_name_of(const Session& session);
std::string_view user_name_of(const Session& session);
/// Returns the client ID that receives the session's invalidations: 0 for the session itself, and
/// -1 without tracking.
int64_t redirect_of(const Session& session);

/// Appends the session's line of CLIENT LIST. `running` is the size in bytes of the command that
/// the session is running.
void append_client_info(const Session& session, size_t running, base::Instant now,
                        std::string& out);

}  // namespace quorate::redis
