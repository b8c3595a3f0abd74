// What the leader records about the persistence of a server.
#include "proxy/control/persistence/persistence_check.h"

#include <doctest/doctest.h>

#include <chrono>

#include "backends/wire/resp_write.h"
#include "tests/unit/consensus/cluster/maps.h"

namespace quorate::control::persistence_looks {
namespace {

using cluster::Persistence;

struct WatchedServer {
  WatchedServer() {
    map.cluster_version = 4;
    map.backends.begin()->second.run_id = "run";
  }

  /// Returns the record after one look. `info` has lines of INFO.
  Persistence look(std::string_view appendonly, const std::string& info = "") {
    std::vector<std::string> replies;
    for (const std::string_view value : {save_rules, appendonly, {"always"}, {"no"}})
      replies.push_back(appendonly == "denied" ? "-NOPERM\r\n"
                                               : wire::encode_command({"name", value}));
    replies.push_back("$0\r\n" + info + "\r\nrun_id:run\r\n");
    replies.emplace_back("$0\r\n\r\n");
    const cluster::Backend& backend = map.backends.begin()->second;
    now += std::chrono::seconds(1);
    if (const auto note = check.on_look(map, backend, replies, now))
      cluster::done(map, cluster::NotePersistence{{*note}});
    return backend.persistence;
  }

  cluster::ClusterMap map = cluster::map_with_pool(cluster::OnEject::kKeep);
  std::string_view save_rules;
  PersistenceCheck check;
  base::Instant now{};
};

TEST_CASE("only a known and steady busy threshold up to the default is recorded") {
  WatchedServer server;
  const auto record_after = [&server](const std::string& reply) {
    const cluster::Backend& backend = server.map.backends.begin()->second;
    if (const auto time_ms = server.check.on_busy_threshold(backend, reply, server.now))
      cluster::done(server.map, cluster::NotePersistence{{}, {{backend.serial, *time_ms}}});
    return backend.busy_threshold_ms;
  };
  const auto says = [](std::string_view value) {
    return wire::encode_command({"lua-time-limit", value});
  };
  CHECK(record_after(says("5000")) == 5000);
  CHECK(record_after(says("10")) == 2500);
  CHECK(record_after("-BUSY Redis is busy\r\n") == 2500);
  for (const std::string& reply :
       {says("0"), says("5001"), says("4294970296"), says("-1"), std::string("-NOPERM\r\n")}) {
    CHECK(record_after(says("3000")) == 3000);
    CHECK(record_after(reply) == 0);
  }
  for (int value = 3000; value < 3010; ++value) record_after(says(std::to_string(value)));
  CHECK(record_after(says("2500")) == 0);
  server.now += std::chrono::minutes(1);
  CHECK(record_after(says("2500")) == 2500);
}

TEST_CASE("a log counts after its first rewrite, and as synced only while its writes succeed") {
  WatchedServer server;
  CHECK(server.look("no") == Persistence::kNone);
  CHECK(server.look("yes", "aof_rewrite_scheduled:1") == Persistence::kNone);
  CHECK(server.look("yes", "aof_rewrite_in_progress:1") == Persistence::kNone);
  CHECK(server.look("yes", "run_id:another") == Persistence::kNone);
  CHECK(server.look("yes") == Persistence::kAlways);
  const cluster::Index index = server.map.index;
  CHECK(server.look("yes", "aof_rewrite_in_progress:1") == Persistence::kAlways);
  CHECK(server.map.index == index);
  CHECK(server.look("yes", "aof_last_write_status:err") == Persistence::kUnsyncedLog);
  CHECK(server.look("denied") == Persistence::kUnknown);
  CHECK(server.check.is_refused());
}

TEST_CASE(
    "a server whose persistence keeps changing causes few commits, and keeps the low record") {
  WatchedServer server;
  const cluster::Index index = server.map.index;
  for (int i = 0; i < 60; ++i) {
    server.look("yes");
    CHECK(server.look("no") == Persistence::kNone);
  }
  CHECK(server.map.index - index < 30);
}

TEST_CASE("a failed save is repeated ever more rarely, until one has succeeded") {
  WatchedServer server;
  server.save_rules = "3600 1";
  const auto seconds_until_save = [&server] {
    int seconds = 1;
    for (; seconds < 100; ++seconds) {
      server.look("no", "rdb_last_bgsave_status:err\r\nrdb_bgsave_in_progress:0");
      if (server.check.repeats_save(server.now)) break;
    }
    return seconds;
  };
  for (const int expected : {1, 10, 20, 40, 60, 60}) CHECK(seconds_until_save() == expected);
  server.look("no", "rdb_last_bgsave_status:ok");
  CHECK_FALSE(server.check.repeats_save(server.now));
  seconds_until_save();
  CHECK(seconds_until_save() == 10);
}

}  // namespace
}  // namespace quorate::control::persistence_looks
