// Tests the Redis commands of a ServerCommand, and the three ends that their replies can have.

#include "backends/redis/shard_command.h"

#include <doctest/doctest.h>

#include <string>
#include <vector>

namespace quorate::redis {
namespace {

using failover::CommandEnd;

CommandResult end_of_command(const failover::ServerCommand& command,
                             const std::vector<std::string>& replies) {
  return read_command_result(command, commands_of(command, {}, {}), replies);
}

TEST_CASE("a command lifts the limits that would refuse it, and puts them back in the same write") {
  const cluster::DataMark mark{4, 2, {{1, 2}, cluster::PoolSerial{3}, "p", "a"}};
  Pipeline expected;
  expected.add({"CONFIG", "SET", "maxmemory", "0"});
  expected.add({"CONFIG", "SET", "min-replicas-to-write", "0"});
  expected.add({"mULTI"});
  expected.add({"sET", "~q:view", to_text(mark)});
  expected.add({"eXEC"});
  expected.add({"CONFIG", "SET", "maxmemory", "1000"});
  expected.add({"CONFIG", "SET", "min-replicas-to-write", "1"});
  CHECK(commands_of({failover::WriteView{mark}, 1000, 1}, {}, {}).bytes == expected.bytes);
}

TEST_CASE("limits are set in a transaction only if they are conditional") {
  const Pipeline plain = commands_of({failover::SetLimits{}}, {}, {});
  Pipeline expected;
  expected.add({"mULTI"});
  expected.bytes += plain.bytes;
  expected.add({"eXEC"});
  CHECK(commands_of({failover::SetLimits{{}, true}}, {}, {}).bytes == expected.bytes);
}

TEST_CASE("all clients are killed without a list, or in the transaction of a promotion") {
  Pipeline kill;
  kill.add({"CLIENT", "KILL", "TYPE", "normal"});
  CHECK(commands_of({failover::KillClients{}}, {}, {}).bytes == kill.bytes);
  Pipeline expected;
  expected.add({"mULTI"});
  expected.bytes += kill.bytes;
  expected.add({"REPLICAOF", "NO", "ONE"});
  expected.add({"eXEC"});
  CHECK(commands_of({.action = failover::Detach{}, .kills_clients = true}, {}, {}).bytes ==
        expected.bytes);
}

TEST_CASE("a command is done, overtaken, refused or unknown") {
  const auto ending_with = [](const char* reply) {
    return end_of_command({failover::Detach{}}, {"+OK\r\n", "+QUEUED\r\n", reply});
  };
  CHECK(ending_with("*1\r\n+OK\r\n").end == CommandEnd::kDone);
  CHECK(ending_with("*-1\r\n").end == CommandEnd::kOvertaken);
  CHECK(ending_with("*1\r\n-ERR no\r\n").end == CommandEnd::kRefused);
  CHECK(ending_with("*1\r\n-ERR no\r\n").error == "REPLICAOF: ERR no");
  for (const char* reply : {"+OK\r\n", "*0\r\n", "*2\r\n:1\r\n-ERR\r\n", "_\r\n"}) {
    CHECK(ending_with(reply).end == CommandEnd::kUnknown);
  }
}

TEST_CASE("a refusal names the command that was not queued, and never the password") {
  const failover::ServerCommand command{
      failover::SetReplicaPassword{{0x1111111111111111, 0x1111111111111111}}};
  const CommandResult result = end_of_command(
      command, {"+OK\r\n", "-ERR in '>" + std::string(32, '1') + "'\r\n", "-EXECABORT\r\n"});
  CHECK(result.end == CommandEnd::kRefused);
  CHECK(result.error == "ACL: ERR in '>");
}

}  // namespace
}  // namespace quorate::redis
