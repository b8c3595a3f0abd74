#include "proxy/control/fleet/server_differences.h"

#include <doctest/doctest.h>

#include "backends/wire/resp_write.h"

namespace quorate::control {
namespace {

ComparedServer server_with(std::string address, std::string_view name, std::string value) {
  ComparedServer server{std::move(address)};
  for (const VisibleSetting& one : visible_settings()) server.config.values[one.name] = "same";
  server.config.values[name] = std::move(value);
  return server;
}

size_t count_differences(const std::vector<ComparedServer>& servers,
                         cluster::Consistency mode = cluster::Consistency::kAll) {
  return compare_servers(servers, cluster::Protocol::kRedis, mode).lines.size();
}

std::string info_of_process(const std::string& run_id) {
  std::string reply;
  wire::append_bulk(reply, "# Server\r\nredis_version:7.0.15\r\nrun_id:" + run_id + "\r\n");
  return reply;
}

TEST_CASE("keyspace events are compared by what they send") {
  const auto differ = [](const char* one, const char* other) {
    return count_differences({server_with("a", kEventsSetting, one),
                              server_with("b", kEventsSetting, other)}) != 0;
  };
  CHECK_FALSE(differ("AKE", "EKg$lshzxetd"));
  CHECK_FALSE(differ("", "KE"));
  CHECK_FALSE(differ("", "A"));
  CHECK(differ("AKE", "AKEm"));
  CHECK(differ("Kx", "Ex"));
}

TEST_CASE("a difference counts only where clients can notice it") {
  const auto pair = [](std::string_view name) {
    return std::vector{server_with("a", name, "1"), server_with("b", name, "2")};
  };
  CHECK(count_differences(pair("maxmemory-policy"), cluster::Consistency::kQuorum) == 0);
  CHECK(count_differences(pair("proto-max-bulk-len"), cluster::Consistency::kQuorum) == 1);
  CHECK(count_differences(pair("item_size_max")) == 0);
  auto servers = pair("databases");
  CHECK(count_differences(servers) == 1);
  servers[0].has_db = servers[1].has_db = true;
  CHECK(count_differences(servers) == 0);
  servers = pair("release");
  CHECK(count_differences(servers) == 1);
  servers[1].config.is_replica = true;
  CHECK(count_differences(servers) == 0);
}

TEST_CASE("a replica without keyspace events does not excuse a new server") {
  std::vector servers{server_with("a", kEventsSetting, "xE"), server_with("b", kEventsSetting, ""),
                      server_with("c", kEventsSetting, "")};
  servers[1].config.is_replica = servers[2].is_new = true;
  config::PoolSettings pool;
  pool.protocol = config::Protocol::kRedis;
  CHECK(judge_servers(servers, {}, pool, false).refusal.starts_with("c has"));
  servers[2].config.values.erase(kEventsSetting);
  const ServersVerdict verdict = judge_servers(servers, {}, pool, false);
  CHECK(verdict.refusal.empty());
  CHECK(verdict.warnings.back().ends_with("from c"));
}

TEST_CASE("a server is asked for its commands once, and rarely for what it refuses") {
  RedisConfigReader reader;
  const std::string info = info_of_process("1");
  const std::string denied = "-NOPERM no\r\n";
  REQUIRE(reader.on_info(info, {}).names == std::vector<std::string>{"CONFIG", "COMMAND"});
  reader.on_replies(std::vector<std::string>{"*2\r\n$7\r\ntimeout\r\n$1\r\n\a\r\n", "*0\r\n"});
  CHECK(reader.config().values.at("timeout") == "?");
  REQUIRE(reader.on_info(info, {}).count() == 1);
  reader.on_replies(std::vector<std::string>{"-BUSY a script runs\r\n"});
  CHECK(reader.config().values.contains("timeout"));
  REQUIRE(reader.on_info(info, {}).count() == 1);
  reader.on_replies(std::vector{denied});
  CHECK_FALSE(reader.config().values.contains("timeout"));
  CHECK(reader.on_info(info, {}).count() == 0);
  CHECK(reader.on_info(info_of_process("2"), {}).count() == 2);
}

}  // namespace
}  // namespace quorate::control
