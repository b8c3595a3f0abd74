// Tests what the replies of a poll show, also if they are errors or hostile.

#include "backends/redis/shard_poll.h"

#include <doctest/doctest.h>

#include <string>
#include <vector>

namespace quorate::redis {
namespace {

std::string as_bulk(std::string_view text) {
  std::string reply;
  wire::append_bulk(reply, text);
  return reply;
}

std::string as_setting(std::string_view value) { return "*2\r\n$1\r\nx\r\n" + as_bulk(value); }

const cluster::DataMark kMark{7, 5, {{1, 2}, cluster::PoolSerial{3}, "p", "a"}};

enum PollReply : uint8_t {
  kOfMulti = 0,
  kOfView = 3,
  kOfLifetime,
  kOfMigrationFence,
  kOfSequence,
  kOfServer,
  kOfKeyspace = 13,
  kOfSentinels,
  kOfMemory
};

std::vector<std::string> replies_of_a_replica() {
  return {
      "+OK\r\n",
      "*0\r\n",
      "+OK\r\n",
      as_bulk(to_text(kMark)),
      ":-1\r\n",
      ":0\r\n",
      as_bulk(""),
      as_bulk("# Server\r\nredis_version:7.4.7\r\nrun_id:abc1\r\n"),
      as_bulk("# Cluster\r\ncluster_enabled:0\r\n"),
      as_bulk("# Persistence\r\nloading:0\r\naof_enabled:1\r\n"),
      as_bulk("# Stats\r\nunexpected_error_replies:2\r\n"),
      as_bulk("role:slave\r\nmaster_host:::1\r\nmaster_port:6379\r\nmaster_link_status:up\r\n"
              "slave_repl_offset:90\r\nmaster_failover_state:no-failover\r\nmaster_replid:f1\r\n"
              "master_replid2:0000\r\nmaster_repl_offset:99\r\n"),
      as_bulk("# Modules\r\nmodule:name=json,ver=20,api=1\r\n"),
      as_bulk("# Keyspace\r\ndb0:keys=3,expires=0\r\ndb5:keys=1,expires=0\r\n"),
      "*2\r\n$1\r\nx\r\n:0\r\n",
      as_setting("1000"),
      as_setting("noeviction"),
      as_setting("quorate-replica"),
      as_setting("forgotten"),
      as_setting("1"),
      as_setting("3"),
      as_setting("no"),
      as_setting("5"),
      as_setting("64"),
      as_setting("normal 0 0 0 slave 30 20 10 pubsub 3 2 1"),
      as_setting("no"),
      as_setting("yes"),
      as_setting("0"),
      as_setting("4"),
      as_setting("3600 1"),
      as_setting("10.0.0.2"),
      as_setting("swapdb"),
      as_setting("q-0000000000000001-2-7")};
}

base::Result<Seen, std::string> poll_with(size_t at, std::string reply) {
  auto replies = replies_of_a_replica();
  replies[at] = std::move(reply);
  return read_poll({}, replies);
}

TEST_CASE("the fence of a migration does not count as a key") {
  CHECK(poll_with(kOfMigrationFence, ":1\r\n").value().server_state.keys == 2);
  const auto refused = poll_with(kOfMigrationFence, "-NOPERM no\r\n");
  CHECK(refused.value().server_state.keys == 3);
  CHECK(refused.value().server_state.first_error.empty());
}

TEST_CASE("the sequence number is no key, and counts only if the leader has begun it") {
  const auto sequence_of = [](const std::string& reply) {
    return poll_with(kOfSequence, reply).value().server_state.sequence;
  };
  CHECK(sequence_of(as_bulk("1000000000000007")) == cluster::kFirstSequence + 7);
  for (const std::string& reply : {as_bulk("7"), as_bulk("-1"), as_bulk("9223372036854775807"),
                                   as_bulk("x"), std::string("-WRONGTYPE\r\n")}) {
    CHECK(sequence_of(reply) == 0);
  }
  const Seen seen = poll_with(kOfMigrationFence, ":2\r\n").value();
  CHECK(seen.server_state.has_sequence_key);
  CHECK_FALSE(seen.has_migration_fence);
  CHECK(seen.server_state.keys == 2);
}

TEST_CASE("a poll shows that a server has rewritten its log since its start") {
  auto replies = replies_of_a_replica();
  for (std::string& reply : replies) {
    if (reply.find("aof_enabled") != std::string::npos)
      reply = as_bulk("aof_enabled:1\r\naof_last_rewrite_time_sec:0\r\n");
  }
  const auto seen = read_poll({}, replies);
  REQUIRE(seen.ok());
  CHECK(seen.value().server_state.has_new_log);
}

TEST_CASE("a poll shows the process, its view, its link and its settings") {
  const auto seen = read_poll({}, replies_of_a_replica());
  REQUIRE(seen.ok());
  CHECK(seen.value().is_watched);
  const failover::ServerState expected{.run_id = "abc1",
                                       .appends = true,
                                       .keys = 3,
                                       .mark = kMark,
                                       .is_replica = true,
                                       .source = "::1:6379",
                                       .is_linked = true,
                                       .replid = "f1",
                                       .offset = 90,
                                       .apply_errors = 2,
                                       .software = {false, 704, {{"json", 20}}},
                                       .settings = {{1, 3, false, 5, 64, 30, 20, 10, false, true},
                                                    1000,
                                                    "noeviction",
                                                    true,
                                                    true,
                                                    0,
                                                    4,
                                                    true,
                                                    "10.0.0.2",
                                                    "swapdb",
                                                    {1, 2, 7}}};
  CHECK(seen.value().server_state == expected);
}

TEST_CASE("a value that is no mark counts as missing, and a refused GET hides it") {
  for (const std::string& reply : {as_bulk("-1"), as_bulk("4294967295"), as_bulk("7 "),
                                   std::string("$-1\r\n"), std::string("-WRONGTYPE\r\n")}) {
    const failover::ServerState server_state = poll_with(kOfView, reply).value().server_state;
    CHECK_FALSE(server_state.mark.origin);
    CHECK(server_state.keys == 4);
    CHECK_FALSE(server_state.hides_view);
  }
  CHECK(poll_with(kOfView, "-LOADING\r\n").value().server_state.hides_view);
}

TEST_CASE("a poll shows that the mark will expire") {
  CHECK(poll_with(kOfLifetime, ":5000\r\n").value().server_state.does_mark_expire);
  CHECK_FALSE(poll_with(kOfLifetime, "-NOPERM no\r\n").value().server_state.does_mark_expire);
}

TEST_CASE("a server that refuses MULTI gets no conditional command") {
  const Seen seen = poll_with(kOfMulti, "-NOPERM no\r\n").value();
  CHECK_FALSE(seen.is_watched);
  CHECK(seen.server_state.first_error == "MULTI: NOPERM no");
}

TEST_CASE("a complaint names the command, and is short and printable") {
  const auto first_error = [](size_t at, const std::string& reply) {
    return poll_with(at, reply).value().server_state.first_error;
  };
  CHECK(first_error(kOfMemory, "-ERR unknown, with args beginning with: x\r\n") ==
        "CONFIG: ERR unknown");
  CHECK(first_error(kOfMemory, "*0\r\n") == "CONFIG: the reply has no value");
  CHECK(first_error(kOfMemory, "-LOADING\r\n").empty());
  CHECK(first_error(kOfSentinels, "-\x1b[2J\r\n") == "PUBSUB: ?[2J");
  CHECK(first_error(kOfSentinels, '-' + std::string(9000, 'x') + "\r\n").size() < 200);
}

TEST_CASE("a poll without a run_id or without the list of databases shows nothing") {
  CHECK(poll_with(kOfServer, "-BUSY script\r\n").error() == "INFO: BUSY script");
  CHECK_FALSE(poll_with(kOfServer, as_bulk("run_id:" + std::string(300, 'a'))).ok());
  CHECK_FALSE(poll_with(kOfKeyspace, "+QUEUED\r\n").ok());
  CHECK_FALSE(read_poll({.publishes = true}, replies_of_a_replica()).ok());
}

TEST_CASE("no reply of a wrong shape invents a view or a process") {
  for (size_t at = 0; at < replies_of_a_replica().size(); ++at) {
    for (const char* reply : {"", ":9\r\n", "*-1\r\n", "*2\r\n*0\r\n*0\r\n", "%0\r\n", "$9\r\nx"}) {
      const auto seen = poll_with(at, reply);
      if (!seen.ok()) continue;
      CHECK(seen.value().server_state.run_id == "abc1");
      CHECK(seen.value().server_state.mark.view == (at == kOfView ? 0 : 7));
    }
  }
}

}  // namespace
}  // namespace quorate::redis
