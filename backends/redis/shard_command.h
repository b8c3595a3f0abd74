// A ServerCommand in RESP2: the Redis commands that it consists of, and what their replies mean.
// See consensus/failover/server_command.h. The replies may be hostile. The code does no I/O.
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "backends/redis/pipeline.h"
#include "consensus/failover/server_command.h"

namespace quorate::redis {

/// The address at which the other servers of a shard reach a server.
struct ReplicationAddress {
  std::string host;
  uint16_t port = 0;  ///< 0 if the server has only a unix socket
};

struct CommandResult {
  failover::CommandEnd end = failover::CommandEnd::kUnknown;
  std::string error{};          ///< for kRefused; never has the command's password
  bool refuses_marker = false;  ///< the transaction has not run, because PUBLISH was refused
};

/// Returns the other server that the command names, or 0.
cluster::BackendSerial other_server_of(const failover::ServerCommand& command);

/// `own` is the address of the receiver, and `other` that of other_server_of(command).
Pipeline commands_of(const failover::ServerCommand& command, const ReplicationAddress& own,
                     const ReplicationAddress& other, const CommandNames& names = {});
CommandResult read_command_result(const failover::ServerCommand& command, const Pipeline& commands,
                                  std::span<const std::string> replies);

}  // namespace quorate::redis
