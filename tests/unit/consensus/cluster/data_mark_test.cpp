// Marks as text, what a worker demands of them, and the adoption of foreign servers.
#include "consensus/cluster/data_mark.h"

#include "consensus/cluster/changes/adoption.h"
#include "consensus/cluster/cluster_codec.h"
#include "consensus/cluster/mark_check.h"
#include "tests/unit/consensus/cluster/maps.h"

namespace quorate::cluster {
namespace {

/// A pool "cache" with the shards a (a, b) and c (c, d), which have served no client yet.
struct TwoShards {
  TwoShards() {
    done(map, FoundCluster{{7, 7}});
    done(map, RaiseVersion{3});
    done(map, DefinePool{{.name = "cache", .consistency = Consistency::kAll},
                         {{.name = "a", .address = "a:1"},
                          {.name = "b", .address = "b:1", .shard = "a"},
                          {.name = "c", .address = "c:1"},
                          {.name = "d", .address = "d:1", .shard = "c"}}});
  }

  const Pool& pool() const { return map.pools.begin()->second; }
  const Backend& backend(const std::string& name) const {
    return map.backends.at(named(map, name));
  }
  Origin origin(const std::string& name) const { return origin_of(map, backend(name)); }
  static Origin of_lost_cluster(std::string shard) { return {{8, 8}, PoolSerial{4}, "old", shard}; }

  void open(const std::string& name) {
    Shard next = *pool().find_shard(name);
    next.since = next.view = 3;
    next.primary.run_id = "run-" + name;
    done(map, SetShard{pool().serial, next});
  }
  void find_at(const std::string& name, const Origin& found) {
    done(map, NoteJoinRefusal{named(map, name), {.text = "is foreign", .foreign = {5, 0, found}}});
  }
  AdoptServers adoption() const { return {pool().serial, foreign_servers(map, pool().serial)}; }

  ClusterMap map;
};

TEST_CASE("a mark survives its text, and no other text is a mark") {
  const DataMark mark{7, 5, {{1, UINT64_MAX}, PoolSerial{3}, "p", "[::1]:6379 x"}, 9};
  const std::string text = to_text(mark);
  CHECK(text == "7 5 9 0000000000000001ffffffffffffffff 3 p [::1]:6379 x");
  CHECK(parse_mark(text) == mark);
  for (size_t size = 0; size <= text.find('['); ++size)
    CHECK_FALSE(parse_mark(text.substr(0, size)));
  CHECK_FALSE(parse_mark("-" + text));
  CHECK_FALSE(parse_mark(text + std::string(kMaxMarkBytes, 'x')));
  CHECK_FALSE(parse_mark("0" + text));
}

TEST_CASE("the MAC of a mark covers each field and the generation") {
  const Nonce key{3, 4};
  const DataMark mark = with_mac({7, 5, {{1, 2}, PoolSerial{3}, "p", "a"}}, 31'629'377, key);
  CHECK(is_authentic(mark, key));
  CHECK(generation_of(mark) == 31'629'377);
  CHECK(parse_mark(to_text(mark)) == mark);
  CHECK_FALSE(is_authentic(mark, {3, 5}));
  std::vector changed(4, mark);
  ++changed[0].view;
  ++changed[1].fence;
  changed[2].origin.part = "b";
  changed[3].layout += uint64_t{1} << 32;
  for (const DataMark& one : changed) CHECK_FALSE(is_authentic(one, key));
  CHECK(with_mac(mark, 2, {}).layout == 0);
}

TEST_CASE("a claim survives its text, and an operator's address is no claim") {
  const Claim claim{UINT64_MAX, 2, 7};
  CHECK(to_text(claim) == "q-ffffffffffffffff-2-7");
  CHECK(parse_claim(to_text(claim)) == claim);
  for (const char* text : {"", "10.0.0.1", "q-1-2-7", "q-ffffffffffffffff-2"})
    CHECK_FALSE(parse_claim(text));
}

TEST_CASE("the data ids of several clusters share the key, and are no mark") {
  std::string value = "what a script has left";
  for (uint64_t cluster = 1; cluster <= 30; ++cluster) {
    CHECK(data_id_in(value, {cluster, cluster}) == 0);
    value = with_data_id(value, {cluster, cluster}, UINT64_MAX - cluster);
    CHECK(value.size() <= kMaxMarkBytes);
    CHECK_FALSE(parse_mark(value));
    for (uint64_t one = cluster; one > 0 && one + 13 > cluster; --one)
      CHECK(data_id_in(value, {one, one}) == UINT64_MAX - one);
  }
}

TEST_CASE_FIXTURE(TwoShards, "only a mark of another origin makes a server foreign") {
  CHECK_FALSE(is_foreign(map, backend("b"), {}, 100));
  CHECK_FALSE(is_foreign(map, backend("b"), origin("a"), 100));
  CHECK(is_foreign(map, backend("b"), origin("c"), 0));
  CHECK(is_foreign(map, backend("b"), of_lost_cluster("a"), 0));
  const Origin of_removed_pool{map.cluster, PoolSerial{9}, "gone", "a"};
  CHECK(is_foreign(map, backend("b"), of_removed_pool, 1));
  CHECK_FALSE(is_foreign(map, backend("b"), of_removed_pool, 0));
}

TEST_CASE_FIXTURE(TwoShards, "a worker uses a primary only with its mark, and not past a fence") {
  uint32_t fence = 0;
  const auto accepts = [&](const std::optional<DataMark>& mark) {
    return mark_check_of(map, backend("a")).judge(mark, fence).refusal.empty();
  };
  CHECK_FALSE(accepts(DataMark{3, 3, origin("a")}));  // the map names no process yet
  open("a");
  CHECK(accepts(DataMark{3, 3, origin("a")}));
  CHECK(accepts(DataMark{9, 3, origin("a")}));
  CHECK_FALSE(accepts(std::nullopt));
  CHECK_FALSE(accepts(DataMark{3, 3, origin("c")}));
  CHECK_FALSE(accepts(DataMark{9, 4, origin("a")}));
}

TEST_CASE_FIXTURE(TwoShards, "an adoption gives exchanged servers their own shards again") {
  open("a");
  open("c");
  CHECK(refused(map, adoption()) == RefusalKind::kConflict);
  find_at("b", origin("c"));
  const AdoptServers outdated = adoption();
  find_at("c", origin("a"));
  CHECK(decode_map(encode(map)).value() == map);
  CHECK(refused(map, outdated) == RefusalKind::kConflict);
  done(map, decode_change(encode(Change(adoption()))).value());
  CHECK(backend("b").spec.address == "c:1");
  CHECK(backend("c").spec.address == "b:1");
  CHECK(foreign_servers(map, pool().serial).empty());
}

TEST_CASE_FIXTURE(TwoShards, "the shards of a lost cluster keep the names that placed their keys") {
  for (const char* name : {"a", "b"}) find_at(name, of_lost_cluster("x"));
  for (const char* name : {"c", "d"}) find_at(name, of_lost_cluster("y"));
  done(map, adoption());
  CHECK(shard_of(map, backend("b"))->name == "x");
  CHECK(shard_of(map, backend("c"))->name == "y");
  CHECK_FALSE(is_foreign(map, backend("b"), of_lost_cluster("x"), 1));
  CHECK(is_foreign(map, backend("b"), of_lost_cluster("y"), 1));
}

TEST_CASE_FIXTURE(TwoShards, "a shard that serves its own data adopts no other") {
  open("a");
  find_at("b", of_lost_cluster("a"));
  CHECK(refused(map, adoption()) == RefusalKind::kConflict);
}

TEST_CASE_FIXTURE(TwoShards,
                  "an ejected backend whose server is found gets that address, and is up again") {
  open("c");
  Shard next = *pool().find_shard("c");
  next.managed = {{.server = next.primary, .address = "c:1"}};
  done(map, SetShard{pool().serial, next});
  done(map, eject(map, "c"));
  find_at("b", origin("c"));
  done(map, adoption());
  CHECK(backend("c").state == BackendState::kUp);
  CHECK(pool().find_shard("c")->managed.front().address == "b:1");
}

TEST_CASE_FIXTURE(TwoShards,
                  "a shard adopts only data of a shard, once all its servers have answered") {
  done(map, NoteJoinRefusal{named(map, "a"), {.foreign = {0, 0, of_lost_cluster("c")}}});
  check_refused(map, adoption(), "a:1 has the data of a quorum pool");
  find_at("a", of_lost_cluster("c"));
  check_refused(map, adoption(), "b:1 does not answer, and may have newer keys than a:1");
  find_at("b", of_lost_cluster("c"));
  open("c");
  check_refused(map, adoption(), "the pool already serves them from other servers");
}

TEST_CASE_FIXTURE(TwoShards, "the advice for a foreign server tells what has become of its shard") {
  const auto advises = [&](const Origin& found, std::string_view words) {
    return refusal_of_foreign(map, backend("b"), {2, 0, found}, 9, "").find(words) !=
           std::string::npos;
  };
  CHECK(advises({map.cluster, PoolSerial{9}, "gone", "a"},
                "which was removed: keep the data with quorate pool adopt -p cache"));
  open("c");
  done(map, NoteIdentity{named(map, "c"), "", "run-c"});
  CHECK(advises(origin("c"), "give each server its own address again"));
  Shard next = *pool().find_shard("c");
  next.replicas = {{{named(map, "d"), "run-d"}, ReplicaStage::kInSync}};
  done(map, SetShard{pool().serial, next});
  CHECK(advises(origin("c"), "which has other servers now"));
  ++next.index;
  next.rollbacks = {{.from_view = 2, .to_view = 1}};
  done(map, SetShard{pool().serial, next});
  CHECK(advises(origin("c"), "which has lost these keys in a restart"));
}

}  // namespace
}  // namespace quorate::cluster
