// Members whose files lack a pool: their slots, and the leadership.
#include "consensus/cluster/pool_access.h"

#include <set>

#include "tests/unit/consensus/cluster/quorum_maps.h"

namespace quorate::cluster {
namespace {

/// Three voters with sessions, and the quorum pool.
struct Files {
  ClusterMap map;

  explicit Files(const DefinePool& pool = pool_of(3)) {
    done(map, RaiseVersion{3});
    raft::Configuration voters;
    for (uint64_t id = 1; id <= 3; ++id) {
      voters.voters.push_back(MemberId{id});
      voters.addresses[MemberId{id}] = "m:" + std::to_string(id);
    }
    apply(map, map.index + 1, voters);
    for (uint64_t id = 1; id <= 3; ++id) {
      OpenSession open = cluster::session(id, "m" + std::to_string(id));
      open.member = MemberId{id};
      done(map, open);
    }
    done(map, pool);
  }
  void has(uint64_t member, bool has_tls) {
    done(map, NotePools{MemberId{member}, {{kPoolName, has_tls}}});
  }
  void lacks(uint64_t member) { done(map, NotePools{MemberId{member}, {}}); }
  std::set<uint32_t> owners() const {
    std::set<uint32_t> found;
    for (const SlotRun& run : store(map).slots) found.insert(number(run.owner));
    return found;
  }
};

TEST_CASE("only the voters that have the mac_key own slots of a byzantine pool") {
  Files files(byzantine_pool_of(4));
  const auto has_key = [&files](uint64_t member, KeyId id) {
    done(files.map, NotePools{MemberId{member}, {{.name = kPoolName, .mac_key_id = id}}});
  };
  has_key(1, store(files.map).spec.mac_key_id);
  has_key(2, KeyId{8});
  files.lacks(3);
  CHECK(files.owners() == std::set<uint32_t>{1});
  has_key(2, store(files.map).spec.mac_key_id);
  CHECK(files.owners() == std::set<uint32_t>{1, 2});
}

TEST_CASE("only the voters that have a pool with TLS own its slots, and one of them should lead") {
  Files files;
  files.has(1, true);
  CHECK(files.owners() == std::set<uint32_t>{1, 2, 3});
  files.lacks(2);
  files.lacks(3);
  CHECK(files.owners() == std::set<uint32_t>{1});
  CHECK(refused(files.map, SetSlotOwner{store(files.map).serial, 0, 1, SessionId{2}}) ==
        RefusalKind::kInvalid);
  CHECK(better_leader(files.map, MemberId{2}) == MemberId{1});
  CHECK_FALSE(better_leader(files.map, MemberId{1}));
  done(files.map, EndSession{SessionId{1}, SessionEnd::kLost});
  CHECK(files.owners() == std::set<uint32_t>{0});
  CHECK_FALSE(better_leader(files.map, MemberId{2}));
  files.has(3, true);
  CHECK(files.owners() == std::set<uint32_t>{3});
}

TEST_CASE("a pool is plain text until any file gives it TLS, also when no file has it any more") {
  Files files;
  files.lacks(3);
  CHECK_FALSE(may_connect(files.map, MemberId{3}, store(files.map)));
  files.has(1, false);
  CHECK(files.owners() == std::set<uint32_t>{1, 2, 3});
  files.has(2, true);
  CHECK(files.owners() == std::set<uint32_t>{1, 2});
  files.lacks(2);
  files.lacks(1);
  CHECK(files.owners() == std::set<uint32_t>{1, 2, 3});
}

}  // namespace
}  // namespace quorate::cluster
