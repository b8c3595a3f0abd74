// Tests what a proxy says about its writes when a shard has gone on from a file.
#include "proxy/control/shards/own_writes.h"

#include <doctest/doctest.h>

#include <memory>
#include <vector>

namespace quorate::control {
namespace {

constexpr uint64_t kKept = cluster::kFirstSequence + 9;

/// The shard "s" has begun view 6 with data of view 5 and the number kKept.
struct OwnWritesScene {
  OwnWritesScene() {
    cluster::Pool& pool = map.pools[cluster::PoolSerial{1}];
    pool.serial = cluster::PoolSerial{1};
    pool.spec = {.name = "p", .consistency = cluster::Consistency::kAll};
    pool.shards = {{.name = "s", .view = 6, .since = 6, .sequence_since = 3}};
    pool.losses.records = {
        {.number = 1, .shard = "s", .view = 6, .proof = {7, {5, kKept}, false, true}}};
    auto served = std::make_shared<relay::PoolPlan>();
    served->name = "p";
    served->consistency = cluster::Consistency::kAll;
    served->shards.emplace_back();
    plan.pools = {served};
    own.on_plan(map, plan);
  }

  cluster::ClusterMap in_view(uint32_t view) const {
    cluster::ClusterMap earlier = map;
    earlier.pools.begin()->second.shards.front().view = view;
    return earlier;
  }
  std::string says(cluster::WritePosition last = {}, cluster::WritePosition before = {}) const {
    const std::vector<relay::WorkerReport::Writes> writes{{0, "s", last, before},
                                                          {0, "other", {5, kKept + 5}, {}}};
    const auto missing = own.note(map, {}, writes).missing;
    return missing.empty() ? "kept" : missing.front().is_certain ? "lost" : "unknown";
  }

  cluster::ClusterMap map;
  relay::ServingPlan plan;
  OwnWrites own;
};

TEST_CASE("a proxy compares its last write before the restart with the data") {
  const OwnWritesScene scene;
  CHECK(newest_open_proof(scene.map) == 7);
  CHECK(scene.says() == "kept");
  CHECK(scene.says({5, kKept}) == "kept");
  CHECK(scene.says({4, cluster::WritePosition::kAnywhere}) == "kept");
  CHECK(scene.says({5, kKept + 1}) == "lost");
  CHECK(scene.says({5, cluster::WritePosition::kAnywhere}) == "unknown");
  CHECK(scene.says({6, kKept + 1}, {5, kKept}) == "kept");
  CHECK(scene.says({6, kKept + 1}, {5, kKept + 1}) == "lost");
  CHECK(scene.says({7, kKept + 2}, {6, kKept + 1}) == "unknown");
}

TEST_CASE("a proxy objects to the finished proof of a synced log only if it is certain") {
  OwnWritesScene scene;
  cluster::Loss& loss = scene.map.pools.begin()->second.losses.records.front();
  loss.findings.stage = cluster::LossStage::kHarmless;
  CHECK(newest_open_proof(scene.map) == 0);
  loss.proof.is_synced = true;
  CHECK(newest_open_proof(scene.map) == 7);
  CHECK(scene.says({5, kKept + 1}) == "lost");
  CHECK(scene.says({5, cluster::WritePosition::kAnywhere}) == "kept");
}

TEST_CASE("a proxy that cannot be asked may have written anywhere in the views that it knew") {
  OwnWritesScene scene;
  scene.own.add_unknown_writer(scene.in_view(4));
  CHECK(scene.says() == "kept");
  scene.own.add_unknown_writer(scene.in_view(5));
  CHECK(scene.says() == "unknown");
}

TEST_CASE("a proxy that has stopped serving a pool no longer knows its writes there") {
  OwnWritesScene scene;
  scene.own.on_plan(scene.map, {});
  scene.own.on_plan(scene.map, scene.plan);
  CHECK(scene.says() == "unknown");
  OwnWritesScene next;
  REQUIRE(next.own.inherit(scene.own.encode(scene.in_view(5), {}).value()));
  CHECK(next.says() == "unknown");
}

TEST_CASE("a clean stop passes the last writes on, also through a process without writes") {
  for (const uint64_t sequence : {kKept, kKept + 1}) {
    OwnWritesScene first;
    OwnWritesScene second;
    OwnWritesScene third;
    const std::vector<relay::WorkerReport::Writes> writes{{0, "s", {5, sequence}, {}},
                                                          {0, "s", {5, kKept - 1}, {}}};
    const std::string bytes = first.own.encode(first.map, writes).value();
    CHECK_FALSE(second.own.inherit(bytes.substr(1)));
    REQUIRE(second.own.inherit(bytes));
    REQUIRE(third.own.inherit(second.own.encode(second.map, {}).value()));
    CHECK(third.says() == (sequence == kKept ? "kept" : "lost"));
  }
}

}  // namespace
}  // namespace quorate::control
