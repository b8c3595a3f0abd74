// The description of one client, for CLIENT LIST, CLIENT INFO and their filters.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "backends/redis/server_release.h"
#include "backends/wire/newer_client_commands.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/session/session.h"

namespace quorate::redis {

/// Returns the error if a client may not use `name` for itself or its library. The error begins
/// with `subject`.
std::optional<std::string> name_error(std::string_view subject, std::string_view name);
/// Returns the session's details, or the defaults if it has none.
const session::ClientDetails& details_of(const Session& session);
/// Returns the letters of the field "flags".
std::string client_flags_of(const Session& session);
/// Returns the letters of the field "capa".
std::string_view capabilities_of(const Session& session);
int64_t whole_seconds(base::Duration duration);
/// Sets Session::last_command to a subcommand that the built-in table lacks. The number of any
/// other command is its wire::RedisCommand.
void note_command(Session& session, wire::NewerClientCommand command);
/// Returns the client ID that receives the session's invalidations: 0 for the session itself, and
/// -1 without tracking.
int64_t redirect_of(const Session& session);

/// Appends the session's line of CLIENT LIST, with the fields that a server of `release` has.
/// `running` is the size in bytes of the command that the session is running.
void append_client_info(const Session& session, ServerRelease release, size_t running,
                        base::Instant now, std::string& out);

}  // namespace quorate::redis
