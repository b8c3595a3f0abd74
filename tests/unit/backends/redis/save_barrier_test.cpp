#include "backends/redis/persistence/save_barrier.h"

#include <doctest/doctest.h>

#include <chrono>
#include <string>

namespace quorate::redis {
namespace {

using enum SaveBarrier::Action;
using enum cluster::Persistence;

/// `fields` are separated by spaces, and override those of an idle server.
SaveBarrier::Action look(SaveBarrier& barrier, std::string fields, int second = 0) {
  fields +=
      " run_id:abc rdb_last_save_time:100 rdb_last_bgsave_status:ok rdb_changes_since_last_save:9"
      " aof_last_bgrewrite_status:ok aof_last_write_status:ok ";
  std::string text;
  for (const char c : fields) text += c == ' ' ? std::string("\r\n") : std::string(1, c);
  return barrier.on_info(Info(text), base::Instant(std::chrono::seconds(second)));
}

TEST_CASE("a save barrier sends nothing to a server without persistence, or with unknown one") {
  SaveBarrier none(kNone);
  CHECK(look(none, "aof_enabled:0") == kDone);
  SaveBarrier unknown(kUnknown);
  CHECK(look(unknown, "aof_enabled:0") == kWait);
  CHECK(unknown.problem());
  CHECK(look(unknown, "rdb_last_save_time:101") == kDone);
}

TEST_CASE("a save that has begun before the barrier does not count") {
  SaveBarrier snapshots(kSnapshots);
  CHECK(look(snapshots, "rdb_bgsave_in_progress:1") == kWait);
  CHECK(look(snapshots, "rdb_last_save_time:101") == kSend);
  CHECK(snapshots.command() == "BGSAVE");
  SaveBarrier log(kEverySecond);
  CHECK(look(log, "aof_enabled:1 aof_rewrite_in_progress:1 aof_rewrites:1") == kWait);
  CHECK(look(log, "aof_enabled:1 aof_rewrites:1") == kSend);
  CHECK(log.command() == "BGREWRITEAOF");
  log.on_reply(std::nullopt);
  CHECK(look(log, "aof_enabled:1 aof_rewrite_scheduled:1 aof_rewrites:1") == kWait);
  CHECK(look(log, "aof_enabled:1 aof_rewrites:2") == kDone);
}

TEST_CASE("a save that was killed is repeated, and one within the same second counts") {
  SaveBarrier barrier(kSnapshots);
  REQUIRE(look(barrier, "loading:0") == kSend);
  barrier.on_reply(std::nullopt);
  CHECK(look(barrier, "loading:0") == kWait);
  REQUIRE(look(barrier, "loading:0", 1) == kSend);
  barrier.on_reply(std::nullopt);
  CHECK(look(barrier, "rdb_changes_since_last_save:2", 1) == kDone);
}

TEST_CASE("a snapshot does not count for a server with a log") {
  SaveBarrier barrier(kUnsyncedLog);
  REQUIRE(look(barrier, "aof_enabled:1") == kSend);
  barrier.on_reply("NOPERM");
  CHECK(look(barrier, "aof_enabled:1 rdb_last_save_time:101") == kWait);
  CHECK(barrier.problem());
  CHECK(look(barrier, "aof_enabled:1 aof_rewrite_in_progress:1") == kWait);
  CHECK(look(barrier, "aof_enabled:1") == kDone);
  CHECK_FALSE(barrier.problem());
}

TEST_CASE("a log that syncs each write passes after a full resync and its first rewrite") {
  SaveBarrier barrier(kAlways);
  CHECK(look(barrier, "master_sync_in_progress:1") == kWait);
  CHECK(look(barrier, "aof_enabled:1 aof_rewrite_in_progress:1") == kWait);
  CHECK(look(barrier, "aof_enabled:1") == kDone);
}

TEST_CASE("failing saves get rare, but never end") {
  SaveBarrier barrier(kSnapshots);
  int saves = 0;
  for (int second = 0; second < 600; ++second) {
    if (look(barrier, "rdb_last_bgsave_status:err", second) != kSend) continue;
    ++saves;
    barrier.on_reply(std::nullopt);
  }
  CHECK(saves == 15);
  CHECK(barrier.problem() == "has failed to save; its log says why");
}

TEST_CASE("no save of another process counts") {
  SaveBarrier named(kSnapshots, "x");
  CHECK(look(named, "loading:0") == kRestarted);
  SaveBarrier barrier(kSnapshots);
  REQUIRE(look(barrier, "loading:0") == kSend);
  CHECK(look(barrier, "run_id:other rdb_last_save_time:101") == kRestarted);
}

}  // namespace
}  // namespace quorate::redis
