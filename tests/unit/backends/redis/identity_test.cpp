// Tests the parsing of INFO (Redis 7.0), and the rules for servers that hold replicas.

#include "backends/redis/identity.h"

#include <doctest/doctest.h>

namespace quorate::redis {
namespace {

constexpr std::string_view kInfo =
    "# Server\r\nredis_version:7.0.15\r\nrun_id:1111111111111111111111111111111111111111\r\n"
    "\r\n# Memory\r\nmaxmemory:0\r\nmaxmemory_policy:noeviction\r\n"
    "\r\n# Persistence\r\nloading:0\r\nasync_loading:0\r\n"
    "\r\n# Stats\r\nevicted_keys:0\r\n"
    "\r\n# Replication\r\nrole:master\r\nconnected_slaves:0\r\n"
    "master_replid:2222222222222222222222222222222222222222\r\n"
    "master_replid2:0000000000000000000000000000000000000000\r\n"
    "\r\n# Keyspace\r\ndb0:keys=12,expires=0,avg_ttl=0\r\ndb1:keys=99,expires=0,avg_ttl=0\r\n";

std::string with(std::string_view from, std::string_view to) {
  std::string info(kInfo);
  info.replace(info.find(from), from.size(), to);
  return info;
}

}  // namespace

TEST_CASE("INFO tells who a server is, as a bulk and as a verbatim text") {
  for (const std::string_view header : {"$500\r\n", "=504\r\ntxt:"}) {
    const Identity who = read_identity(std::string(header) + std::string(kInfo) + "\r\n");
    CHECK(who.run_id == std::string(40, '1'));
    CHECK(who.role == "master");
    CHECK(who.replication_id == std::string(40, '2'));
    CHECK(who.second_replication_id == std::string(40, '0'));
    CHECK(who.eviction_policy == "noeviction");
    CHECK(who.evicted_keys == 0);
    CHECK(who.keys == 12);
    CHECK_FALSE(who.loading);
    CHECK(!refusal_for(who));
  }
}

TEST_CASE("a server that evicts, follows, loads or hides may hold no replicas") {
  const auto refusal = [](std::string_view from, std::string_view to) {
    return refusal_for(read_identity(with(from, to))).value_or("");
  };
  CHECK(refusal("noeviction", "allkeys-lru").find("evicts keys") != std::string::npos);
  CHECK(refusal("noeviction", "volatile-lru").empty());  // no key of ours has a TTL
  CHECK(refusal("evicted_keys:0", "evicted_keys:7").find("has evicted 7 keys") !=
        std::string::npos);
  CHECK(refusal("role:master", "role:slave").find("is a slave") != std::string::npos);
  CHECK(refusal("replid2:0", "replid2:a").empty());  // admission empties the server
  CHECK(refusal("\nloading:0", "\nloading:1").find("loading") != std::string::npos);
  CHECK(refusal("run_id", "other").find("run_id") != std::string::npos);
  CHECK_FALSE(!refusal_for(read_identity("-NOPERM no\r\n")));
}

TEST_CASE("a server before Redis 7.0 is told so, by INFO or by HELLO") {
  const auto is_too_old = [](std::string_view hello) {
    Identity who;
    return judge_replica_greeting(3, hello, who, 1).refusal.ends_with("Redis 7.0 or later");
  };
  CHECK(is_too_old("%1\r\n$7\r\nversion\r\n$5\r\n6.2.6\r\n"));
  CHECK(is_too_old("-ERR unknown command `HELLO`, with args beginning with: `3`\r\n"));
  CHECK_FALSE(is_too_old("%1\r\n$7\r\nversion\r\n$5\r\n7.0.0\r\n"));
  CHECK(refusal_for(read_identity(with("7.0.15", "6.2.6"))).value_or("").starts_with("is too old"));
}

TEST_CASE("a server that has turned its log on after its start has not loaded it") {
  const auto has_log = [](const std::string& fields) {
    return read_identity(with("async_loading:0", fields)).has_log;
  };
  const std::string on = "aof_enabled:1\r\naof_last_rewrite_time_sec:";
  CHECK(has_log(on + "-1\r\naof_rewrite_in_progress:0\r\naof_rewrite_scheduled:0"));
  CHECK_FALSE(has_log(on + "-1\r\naof_rewrite_scheduled:1"));
  CHECK_FALSE(has_log(on + "-1\r\naof_rewrite_in_progress:1"));
  CHECK_FALSE(has_log(on + "0"));
  CHECK_FALSE(has_log("aof_enabled:0\r\naof_last_rewrite_time_sec:-1"));
}

TEST_CASE("only the process that was admitted is the one") {
  const Identity who = read_identity(kInfo);
  CHECK(!mismatch(who, std::string(40, '1')));
  CHECK(mismatch(who, "").value().find("not admitted") != std::string::npos);
  CHECK(mismatch(who, std::string(40, '3')).value().find("11111111") != std::string::npos);
  // The server was a replica in the meantime, and is a primary again.
  const Identity promoted = read_identity(with("replid2:0", "replid2:a"));
  CHECK(mismatch(promoted, who.process).value().find("another server's replica") !=
        std::string::npos);
  CHECK(!mismatch(promoted, promoted.process));
  // An hour later, the server has forgotten that it was a replica.
  CHECK(!mismatch(who, promoted.process));
}

}  // namespace quorate::redis
