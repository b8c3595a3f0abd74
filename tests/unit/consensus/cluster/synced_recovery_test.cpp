// Servers of a quorum pool that restart with a synced log, and the record of their persistence.
#include "consensus/cluster/cluster_codec.h"
#include "tests/unit/consensus/cluster/quorum_maps.h"

namespace quorate::cluster::synced_recovery {
namespace {

struct Store {
  explicit Store(const DefinePool& pool = pool_of(3))
      : map(with_admitted({.cluster_version = 4}, pool)) {
    for (const BackendSpec& one : pool.backends) note(one.name, Persistence::kAlways);
  }

  const Backend& backend(const std::string& name) const {
    return map.backends.at(named(map, name));
  }
  void note(const std::string& name, Persistence persistence) {
    done(map, NotePersistence{{{named(map, name), backend(name).run_id, persistence}}});
  }
  ReadmitBackend readmission(const std::string& name) const {
    return {named(map, name), backend(name).run_id, backend(name).former_incarnation};
  }
  void come_back(const std::string& name) {
    restart(map, name);
    done(map, readmission(name));
  }
  /// Each letter of `names` is a backend.
  ThawSlots thaw(const std::string& names, bool is_automatic) const {
    ThawSlots change{.pool = store(map).serial, .returned = {}, .is_automatic = is_automatic};
    for (const char name : names) {
      const Backend& one = backend({name});
      change.returned.push_back(
          {one.serial, one.run_id, std::max(one.incarnation, one.former_incarnation)});
    }
    return change;
  }
  bool is_first_slot_frozen() const { return is_frozen(store(map), run_of(store(map), 0)); }

  ClusterMap map;
};

TEST_CASE("a restarted server lowers the record of its persistence at once, but raises it later") {
  Store pool;
  pool.note("a", Persistence::kEverySecond);
  restart(pool.map, "a");
  pool.note("a", Persistence::kAlways);
  CHECK(pool.backend("a").persistence == Persistence::kEverySecond);
  check_refused(pool.map, pool.readmission("a"), "not known to sync");
  pool.note("a", Persistence::kSnapshots);
  CHECK(pool.backend("a").persistence == Persistence::kSnapshots);
  admit(pool.map, "a", 9);
  done(pool.map, NotePersistence{{{named(pool.map, "a"), "run-a", Persistence::kAlways}}});
  CHECK(pool.backend("a").persistence == Persistence::kSnapshots);  // that was the old process
  pool.note("a", Persistence::kAlways);
  CHECK(pool.backend("a").persistence == Persistence::kAlways);
}

TEST_CASE("a server is readmitted only with its incarnation, and with all its keys") {
  Store pool;
  restart(pool.map, "a");
  CHECK(decode_map(encode(pool.map)).value() == pool.map);
  ReadmitBackend other = pool.readmission("a");
  ++other.incarnation.low;
  check_refused(pool.map, other, "in the meantime");
  done(pool.map, DismissBackend{named(pool.map, "b"), pool.backend("b").incarnation});
  check_refused(pool.map, pool.readmission("b"), "has lost keys");
  done(pool.map, DismissBackend{named(pool.map, "a"), {}, true});
  check_refused(pool.map, pool.readmission("a"), "no place");
}

TEST_CASE("slots recover by themselves only with all their servers, and then need them all") {
  Store pool;
  pool.come_back("a");
  CHECK_FALSE(holds_slots(store(pool.map), named(pool.map, "a")));
  pool.come_back("b");
  restart(pool.map, "c");
  CHECK(refused(pool.map, pool.thaw("ab", true)) == RefusalKind::kConflict);
  CHECK(refused(pool.map, pool.thaw("abc", true)) == RefusalKind::kConflict);
  done(pool.map, pool.readmission("c"));
  CHECK(refused(pool.map, pool.thaw("ab", true)) == RefusalKind::kConflict);
  for (int failures = 0; failures < 2; ++failures) {
    REQUIRE(pool.is_first_slot_frozen());
    done(pool.map, pool.thaw("abc", true));
    CHECK_FALSE(pool.is_first_slot_frozen());
    CHECK(store(pool.map).replica_sets.at(0).count == 5);
    CHECK(pool.backend("b").state == BackendState::kUp);
    pool.come_back("b");
  }
  CHECK(store(pool.map).losses.count == 0);
}

TEST_CASE("a recovery without one of the servers needs an operator, and leaves a record") {
  Store pool;
  pool.come_back("a");
  restart(pool.map, "b");
  restart(pool.map, "c");
  admit(pool.map, "c", 9);  // it was empty
  CHECK(refused(pool.map, pool.thaw("ac", true)) == RefusalKind::kConflict);
  const Nonce marker = pool.backend("b").former_incarnation;
  done(pool.map, pool.thaw("b", false));
  CHECK(pool.backend("b").incarnation == marker);
  CHECK(holds_slots(store(pool.map), named(pool.map, "a")));
  REQUIRE(store(pool.map).losses.records.size() == 1);
  CHECK(store(pool.map).losses.records[0].cause == LossCause::kLostQuorum);
  // A leader that had decided to empty b comes too late.
  CHECK(refused(pool.map, DismissBackend{named(pool.map, "b"), {}, true}) ==
        RefusalKind::kConflict);
}

TEST_CASE("a recovery without a loss keeps the GC watermarks of a byzantine pool") {
  Store pool(byzantine_pool_of(4));
  const base::Version watermark{base::Term::of(1, 0, 1), 7};
  done(pool.map, RaiseGcWatermarks{store(pool.map).serial, {{0, watermark}}});
  for (const char* name : {"a", "b"}) pool.come_back(name);
  done(pool.map, pool.thaw("abcd", true));
  CHECK(store(pool.map).gc_watermarks.at(0) == watermark);
}

}  // namespace
}  // namespace quorate::cluster::synced_recovery
