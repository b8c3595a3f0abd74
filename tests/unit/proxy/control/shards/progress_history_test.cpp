// The bounds of a loss, from what a voter has seen before all proxies restarted.
#include "proxy/control/shards/progress_history.h"

#include <doctest/doctest.h>

#include "tests/unit/consensus/cluster/quorum_maps.h"

namespace quorate::control {
namespace {

using cluster::Persistence;

/// A primary with a replica. In each second it gets one key, and its stream grows by 100 bytes.
struct WatchedPair {
  static constexpr uint64_t kOwnKeys = 1;

  void run_until(uint64_t last_second) {
    for (; second <= last_second; ++second) {
      now.keys = second + kOwnKeys;
      now.offset = 100 * second;
      history.saw(former.backend, persistence, now, 1000 * second, 1000 * second);
      redis::ServerProgress behind = now;
      behind.run_id = "replica";
      behind.is_primary = false;
      behind.offset -= std::min<uint64_t>(behind.offset, 500);
      history.saw(replica, persistence, behind, 1000 * second, 1000 * second);
    }
  }
  /// A save has the data of the second after `begin`, and is seen to have ended after `end`.
  void save(uint64_t begin, uint64_t end) {
    run_until(begin);
    now.is_writing_files = true;
    run_until(end);
    now.is_writing_files = false;
    now.last_save = end;
  }
  /// The power fails. An hour later `backend` has `keys` keys, and the stream up to `offset`.
  cluster::LossFindings after_restart(uint64_t keys, uint64_t offset = 0,
                                      cluster::BackendSerial backend = cluster::BackendSerial{
                                          1}) const {
    ProgressHistory read = ProgressHistory::decode(history.encode());
    const redis::ServerProgress successor{.run_id = "new",
                                          .is_primary = true,
                                          .stream = "t",
                                          .former_stream = offset == 0 ? "" : "s",
                                          .former_end = offset == 0 ? 0 : offset + 1};
    read.saw(backend, persistence, successor, 1000 * (second + 3600), 1000 * (second + 3600));
    cluster::LossFindings findings;
    read.note_bounds(
        {.cause = cluster::LossCause::kRestart, .former = former, .successor = backend}, successor,
        keys + kOwnKeys, kOwnKeys, findings);
    findings.bounds.until = read.end_of(former);
    return findings;
  }

  const cluster::ShardServer former{cluster::BackendSerial{1}, "old"};
  const cluster::BackendSerial replica{2};
  Persistence persistence = Persistence::kSnapshots;
  redis::ServerProgress now{.run_id = "old", .is_primary = true, .stream = "s", .backlog_begin = 1};
  uint64_t second = 1;
  ProgressHistory history;
};

TEST_CASE("the span after a snapshot begins before that save began, not when it ended") {
  WatchedPair pair;
  pair.save(500, 560);
  pair.run_until(900);
  for (const uint64_t offset : {0, 50'050}) {
    const cluster::LossFindings findings = pair.after_restart(500, offset);
    CHECK(findings.bounds == cluster::LossBounds{900, 500, 900, 500, 4501});
    CHECK(findings.keys == 400);
  }
}

TEST_CASE("the offset of an older file moves the span back, by at most half its age") {
  WatchedPair pair;
  pair.save(19'000, 19'010);
  pair.run_until(20'000);
  for (uint64_t second = 1000; second < 19'000; second += 777) {
    const uint64_t since = pair.after_restart(second, 100 * second).bounds.since;
    CHECK(since <= second);
    CHECK(second - since <= (20'000 - second) / 2);
  }
  CHECK(pair.history.encode().size() < 2000);
}

TEST_CASE("a save that has not ended, and an empty server, bound nothing") {
  WatchedPair pair;
  pair.run_until(10);
  pair.now.is_writing_files = true;
  pair.run_until(20);
  CHECK(pair.after_restart(5).bounds.since == 0);
  pair.save(30, 31);
  pair.run_until(40);
  CHECK(pair.after_restart(0).bounds.since == 0);
  CHECK(pair.after_restart(0).keys == 40);
}

TEST_CASE("the span of an append-only file covers what may not be synced, and a replica's lag") {
  WatchedPair pair;
  pair.persistence = Persistence::kEverySecond;
  pair.now.appends = true;
  pair.run_until(100);
  CHECK(pair.after_restart(99).bounds.since == 98);
  const uint64_t at_replica = pair.after_restart(93, 0, pair.replica).bounds.since;
  CHECK(at_replica <= 93);
  CHECK(at_replica > 80);
  pair.now.is_writing_files = true;  // the disk stalls
  pair.run_until(200);
  CHECK(pair.after_restart(99).bounds.since == 98);
}

TEST_CASE("a server that keeps restarting does not push out the primary that the map names") {
  WatchedPair pair;
  pair.run_until(10);
  cluster::ClusterMap map;
  map.pools[cluster::PoolSerial{1}].shards.push_back({.primary = pair.former});
  const size_t size = pair.history.encode().size();
  for (uint64_t run = 0; run < 100; ++run) {
    pair.history.saw(pair.former.backend, pair.persistence, {.run_id = std::to_string(run)},
                     20'000 + run, 20'000 + run);
    pair.history.keep_only(map);
  }
  CHECK(pair.after_restart(0).bounds.keys_before == 10);
  CHECK(pair.history.encode().size() < size + 200);
}

TEST_CASE("a damaged file is an empty history") {
  WatchedPair pair;
  pair.run_until(10);
  CHECK(ProgressHistory::decode(pair.history.encode().substr(0, 50)).server_count() == 0);
}

/// Shows `history` the servers a, b, … of a quorum pool, with so many keys of clients.
void see_replicas(ProgressHistory& history, const cluster::ClusterMap& map,
                  const std::vector<uint64_t>& keys) {
  for (size_t i = 0; i < keys.size(); ++i) {
    const cluster::Backend& server = map.backends.at(named(map, {static_cast<char>('a' + i)}));
    history.saw(server.serial, Persistence::kSnapshots,
                {.run_id = server.run_id, .keys = 2 * keys[i] + 2}, 5000, 5000);
  }
}

TEST_CASE("the keys after a lost quorum are those of the fullest replica that is alive") {
  cluster::ClusterMap map = cluster::map_of(3);
  ProgressHistory history;
  see_replicas(history, map, {90, 100, 100});
  history.count_quorum_pools(map);
  history = ProgressHistory::decode(history.encode());
  map.backends.at(named(map, "c")).state = cluster::BackendState::kEjected;
  for (const char* name : {"a", "b"}) map.backends.at(named(map, name)).run_id += "-new";
  history.count_quorum_pools(map);
  cluster::LossBounds bounds;
  CHECK_FALSE(history.note_keys_of_quorum(map, store(map), bounds));
  see_replicas(history, map, {40, 30});
  CHECK(history.note_keys_of_quorum(map, store(map), bounds));
  CHECK(bounds.keys_before == 100);
  CHECK(bounds.keys_after == 40);
}

TEST_CASE("one liar does not raise the key counts of a byzantine pool") {
  const cluster::ClusterMap map = cluster::byzantine_map_of(4);
  ProgressHistory history;
  see_replicas(history, map, {100, 1'000'000, 100, 90});
  history.count_quorum_pools(map);
  cluster::LossBounds bounds;
  CHECK(history.note_keys_of_quorum(map, store(map), bounds));
  CHECK(bounds.keys_before == 100);
  CHECK(bounds.keys_after == 100);
}

}  // namespace
}  // namespace quorate::control
