// The handshake with a Redis server: AUTH, SELECT and HELLO. No client command is sent before the
// reply to HELLO arrives. That reply has the server's name, version and modules. An old server
// replies with an error, which also shows that it is alive.
//
// The code does no I/O: it builds the request and judges the replies.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "backends/link/greeting.h"
#include "backends/link/link.h"
#include "backends/wire/own_spelling.h"

namespace quorate::redis {

/// With a name, the questions for the mark and the migration fence come behind HELLO, and only
/// SELECT and READONLY follow.
/// HELLO sets the name, because a server takes it from every user, also while it is busy.
/// REQUIRES: a RESP flavor.
link::Greeting greeting(link::Flavor flavor, const link::Credentials& credentials);
/// Appends the request that gives a connection a new name.
void append_rename(std::string& out, link::Flavor flavor, std::string_view name);
link::GreetingVerdict judge_greeting_reply(link::Flavor flavor, std::string_view reply);

/// Returns true if `reply` is that to HELLO, and comes from a replica.
bool is_hello_of_replica(std::string_view reply);

/// Returns the migration fence in the reply to the handshake's question; 0 for nil or an error.
uint64_t migration_fence_in(std::string_view reply);
/// Returns true if a connection must send no command. `named` is the epoch in its name, and `fence`
/// is what it has read at the server after it has set that name.
bool is_fenced_out(uint64_t named, uint64_t fence);

/// Makes the handshake ask for GreetingVerdict::run_id.
void ask_for_run_id(link::Greeting& handshake);
/// Makes the handshake ask for GreetingVerdict::is_busy_late.
void ask_for_busy_threshold(link::Greeting& handshake);
/// Like the function above, and refuses another process than `run_id`, unless that is empty.
link::GreetingVerdict judge_greeting_reply(link::Flavor flavor, std::string_view reply,
                                           std::string_view run_id);

/// The PING of health checks. Its unusual spelling identifies it in the output of MONITOR.
inline constexpr std::string_view kProbe = "*1\r\n$4\r\nPing\r\n";
static_assert(kProbe.contains(wire::own_spelling("PING")));
/// A health check whose request and reply each exceed an Ethernet frame. So a link that drops only
/// large packets (a path MTU black hole) fails the check.
std::string large_probe();

/// Appends SELECT.
void append_select(std::string& out, uint16_t database);

}  // namespace quorate::redis
