// The adoption of the servers of a lost quorum pool. data_mark_test.cpp has that of shards.
#include "consensus/cluster/changes/adoption.h"

#include "tests/unit/consensus/cluster/quorum_maps.h"

namespace quorate::cluster {
namespace {

/// A new cluster whose pool has the addresses of a lost cluster's pool.
struct LostQuorum {
  LostQuorum() {
    done(map, session(1, "one"));
    done(map, pool_of(3));
  }

  DataMark mark_of(const std::string& name) const {
    return quorum_mark(lost, lost.backends.at(named(lost, name)));
  }
  void find_at(const std::string& name, const DataMark& mark) {
    done(map, NoteJoinRefusal{named(map, name), {.text = "is foreign", .foreign = mark}});
  }
  AdoptServers adoption() const {
    return {store(map).serial, foreign_servers(map, store(map).serial)};
  }

  ClusterMap lost = with_admitted({.cluster = {8, 8}, .cluster_version = 3}, pool_of(3));
  ClusterMap map{.cluster = {7, 7}, .cluster_version = 3};
};

TEST_CASE_FIXTURE(
    LostQuorum, "a majority of the old servers is adopted, under new configurations and sessions") {
  find_at("a", mark_of("a"));
  check_refused(map, adoption(), "lack a majority of their old servers");
  find_at("b", mark_of("b"));
  done(map, adoption());

  CHECK(map.backends.at(named(map, "a")).adopted == mark_of("a").origin);
  CHECK(holds_slots(store(map), named(map, "a")));
  CHECK_FALSE(holds_slots(store(map), named(map, "c")));  // it needs a resync
  CHECK(run_of(store(map), 0).configuration > run_of(store(lost), 0).configuration);
  CHECK(map.sessions.empty());
  CHECK(map.next_session > lost.next_session);
}

TEST_CASE_FIXTURE(LostQuorum,
                  "a quorum pool adopts only keys that lie where it would look for them") {
  DataMark mark = mark_of("a");
  std::string words;
  SUBCASE("another layout") {
    ++mark.layout;
    words = "were placed in another way";
  }
  SUBCASE("a shard") {
    mark.view = 1;
    words = "has the data of a shard";
  }
  SUBCASE("an admitted server") {
    admit(map, "a", 1);
    words = "the pool already serves them";
  }
  find_at("a", mark);
  check_refused(map, adoption(), words);
}

TEST_CASE_FIXTURE(LostQuorum, "an adoption never lowers the pool's own configurations") {
  map.cluster_version = 4;
  done(map, Recover{.generation = 2, .raise_configurations_by = 500'000});
  const uint32_t before = run_of(store(map), 0).configuration;
  find_at("a", mark_of("a"));
  find_at("b", mark_of("b"));
  done(map, adoption());
  CHECK(run_of(store(map), 0).configuration > before);
}

TEST_CASE_FIXTURE(LostQuorum, "nobody is told to adopt data into a byzantine pool") {
  map = byzantine_map_of(4);
  CHECK(refusal_of_foreign(map, map.backends.at(named(map, "a")), mark_of("a"), 1, "")
            .ends_with("which a byzantine pool cannot use: use another server"));
}

}  // namespace
}  // namespace quorate::cluster
