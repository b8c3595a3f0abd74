// Joins that fail or must wait.
#include "tests/unit/consensus/failover/scripted_shard.h"

namespace quorate::failover {
namespace {

using namespace std::chrono_literals;

TEST_CASE_FIXTURE(ScriptedShard, "a join that fails is withdrawn, and the report says why") {
  open();
  base::Duration time = 1s;
  std::string words;
  SUBCASE("the primary refuses") {
    refusals[kA] = SetReplicaPassword{};
    words = "its primary answers NOPERM";
  }
  SUBCASE("the server refuses") {
    refusals[kB] = ReplicaOf{};
    words = "it answers NOPERM";
  }
  SUBCASE("no link") {
    time = 11s;
    words = "it gets no link to its primary";
  }
  SUBCASE("no progress") {
    pass(1s);
    b.is_linked = true;
    b.replid = a.replid;
    time = 121s;
    words = "it does not catch up with its primary";
  }
  pass(time);
  CHECK(shard().replicas.empty());
  check_report(kB, words);
}

TEST_CASE_FIXTURE(ScriptedShard,
                  "a replica that is far behind keeps its link until it stands still") {
  open_with_copy();
  a.offset = uint64_t{1} << 30;
  b.is_linked = true;
  for (int round = 0; round < 10; ++round, ++b.offset) pass(500ms);
  CHECK_FALSE(has_got<ReplicaOf>(kB));
  pass(2s);
  CHECK(has_got<ReplicaOf>(kB));
}

TEST_CASE_FIXTURE(ScriptedShard, "a protected server does not join while it receives a snapshot") {
  open_with_copy();
  shard().find_managed(kB)->protected_above = 5;
  b.is_syncing = true;
  pass(1s);
  CHECK(shard().replicas.empty());
  b.is_syncing = false;
  pass(1s);
  CHECK(shard().find_replica(kB) != nullptr);
}

TEST_CASE_FIXTURE(ScriptedShard,
                  "writes that a server took outside its shard are recorded, and not overwritten") {
  open_with_copy();
  shard().find_managed(kB)->released = {.is_set = true, .writes = 4, .offset = 100};
  b = {.run_id = "b", .keys = 9, .mark = mark(5), .replid = "of b", .offset = 200, .writes = 7};
  pass(1s);
  REQUIRE(pool().losses.records.size() == 1);
  const cluster::Loss& loss = pool().losses.records.front();
  CHECK(loss.cause == cluster::LossCause::kRejoin);
  CHECK(loss.findings.writes == 3);
  CHECK(loss.findings.offset == 101);
  CHECK(pool().losses.estimated_writes == 3);
  CHECK_FALSE(has_got<ReplicaOf>(kB));
}

}  // namespace
}  // namespace quorate::failover
