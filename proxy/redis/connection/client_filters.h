// The filters of CLIENT LIST and CLIENT KILL. Redis and Valkey have different filters, and read the
// same filter differently, so the parser follows the pool's server.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "backends/redis/server_release.h"
#include "proxy/redis/common/command.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/session/client_filter.h"

namespace quorate::redis {

/// Returns the error for the client, or nothing after adding the command's filters to `filter`.
/// REQUIRES: the command is CLIENT LIST, or CLIENT KILL in its form with filters.
std::optional<std::string> read_client_filter(const Command& command, ServerRelease release,
                                              const std::function<bool(std::string_view)>& is_user,
                                              session::ClientFilter& filter);

/// Returns a condition with as much of `value` as a comparison needs.
session::ClientCondition client_condition(session::ClientField field, std::string_view value);

bool matches(const session::ClientFilter& filter, const Session& session, base::Instant now);

}  // namespace quorate::redis
