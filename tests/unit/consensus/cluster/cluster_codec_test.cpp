// Changes and maps as bytes.
#include "consensus/cluster/cluster_codec.h"

#include "consensus/base/random.h"
#include "consensus/raft/crc32c.h"
#include "tests/unit/consensus/cluster/maps.h"
#include "tests/unit/effort.h"

namespace quorate::cluster {
namespace {

ClusterMap full_map() {
  ClusterMap map = map_with_pool(OnEject::kSpare, "xxyy", 1);
  done(map, FoundCluster{{UINT64_MAX, 7}});
  done(map, AddMember{"one", "one:1"});
  done(map, OpenSession{.nonce = {UINT64_MAX, 1}, .member = MemberId{1}, .coordinator = true});
  done(map, TakeLease{.nonce = {4, 4}, .ttl_ms = 5, .what = std::string("a\0b", 3)});
  done(map,
       DefinePool{.spec = {.name = "store", .consistency = Consistency::kQuorum, .replicas = 3}});
  done(map, eject(map, "a"));
  done(map, RaiseSlotConfiguration{PoolSerial{2}, 5, 100});
  return map;
}

TEST_CASE("a map survives its bytes, under every cluster version") {
  ClusterMap map = full_map();
  CHECK(decode_map(encode(map)).value() == map);
  done(map, RaiseVersion{2});
  done(map, NoteRelease{MemberId{1}, "0.2.0"});
  CHECK(decode_map(encode(map)).value() == map);
  done(map, RaiseVersion{3});
  done(map, OpenSession{.nonce = {8, 8}, .member = MemberId{1}, .zone = "z"});
  done(map, BeginDrill{{5, 5}, 0, 1000, "drill"});
  done(map, BeginFault{{6, 6}, 1, 1000, "fault"});
  CHECK(decode_map(encode(map)).value() == map);
  done(map, EndDrill{1, "finished"});
  CHECK(decode_map(encode(map)).value() == map);
}

TEST_CASE("a change is refused until the cluster uses its version, and the version only rises") {
  ClusterMap map = full_map();
  const Change note = NoteRelease{MemberId{1}, "0.2.0"};
  CHECK(validate(map, note).value().kind == RefusalKind::kClusterVersion);
  CHECK(validate(map, RaiseVersion{kNewestClusterVersion + 1}));
  done(map, RaiseVersion{2});
  CHECK_FALSE(validate(map, note));
  CHECK(validate(map, RaiseVersion{1}).value().kind == RefusalKind::kConflict);
}

TEST_CASE("a pool with libmemcached's unweighted ketama needs cluster version 2") {
  ClusterMap map = full_map();
  DefinePool pool{.spec = {.name = "pages"}, .backends = {{.name = "m", .address = "m:1"}}};
  pool.spec.placement.distribution = ring::Distribution::kLibmemcachedKetama;
  CHECK_FALSE(validate(map, pool));
  pool.spec.placement.distribution = ring::Distribution::kLibmemcachedConsistent;
  CHECK(validate(map, pool).value().kind == RefusalKind::kClusterVersion);
  done(map, RaiseVersion{2});
  done(map, decode_change(encode(Change(pool))).value());
  CHECK(decode_map(encode(map)).value().find_pool("pages")->spec == pool.spec);
}

TEST_CASE("every kind of change survives its bytes, and every cut of them is refused") {
  const BackendSpec spec{.name = "b", .address = "b:1", .zone = "z", .weight = 3, .spare = true};
  const std::vector<Change> changes = {
      FoundCluster{{1, UINT64_MAX}},
      AddMember{"n", "a"},
      DescribeMember{MemberId{1}, "n", "a"},
      RemoveMember{MemberId{1}},
      OpenSession{{1, 2}, MemberId{3}, "n", "a", true, 9},
      EndSession{SessionId{3}, SessionEnd::kExpired},
      DefinePool{{.name = "p", .on_eject = OnEject::kSpare}, {spec, spec}, true},
      RemovePool{PoolSerial{1}},
      AddBackend{PoolSerial{1}, spec},
      EjectBackend{BackendSerial{1}, Cause::kOperator, true, {MemberId{1}, MemberId{2}}},
      ReadyBackend{BackendSerial{1}, Cause::kEvidence, {MemberId{1}}},
      DrainBackend{BackendSerial{1}, true},
      RemoveBackend{BackendSerial{1}},
      NoteIdentity{BackendSerial{1}, "x", "y"},
      AdmitBackend{BackendSerial{1}, {1, 2}, {3, 4}},
      SetSlotOwner{PoolSerial{1}, 2, 3, SessionId{4}},
      RaiseSlotConfiguration{PoolSerial{1}, 2, 3},
      TakeLease{{1, 2}, LeaseKind::kFault, SessionId{3}, 4, "w"},
      RenewLease{LeaseId{1}},
      EndLease{LeaseId{1}, true},
      Recover{2, 3, 4, 5},
      BeginMove{PoolSerial{1}, {{2, 3, {BackendSerial{4}, BackendSerial{5}}}}},
      EndMove{PoolSerial{1}, {{2, 3}, {4, 5}}, true},
      DismissBackend{BackendSerial{1}, {1, 2}},
      ThawSlots{PoolSerial{1}, {{BackendSerial{2}, "x"}, {BackendSerial{3}, "y"}}},
      RaiseVersion{2},
      NoteRelease{MemberId{1}, "r"},
      SetShard{PoolSerial{1},
               {.name = "s",
                .view = 2,
                .since = 1,
                .primary = {BackendSerial{1}, "x"},
                .replicas = {{{BackendSerial{2}, "y"}, ReplicaStage::kInSync}}}},
      RemoveShard{PoolSerial{1}, "s"},
      NoteLoss{PoolSerial{1}, 2, {.stage = LossStage::kCounted, .writes = 3, .file = "f"}},
      NoteJoinRefusal{BackendSerial{1},
                      {"why", 2, 3, {4, 5, {{6, 7}, PoolSerial{8}, "p", "s"}, 9}, "w"}},
      AdoptServers{PoolSerial{1}, {BackendSerial{2}}},
      BeginDrill{{1, 2}, 3, 4, "w"},
      BeginFault{{1, 2}, 3, 4, "w"},
      EndDrill{1, "e"},
      NotePools{MemberId{1}, {{"p", true}}},
      NoteBusyScripts{{1, "p", "b", 2, {{"n", 3, 4}}}},
      AllowScript{"p", "n"},
      ExcludeOwners{PoolSerial{1}, {SessionId{2}}},
      BeginMigration{PoolSerial{1},
                     {{}, {{"a", 2, "a"}}},
                     {{}, {{"a", 2, "b"}}},
                     {{.name = "b"}},
                     3,
                     OrphanPolicy::kKeep},
      SetMigrationState{PoolSerial{1},
                        2,
                        MigrationState::kCleaning,
                        SessionId{3},
                        true,
                        {{{BackendSerial{4}, "r"}, 5}}},
      UpdateMigration{PoolSerial{1}, 2, 3, {4, 5, 6, 7, 8, 9, 10, 11, "p"}},
      CancelMigration{PoolSerial{1}, 2, true, "r"},
      EndMigration{PoolSerial{1}, 2, {.keys_deleted = 3}},
      NoteOrphans{PoolSerial{1}, 2, 3},
      ReleasePool{PoolSerial{1}, ReleaseStage::kReleased, 2, {3}},
      SetPolicies{PoolSerial{1},
                  {{{Feature::kCompress, "z", RolloutStage::kRead}}},
                  {{{Feature::kEncrypt, "s", RolloutStage::kStrict}}, {KeyId{2}}},
                  true},
      NotePolicies{SessionId{1}, 2, {{PoolSerial{3}, {KeyId{4}}}}},
      AdvanceRollout{PoolSerial{1}, 2, RolloutState::kFencing, true, "p"},
      RaiseGcWatermarks{PoolSerial{1}, {{2, {{3, 4}, 5}}}},
      NoteEvidence{BackendSerial{1}, 2, {"w", "k", "a", 3}},
      DrainFaultyBackend{BackendSerial{1}},
      NoteUnmarked{{{BackendSerial{1}, "d", true}}, {{BackendSerial{2}, "a:1", 3, true}}},
      AcknowledgeLosses{PoolSerial{1}, 2},
      RequestSave{PoolSerial{1}, {BackendSerial{2}}, BackendSerial{3}, Persistence::kAlways, true},
      NoteSave{BackendSerial{1}, 2, "p"},
      NoteSuperseded{BackendSerial{1}, 2, 3},
      NoteOwnWrites{SessionId{1}, 2, {{PoolSerial{3}, 4, true}}},
      NotePersistence{{{BackendSerial{1}, "r", Persistence::kAlways}}},
      ReadmitBackend{BackendSerial{1}, "r", {2, 3}},
      VoteForAddresses{SessionId{1}, {{"db:1", "10.0.0.1", "10.0.0.2"}}},
      SetDistantVoters{PoolSerial{1}, {{MemberId{2}, 70}}},
      HandOverSlots{SessionId{1}}};
  CHECK(changes.size() == std::variant_size_v<ChangeVariant>);
  // The bytes of a released kind never change. New kinds go to the end, and get a sum of their own.
  const auto sum_of_first = [&](size_t kinds) {
    std::string all;
    for (size_t kind = 0; kind < kinds; ++kind) all += encode(changes[kind]);
    return raft::crc32c(all);
  };
  CHECK(sum_of_first(25) == 460735117);   // release 0.1.0
  CHECK(sum_of_first(27) == 3793423814);  // release 0.2.0
  ClusterMap empty;
  empty.cluster_version = kNewestClusterVersion;
  for (const Change& change : changes) {
    CHECK_NOTHROW(refusal_for(empty, change));  // whatever the change names is missing
    const std::string bytes = encode(change);
    const auto decoded = decode_change(bytes);
    REQUIRE(decoded.ok());
    CHECK(decoded.value().index() == change.index());
    CHECK(encode(decoded.value()) == bytes);
    for (size_t cut = 0; cut < bytes.size(); ++cut) {
      CHECK_FALSE(decode_change(bytes.substr(0, cut)).ok());
    }
    CHECK_FALSE(decode_change(bytes + "x").ok());
  }
}

TEST_CASE("a record of busy scripts needs cluster version 4 only for its users") {
  const BusyScripts record{1, "p", "b", 2, {{"n", 3, 4, "app"}}, true};
  CHECK(version_needed_by(NoteBusyScripts{record}) == 4);
  CHECK(version_needed_by(NoteBusyScripts{without_users(record)}) == 3);
  const auto decoded = decode_change(encode(Change{NoteBusyScripts{record}}));
  CHECK(std::get<NoteBusyScripts>(decoded.value()).record == record);
}

TEST_CASE("another version and another kind are named as such, not guessed") {
  std::string bytes = encode(Change{RemovePool{PoolSerial{1}}});
  bytes[0] = kNewestClusterVersion + 1;
  CHECK(decode_change(bytes).error() == DecodeError::kUnknownVersion);
  bytes[0] = 2;
  CHECK(decode_change(bytes).error() == DecodeError::kMalformed);
  bytes[0] = 1;
  bytes[2] = 99;
  CHECK(decode_change(bytes).error() == DecodeError::kUnknownKind);
  std::string map = encode(full_map());
  map[0] = 9;
  CHECK(decode_map(map).error() == DecodeError::kUnknownVersion);
}

TEST_CASE("a damaged map is refused, or is another map that holds together") {
  const std::string bytes = encode(full_map());
  base::Random random(1);
  for (int i = 0; i < test::effort(30'000); ++i) {
    std::string damaged = bytes;
    damaged[random.below(damaged.size())] = static_cast<char>(random.next());
    const auto decoded = decode_map(damaged);
    if (decoded) check_invariants(decoded.value());
  }
}

}  // namespace
}  // namespace quorate::cluster
