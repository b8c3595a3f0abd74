#include "proxy/redis/drill/faulty_answers.h"

#include <doctest/doctest.h>

#include <memory>
#include <string>
#include <string_view>

#include "consensus/cluster/cluster_change.h"
#include "consensus/cluster/cluster_version.h"
#include "proxy/quorum/replica_set.h"

namespace quorate::redis {
namespace {

/// A slot whose first replica is faulty. Version N of a key has the value "vN" and the MAC "#N".
class FaultySlot {
 public:
  FaultySlot(cluster::Consistency consistency, uint32_t replicas, link::InjectedFault::Kind kind)
      : consistency_(consistency) {
    cluster::ClusterMap map;
    map.cluster_version = cluster::kNewestClusterVersion;
    cluster::DefinePool pool;
    pool.spec = {.name = "p", .consistency = cluster::Consistency::kQuorum, .replicas = replicas};
    for (uint32_t i = 0; i < replicas; ++i) {
      pool.backends.push_back({.name = std::to_string(i), .address = std::to_string(i) + ":1"});
    }
    REQUIRE(cluster::apply(map, 1, pool).ok());
    for (const auto& [serial, backend] : decltype(map.backends)(map.backends)) {
      REQUIRE(cluster::apply(map, map.index + 1, cluster::NoteIdentity{serial, "", "run"}).ok());
      REQUIRE(cluster::apply(map, map.index + 1, cluster::AdmitBackend{serial, {}, {1, 1}}).ok());
    }
    table_ = cluster::ReplicaTable::build(map, *map.find_pool("p"));
    set_.assign(*table_, 0);
    REQUIRE(set_.count == replicas);
    faulty_[set_.replicas[0].serial] = kind;
  }

  /// Returns the version, the MAC and the value that a read finds if the replica has `version`.
  std::string read(size_t replica, uint64_t version, std::string_view key = "~q:d:1:k") {
    const std::string mac = "#" + std::to_string(version);
    const std::string value = "$2\r\nv" + std::to_string(version) + "\r\n";
    const acceptor::Answer found = answers_.apply(
        {*table_, consistency_, faulty_, set_.replicas[replica].serial},
        {{.key = key}, acceptor::Read{.form = acceptor::ReadForm::kString, .term = term}},
        {.kind = acceptor::AnswerKind::kOk,
         .meta = {{base::Term::of(1, 0, 1), version}, acceptor::Type::kString, 0, mac},
         .reply = value});
    return std::to_string(found.meta.version.counter) + std::string(found.meta.reply) +
           std::string(found.reply.substr(4, 2));
  }

  base::Term term;  ///< set for an owner's reads

 private:
  cluster::Consistency consistency_;
  std::shared_ptr<const cluster::ReplicaTable> table_;
  quorum::ReplicaSet set_;
  FaultyServers faulty_;
  FaultyAnswers answers_;
};

TEST_CASE("a corrupt server changes the values of canary keys, and nothing else") {
  FaultySlot slot(cluster::Consistency::kQuorum, 3, link::InjectedFault::Kind::kCorrupt);
  CHECK(slot.read(0, 1) == "1#161");
  CHECK(slot.read(1, 1) == "1#1v1");
  CHECK(slot.read(0, 1, "user:1") == "1#1v1");
}

TEST_CASE("a rolled-back server of a byzantine pool shows every reader a whole old state") {
  FaultySlot slot(cluster::Consistency::kByzantine, 3, link::InjectedFault::Kind::kRollback);
  SUBCASE("a direct read") {}
  SUBCASE("an owner's read") { slot.term = base::Term::of(1, 0, 1); }
  CHECK(slot.read(0, 1) == "1#1v1");
  CHECK(slot.read(0, 2) == "1#1v1");
  CHECK(slot.read(1, 2) == "2#2v2");
  CHECK(slot.read(0, 1, "user:1") == "1#1v1");
  CHECK(slot.read(0, 2, "user:1") == "2#2v2");
}

TEST_CASE("beside a rollback in a quorum pool a minority lags, but no owner sees an old state") {
  FaultySlot slot(cluster::Consistency::kQuorum, 5, link::InjectedFault::Kind::kRollback);
  slot.read(0, 1);
  for (size_t replica = 0; replica < 5; ++replica) {
    CHECK(slot.read(replica, 2) == (replica < 3 ? "1#1v1" : "2#2v2"));
  }
  slot.term = base::Term::of(1, 0, 1);
  for (size_t replica = 0; replica < 5; ++replica) CHECK(slot.read(replica, 2) == "2#2v2");
}

TEST_CASE("a rollback remembers a bounded number of keys") {
  FaultySlot slot(cluster::Consistency::kQuorum, 3, link::InjectedFault::Kind::kRollback);
  slot.read(0, 1);
  for (size_t i = 0; i < FaultyAnswers::kMaxKeys; ++i) slot.read(0, 1, "~q:d:" + std::to_string(i));
  CHECK(slot.read(0, 2) == "2#2v2");
}

}  // namespace
}  // namespace quorate::redis
