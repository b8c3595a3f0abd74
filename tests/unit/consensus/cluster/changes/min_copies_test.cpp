// What apply() derives from min_copies: the value of each shard, and its eligible replicas.
#include "consensus/cluster/cluster_codec.h"
#include "tests/unit/consensus/cluster/maps.h"

namespace quorate::cluster {
namespace {

/// A pool of `all` with one shard, whose servers are a, b, c …
struct OneShard {
  explicit OneShard(size_t servers, ClusterVersion version = 4) {
    done(map, RaiseVersion{version});
    for (size_t i = 0; i < servers; ++i) definition.backends.push_back(spec_of_server('a' + i));
    done(map, definition);
  }

  static BackendSpec spec_of_server(size_t letter) {
    const std::string name(1, static_cast<char>(letter));
    return {.name = name, .address = name + ":1", .shard = "s"};
  }
  const Pool& pool() const { return map.pools.begin()->second; }
  const Shard& shard() const { return pool().shards.front(); }
  ShardServer server(char letter) const { return {named(map, {letter}), {letter}}; }

  /// Makes the first of `letters` the primary, and the others its replicas in sync.
  void set_in_sync(const std::string& letters) {
    Shard next = shard();
    ++next.view;
    if (std::exchange(next.primary, server(letters[0])) != server(letters[0]))
      next.since = next.view;
    next.replicas.clear();
    for (const char letter : letters) {
      if (letter != letters[0]) next.replicas.push_back({server(letter), ReplicaStage::kInSync});
      if (next.find_managed(server(letter).backend) == nullptr)
        next.managed.push_back({.server = server(letter), .address = {letter}});
    }
    done(map, SetShard{pool().serial, next});
  }
  void set_min_copies(uint32_t copies) {
    definition.spec.min_copies = copies;
    done(map, definition);
  }

  DefinePool definition{.spec = {.name = "p", .consistency = Consistency::kAll}};
  ClusterMap map;
};

TEST_CASE("a new shard of three servers needs two copies from its start, and a pair one") {
  OneShard three(3);
  three.set_in_sync("a");
  CHECK(three.shard().min_copies == 2);
  CHECK(three.shard().lacks_copies());
  OneShard pair(2);
  pair.set_in_sync("a");
  CHECK_FALSE(pair.shard().lacks_copies());
}

TEST_CASE("a third server raises min_copies once all three are in sync, until one is removed") {
  OneShard one(2);
  one.set_in_sync("ab");
  done(one.map, AddBackend{one.pool().serial, OneShard::spec_of_server('c')});
  CHECK(one.shard().min_copies == 1);
  one.set_in_sync("ac");
  CHECK(one.shard().min_copies == 1);
  one.set_in_sync("abc");
  CHECK(one.shard().min_copies == 2);
  done(one.map, DrainBackend{named(one.map, "b")});
  one.set_in_sync("c");
  CHECK(one.shard().lacks_copies());
  done(one.map, RemoveBackend{named(one.map, "b")});
  CHECK(one.shard().min_copies == 1);
}

TEST_CASE("a second drain counts the first one, although its server is still in sync") {
  for (const std::string servers : {"ab", "abc"}) {
    for (const char first : servers) {
      for (const char second : servers) {
        if (first == second) continue;
        OneShard one(servers.size());
        one.set_in_sync(servers);
        done(one.map, DrainBackend{one.server(first).backend});
        check_refused(one.map, DrainBackend{one.server(second).backend}, "too few copies");
        done(one.map, DrainBackend{one.server(second).backend, true});
      }
    }
  }
}

TEST_CASE("a drain or ready by the role drain ends no ejection") {
  OneShard one(3);
  one.set_in_sync("abc");
  const BackendSerial server = one.server('c').backend;
  const DrainBackend drain{.backend = server, .by_drain_role = true};
  const ReadyBackend ready{.backend = server, .cause = Cause::kOperator, .by_drain_role = true};
  done(one.map, drain);
  done(one.map, ready);
  done(one.map, EjectBackend{server, Cause::kOperatorForced});
  check_refused(one.map, drain, "is ejected");
  check_refused(one.map, ready, "is ejected");
}

TEST_CASE("a replacement changes min_copies neither in a pair nor in a shard of three") {
  for (const uint32_t servers : {2U, 3U}) {
    OneShard one(servers);
    const std::string others = servers == 2 ? "b" : "bc";
    one.set_in_sync("a" + others);
    done(one.map,
         AddBackend{one.pool().serial, OneShard::spec_of_server('d'), named(one.map, "a")});
    CHECK(decode_map(encode(one.map)).value() == one.map);
    one.set_in_sync("ad" + others);
    CHECK(one.shard().min_copies == servers - 1);
    one.set_in_sync("d");
    CHECK(one.shard().min_copies == servers - 1);
  }
}

TEST_CASE("a server counts again when its replacement is removed") {
  OneShard one(2);
  one.set_in_sync("ab");
  done(one.map, AddBackend{one.pool().serial, OneShard::spec_of_server('c'), named(one.map, "a")});
  done(one.map, DrainBackend{named(one.map, "c"), true});
  done(one.map, RemoveBackend{named(one.map, "c")});
  done(one.map, AddBackend{one.pool().serial, OneShard::spec_of_server('d')});
  one.set_in_sync("abd");
  CHECK(one.shard().min_copies == 2);
}

TEST_CASE("a pool from cluster version 3 keeps one copy until an operator sets min_copies") {
  OneShard one(3, 3);
  one.set_in_sync("abc");
  DefinePool raised = one.definition;
  raised.spec.min_copies = 2;
  CHECK(refused(one.map, raised) == RefusalKind::kClusterVersion);
  done(one.map, RaiseVersion{4});
  one.set_in_sync("abc");
  one.set_min_copies(0);
  CHECK(one.shard().min_copies == 1);
  one.set_min_copies(2);
  CHECK(one.shard().min_copies == 2);
  CHECK(one.shard().is_fencing);
  CHECK_FALSE(one.pool().predates_min_copies);
}

TEST_CASE("min_copies above the servers of a shard is refused, and applies only to keys of all") {
  OneShard one(2);
  one.definition.spec.min_copies = 3;
  check_refused(one.map, one.definition, "min_copies is 3, but the shard of ");
  one.definition.spec.consistency = Consistency::kAsync;
  one.set_min_copies(2);
  CHECK(one.shard().min_copies == 1);
  one.definition.spec.prefixes = {{"m:", Consistency::kAll}};
  one.set_min_copies(2);
  CHECK(one.shard().min_copies == 2);
}

TEST_CASE("a replica that is dropped below min_copies is eligible until a write may pass it") {
  OneShard one(3);
  one.set_in_sync("abc");
  one.set_in_sync("ac");
  CHECK(one.shard().eligible.empty());
  one.set_in_sync("a");
  REQUIRE(one.shard().eligible == std::vector{one.server('c')});
  CHECK(decode_map(encode(one.map)).value() == one.map);
  const uint32_t index = one.shard().index;

  SUBCASE("another replica is in sync") { one.set_in_sync("ab"); }
  SUBCASE("another primary") { one.set_in_sync("b"); }
  SUBCASE("one copy is enough") { one.set_min_copies(1); }
  SUBCASE("the replica drains") { done(one.map, DrainBackend{named(one.map, "c")}); }
  SUBCASE("some keys do not wait") {
    one.definition.spec.prefixes = {{"c:", Consistency::kAsync}};
    done(one.map, one.definition);
  }
  CHECK(one.shard().eligible.empty());
  CHECK(one.shard().index > index);
}

}  // namespace
}  // namespace quorate::cluster
