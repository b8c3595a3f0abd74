#include "proxy/client/blocking_client.h"

#include <doctest/doctest.h>

#include <chrono>
#include <string>

#include "backends/wire/resp_write.h"
#include "consensus/base/error.h"
#include "tests/unit/proxy/cli/real_server.h"

namespace quorate::client {

TEST_CASE("a blocking client keeps its first failure") {
  constexpr std::chrono::seconds kTimeout{60};
  const cli::testing::TemporaryFolder folder;
  const cli::testing::RealServer redis = cli::testing::start_redis(folder, "redis", {});
  BlockingClient server({"", 0, redis.socket()}, config::Protocol::kRedis, kTimeout);
  server.send(wire::encode_command({"PING"}) +
              wire::encode_command({"SETRANGE", "k", "99999", "x"}));
  CHECK(server.receive() == "+PONG\r\n");
  CHECK(server.receive_tree().integer == 100000);
  CHECK(server.ask({"INCR", "k"}).is_error("ERR value is not an integer"));
  CHECK_FALSE(server.has_input());

  server.set_max_reply_bytes(1000);
  CHECK(server.ask({"GET", "k"}).is_error());
  CHECK(server.ask({"PING"}).is_error());
  CHECK(server.has_bad_reply());
  CHECK(server.problem() == "the reply is too long");

  const BlockingClient absent({"", 0, folder.path("absent")}, config::Protocol::kRedis, kTimeout);
  CHECK(absent.cause() == base::Error{.text = "No such file or directory"});
  CHECK(absent.problem() == "cannot connect: No such file or directory");
}

}  // namespace quorate::client
