// Pools with shards in the map: the ring, the floor, and who may leave.
#include "consensus/cluster/cluster_codec.h"
#include "tests/unit/consensus/cluster/maps.h"

namespace quorate::cluster {
namespace {

/// Returns the definition of "cache" with the shards a and b, whose replicas are a2 and b2.
DefinePool two_shards(Consistency consistency) {
  DefinePool pool{.spec = {.name = "cache", .consistency = consistency}};
  for (const std::string name : {"a", "b"}) {
    pool.backends.push_back({.name = name, .address = name + ":1", .zone = "x"});
    pool.backends.push_back(
        {.name = name + "2", .address = name + ":2", .zone = "y", .shard = name});
  }
  return pool;
}

const Shard& shard_named(const ClusterMap& map, const std::string& name) {
  return *map.pools.begin()->second.find_shard(name);
}

/// Returns the change after which `primary` is the primary, and `replica` (unless it is empty) is
/// in sync.
SetShard led_by(const ClusterMap& map, const std::string& primary, const std::string& replica) {
  Shard next = *shard_of(map, map.backends.at(named(map, primary)));
  next.since = ++next.view;
  next.primary = {named(map, primary), "run-" + primary};
  next.replicas.clear();
  if (!replica.empty()) {
    next.replicas.push_back({{named(map, replica), "run-" + replica}, ReplicaStage::kInSync});
  }
  return {map.pools.begin()->first, next};
}

ClusterMap map_with_shards() {
  ClusterMap map;
  done(map, RaiseVersion{3});
  done(map, two_shards(Consistency::kAll));
  done(map, led_by(map, "a", "a2"));
  done(map, led_by(map, "b", "b2"));
  return map;
}

std::vector<ring::RingNode> ring_of(const ClusterMap& map) {
  std::vector<ring::RingNode> nodes;
  for (const BackendView& one : pool_view(map).nodes) {
    nodes.push_back({one.node.name, one.node.weight, one.node.on_ring, ""});
  }
  return nodes;
}

TEST_CASE("everything about shards needs cluster version 3, and survives its bytes") {
  ClusterMap map = map_with_pool(OnEject::kKeep);
  done(map, RaiseVersion{2});
  const AddBackend replica{map.pools.begin()->first,
                           {.name = "a2", .address = "a:2", .shard = "a"}};
  CHECK(refused(map, replica) == RefusalKind::kClusterVersion);
  CHECK(refused(map, two_shards(Consistency::kNone)) == RefusalKind::kClusterVersion);
  CHECK(refused(map, DefinePool{{.name = "p", .consistency = Consistency::kAsync}}) ==
        RefusalKind::kClusterVersion);
  const ClusterMap with_shards = map_with_shards();
  CHECK(decode_map(encode(with_shards)).value() == with_shards);
}

TEST_CASE("the ring hashes the names of the shards, whatever their primaries and consistency are") {
  ClusterMap map = map_with_pool(OnEject::kKeep, "--");
  const auto before = ring_of(map);
  done(map, RaiseVersion{3});
  done(map, two_shards(Consistency::kAsync));
  CHECK(ring_of(map) == before);
  done(map, ready(map, "a2"));
  done(map, led_by(map, "a", "a2"));
  const uint64_t epoch = pool_view(map).epoch;
  done(map, DrainBackend{named(map, "a")});
  CHECK(ring_of(map) == before);
  done(map, led_by(map, "a2", ""));
  done(map, RemoveBackend{named(map, "a")});
  CHECK(pool_view(map).epoch > epoch);
  CHECK(seen(pool_view(map), "a").address == "a:2");
  DefinePool back = two_shards(Consistency::kNone);
  back.backends.erase(back.backends.begin());
  done(map, back);
  CHECK(ring_of(map) == before);
  CHECK(shard_named(map, "a").view == 2);
}

TEST_CASE(
    "a shard changes only from the state that the proposer saw, and its view never goes back") {
  ClusterMap map = map_with_shards();
  const SetShard late = led_by(map, "a2", "");
  done(map, led_by(map, "a", ""));
  CHECK(refused(map, late) == RefusalKind::kConflict);
  SetShard change = led_by(map, "a", "");
  SUBCASE("an older view") { change.next.since = change.next.view = 1; }
  SUBCASE("a server of another shard") { change.next.primary.backend = named(map, "b2"); }
  SUBCASE("a primary that is its own replica") { change.next.replicas = {{change.next.primary}}; }
  SUBCASE("a failover target that is not a replica") {
    change.next.failover_target = named(map, "a2");
  }
  CHECK(refused(map, change) == RefusalKind::kInvalid);
}

TEST_CASE("a primary cannot leave its shard") {
  ClusterMap map = map_with_shards();
  DefinePool without = two_shards(Consistency::kAll);
  without.backends.erase(without.backends.begin());
  CHECK(refused(map, without) == RefusalKind::kConflict);
  DefinePool elsewhere = two_shards(Consistency::kAll);
  elsewhere.backends.front().address = "other:1";
  CHECK(refused(map, elsewhere) == RefusalKind::kConflict);
  done(map, DrainBackend{named(map, "a")});
  CHECK(refused(map, RemoveBackend{named(map, "a")}) == RefusalKind::kConflict);
  done(map, led_by(map, "b", ""));
  CHECK(refused(map, DrainBackend{named(map, "b"), true}) == RefusalKind::kConflict);
}

TEST_CASE("a replica that is removed leaves its shard") {
  ClusterMap map = map_with_shards();
  const SetShard late = led_by(map, "a2", "");
  done(map, DrainBackend{named(map, "a2")});
  done(map, RemoveBackend{named(map, "a2")});
  CHECK(shard_named(map, "a").replicas.empty());
  CHECK(refused(map, late) == RefusalKind::kConflict);
}

TEST_CASE("the servers of a removed shard are left to another shard, which releases them") {
  ClusterMap map = map_with_shards();
  const BackendSerial replica = named(map, "b2");
  SetShard change = led_by(map, "b", "b2");
  change.next.managed = {{.server = {replica, "run-b2"}, .address = "b:2"}};
  done(map, change);
  const SetShard late = led_by(map, "a2", "");
  done(map, RemoveShard{change.pool, "b"});
  REQUIRE(shard_named(map, "a").find_managed(replica) != nullptr);
  CHECK(shard_named(map, "a").find_managed(replica)->address == "b:2");
  CHECK(refused(map, late) == RefusalKind::kConflict);
}

TEST_CASE("a whole zone can be ejected if the replicas are in another one") {
  ClusterMap map = map_with_shards();
  done(map, eject(map, "a"));
  done(map, eject(map, "b"));
  CHECK_FALSE(seen(pool_view(map), "a").refuses);
  done(map, led_by(map, "a2", ""));
  done(map, led_by(map, "b2", ""));
  done(map, eject(map, "a2"));
  CHECK(seen(pool_view(map), "a").refuses);
  CHECK(refused(map, eject(map, "b2")) == RefusalKind::kFloor);
}

TEST_CASE("a primary that drains can still fail") {
  ClusterMap map = map_with_shards();
  done(map, DrainBackend{named(map, "a")});
  done(map, eject(map, "a"));
  done(map, DrainBackend{named(map, "b2")});
  CHECK(refused(map, eject(map, "b2")) == RefusalKind::kConflict);
}

TEST_CASE("a new shard joins the ring with its primary, and leaves it with all its servers") {
  ClusterMap map = map_with_shards();
  const PoolSerial pool = map.pools.begin()->first;
  done(map, AddBackend{pool, {.name = "c", .address = "c:1"}});
  done(map, AddBackend{pool, {.name = "c2", .address = "c:2", .shard = "c"}});
  CHECK(
      refused(map, AddBackend{pool, {.name = "c3", .address = "c:3", .weight = 2, .shard = "c"}}) ==
      RefusalKind::kInvalid);
  CHECK_FALSE(seen(pool_view(map), "c").node.on_ring);
  done(map, ready(map, "c"));
  CHECK(seen(pool_view(map), "c").node.on_ring);
  done(map, RemoveShard{pool, "a"});
  done(map, RemoveShard{pool, "b"});
  CHECK(map.backends.size() == 2);
  CHECK(refused(map, RemoveShard{pool, "c"}) == RefusalKind::kFloor);
}

TEST_CASE("a pool gets no replicas while another pool uses one of its servers") {
  ClusterMap map = map_with_pool(OnEject::kKeep, "--");
  done(map, RaiseVersion{3});
  CHECK_FALSE(refusal_for(map, two_shards(Consistency::kAsync)));
  done(map, DefinePool{{.name = "other"}, {{.name = "b", .address = "b:1"}}});
  CHECK(refusal_for(map, two_shards(Consistency::kAsync)).value().kind == RefusalKind::kConflict);
}

TEST_CASE("a forced recovery raises the views above those that the lost members may have used") {
  ClusterMap map = map_with_shards();
  done(map, Recover{.generation = 2, .raise_epochs_by = 10, .raise_configurations_by = 1000});
  CHECK(shard_named(map, "a").view == 1001);
  CHECK(shard_named(map, "a").since == 1);
}

}  // namespace
}  // namespace quorate::cluster
