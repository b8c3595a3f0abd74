// The lag of a replica, and the estimate of a loss, from what a proxy has seen.
#include "proxy/control/shards/progress_table.h"

#include <doctest/doctest.h>

#include "proxy/control/shards/shard_report.h"

namespace quorate::control {
namespace {

using std::chrono::milliseconds;

/// A primary that has written 10 writes of 100 bytes in each millisecond of its first second.
struct BusyShard {
  BusyShard() {
    for (uint64_t ms = 0; ms <= 1000; ms += 100) saw(primary, ms, ms * 1000);
  }

  static base::Instant at(uint64_t ms) { return base::Instant(milliseconds(ms)); }
  void saw(const cluster::ShardServer& server, uint64_t ms, uint64_t offset) {
    table.saw(server.backend,
              {.run_id = server.run_id,
               .stream = "s",
               .offset = offset,
               .writes = offset / 100,
               .keys = 501,
               .data_bytes = 50'000},
              at(ms));
  }
  cluster::LossFindings loss_after(uint64_t shipped) const {
    cluster::LossFindings findings{.stream = "s", .offset = shipped + 1};
    table.estimate_tail(primary, findings);
    return findings;
  }
  std::optional<failover::Lag> lag() const {
    return table.lag_of({.primary = primary, .replicas = {{replica}}}, replica.backend);
  }

  const cluster::ShardServer primary{cluster::BackendSerial{1}, "p"};
  const cluster::ShardServer replica{cluster::BackendSerial{2}, "f"};
  ProgressTable table;
};

TEST_CASE("the lag compares polls of one round, and grows while the replica is silent") {
  BusyShard shard;
  CHECK_FALSE(shard.lag());
  shard.saw(shard.replica, 900, 900'000);
  CHECK(shard.lag().value().bytes == 0);
  shard.saw(shard.primary, 1100, 1'100'000);
  CHECK(shard.lag().value().bytes == 200'000);
  CHECK(shard.lag().value().time == milliseconds(100));
}

TEST_CASE("the estimate adds the writes between the last poll and the end of the connection") {
  BusyShard shard;
  shard.table.missed(shard.primary.backend, BusyShard::at(1030));
  CHECK(shard.loss_after(750'000).writes == 2800);
  CHECK(shard.loss_after(750'000).bytes == 280'000);
  // The replica has about all that the primary can have written.
  CHECK(shard.loss_after(1'025'000).has_size);
  CHECK(shard.loss_after(1'025'000).writes == 0);
  CHECK(shard.loss_after(1'040'000).bytes == 0);
  CHECK(shard.loss_after(1'005'000).writes == 250);
}

TEST_CASE("a primary that fell silent may have gone on writing, so only a lower bound is known") {
  CHECK_FALSE(BusyShard().loss_after(1'000'000).has_size);
  CHECK(BusyShard().loss_after(1'000'000).writes == 0);
  CHECK(BusyShard().loss_after(900'000).writes == 1000);
}

TEST_CASE("a former primary that answers again after a long silence has written nothing unseen") {
  BusyShard shard;
  shard.saw(shard.primary, 9000, 1'050'000);
  cluster::LossFindings findings{.stream = "s", .offset = 1'000'001};
  shard.table.estimate_tail(shard.primary, findings, /*has_seen_end=*/true);
  CHECK(findings.writes == 500);
  CHECK(findings.bytes == 50'000);
}

TEST_CASE("writes that were all made before the first poll are estimated, too") {
  BusyShard shard;
  shard.table = {};
  shard.saw(shard.primary, 0, 500'000);
  CHECK(shard.loss_after(100'000).writes == 4000);
  shard.saw(shard.primary, 100, 500'014);  // a ping
  CHECK(shard.loss_after(100'000).writes == 4000);
  CHECK(shard.loss_after(500'000).writes == 0);
}

TEST_CASE("the estimate survives a restart of the primary, and many later polls") {
  BusyShard shard;
  for (uint64_t ms = 1100; ms <= 100'000; ms += 100) shard.saw(shard.primary, ms, ms * 1000);
  shard.table.missed(shard.primary.backend, BusyShard::at(100'000));
  shard.saw({shard.primary.backend, "restarted"}, 100'100, 0);
  CHECK(shard.loss_after(500'000).writes == 995'000);
}

TEST_CASE("without a common stream only missing keys give a size") {
  const BusyShard shard;
  cluster::LossFindings findings{.stream = "other", .offset = 1};
  shard.table.estimate_tail(shard.primary, findings);
  shard.table.estimate_keys(shard.primary, 501, 1, findings);
  CHECK_FALSE(findings.has_size);
  shard.table.estimate_keys(shard.primary, 101, 1, findings);
  CHECK(findings.keys == 400);
  CHECK(findings.bytes == 40'000);
}

TEST_CASE("a refusal names the failed joins and the next attempt") {
  CHECK(join_refusal_text({"has keys"}, 100) == "has keys");
  CHECK(join_refusal_text({"no link", 2, 120}, 100) ==
        "no link (2 failed joins, next attempt in 20 s)");
  CHECK(join_refusal_text({"no link", 1, 120}, 130) == "no link (1 failed join)");
}

}  // namespace
}  // namespace quorate::control
