// SLOWLOG, and the two settings of CONFIG that belong to it. They are about this proxy's log of the
// pool that the client has connected to.
//
// An entry has exactly the six fields of Redis, because go-redis reads no more. So the parts of
// the duration are the command's last argument.
#pragma once

#include <optional>
#include <string>

#include "proxy/redis/common/command.h"
#include "proxy/redis/data/config_secrets.h"
#include "proxy/relay/shared/process_facts.h"

namespace quorate::redis {

/// Runs SLOWLOG GET, LEN, RESET or HELP, and appends the reply.
void run_slowlog(relay::ProcessFacts& facts, const Command& command, std::string& out);

/// Runs a CONFIG SET and returns its reply. Returns nullopt if it names no setting of the slow log.
std::optional<std::string> configure_slowlog(relay::SlowLog& log, const Command& command);
/// Returns the settings as CONFIG GET shows them.
OwnSettings slowlog_settings(const relay::SlowLog& log, cluster::PoolId pool);

}  // namespace quorate::redis
