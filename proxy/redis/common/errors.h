// The reply texts that several command families use. The error constants have no leading "-".
#pragma once

#include <string>
#include <string_view>

#include "backends/link/backend.h"
#include "backends/wire/redis_commands.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/relay/clients/join.h"
#include "proxy/relay/shared/reserved_keys.h"

namespace quorate::redis {

using relay::kReservedKey;

inline constexpr std::string_view kOkReply = "+OK\r\n";

inline constexpr std::string_view kCrossSlot =
    "CROSSSLOT Keys in request don't hash to the same backend";
inline constexpr std::string_view kDiscardedFor = "EXECABORT Transaction discarded because of: ";
inline constexpr std::string_view kNoMemoryForCommand =
    "OOM the proxy has no room for this command within its max_memory; nothing was executed";
inline constexpr std::string_view kNoMemoryForReply =
    "OOM the proxy has no room for the reply within its max_memory";
inline constexpr std::string_view kNoScript = "NOSCRIPT No matching script. Please use EVAL.";
inline constexpr std::string_view kRepliesDoNotFit =
    "ERR the backends' replies do not fit together";
inline constexpr std::string_view kCursorTooLong =
    "ERR the backends' replies to SCAN have cursors that are too long for this pool: "
    "scan each server directly";
inline constexpr std::string_view kServersTooOld =
    "backend servers are too old: this pool needs Redis 7.0 or later";
inline constexpr std::string_view kSyntaxError = "ERR syntax error";

/// Returns the error for a command that the user may not run, without the leading "-".
std::string no_permission(const wire::CommandSpec& spec);

/// Returns the error for a key whose pool this proxy lacks, without the leading "-".
std::string unserved_error(const relay::PrefixPlan& rule);

/// Appends the RESP error for a request to `backend` that ended without a reply.
void append_no_reply(std::string& out, const link::Backend& backend, RequestEnd end);

/// The whole reply that replaces a MOVED or ASK that the proxy cannot follow.
inline constexpr std::string_view kMovedAway =
    "-TRYAGAIN the key's slot has moved to another node: try again\r\n";

}  // namespace quorate::redis
