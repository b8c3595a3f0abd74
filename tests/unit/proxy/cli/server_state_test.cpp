#include "proxy/cli/kubernetes/server_state.h"

#include <doctest/doctest.h>

namespace quorate::cli::kubernetes {
namespace {

using Action = StopStep::Action;

/// Servers a and b are one shard, and c is another one.
struct PodScene {
  admin::StatusReply status{.pools = {{.backends = {{.address = "a",
                                                     .state = admin::BackendStatus::kUp,
                                                     .shard = "1",
                                                     .role = admin::ShardRole::kPrimary},
                                                    {.address = "b",
                                                     .state = admin::BackendStatus::kUp,
                                                     .shard = "1",
                                                     .role = admin::ShardRole::kInSync,
                                                     .run_id = "old"},
                                                    {.address = "c",
                                                     .state = admin::BackendStatus::kUp,
                                                     .shard = "2",
                                                     .role = admin::ShardRole::kPrimary}},
                                       .settings = {.consistency = cluster::Consistency::kAll}}}};
  admin::PoolReply& pool = status.pools[0];
  admin::BackendReply& a = pool.backends[0];
  admin::BackendReply& b = pool.backends[1];

  Action step(const char* address) const { return next_stop_step(status, address).action; }
};

TEST_CASE_FIXTURE(PodScene, "a pod is ready when its running process is in sync, or in no pool") {
  CHECK(!why_unready(status, "b", "old"));
  CHECK(!why_unready(status, "d", "new"));
  CHECK(why_unready(status, "b", "new") == "the cluster has not noticed that b has restarted");
  b.role = admin::ShardRole::kAwaited;
  CHECK(why_any_unready(status) == "b is not in sync");
}

TEST_CASE_FIXTURE(PodScene, "a server stops when it is drained, and the last copy waits") {
  CHECK(step("a") == Action::kDrain);
  CHECK(step("b") == Action::kDrain);
  a.state = admin::BackendStatus::kDraining;
  CHECK(step("a") == Action::kWait);
  CHECK(step("b") == Action::kWait);
  a.drained = true;
  CHECK(step("a") == Action::kStop);
}

TEST_CASE_FIXTURE(PodScene, "a server stops at once if no wait can help") {
  CHECK(step("c") == Action::kStop);
  CHECK(step("d") == Action::kStop);
  b.role = admin::ShardRole::kJoining;
  CHECK(step("a") == Action::kWait);
  CHECK(step("b") == Action::kStop);
  pool.settings.consistency = cluster::Consistency::kNone;
  CHECK(step("a") == Action::kStop);
}

TEST_CASE_FIXTURE(PodScene, "a pod that starts ends a drain, except in a pool without copies") {
  a.state = admin::BackendStatus::kDraining;
  CHECK(has_drain_to_end(status, "a"));
  CHECK_FALSE(has_drain_to_end(status, "b"));
  CHECK_FALSE(has_drain_to_end(status, "d"));
  pool.settings.consistency = cluster::Consistency::kNone;
  CHECK_FALSE(has_drain_to_end(status, "a"));
}

TEST_CASE_FIXTURE(PodScene, "a server of a quorum pool stops when all others have their slots") {
  pool.settings.consistency = cluster::Consistency::kQuorum;
  pool.replication.emplace();
  for (admin::BackendReply& server : pool.backends) server.slots = admin::SlotsReply{4096, 4096};
  CHECK(step("a") == Action::kStop);
  b.slots = admin::SlotsReply{100, 4096};
  CHECK(step("a") == Action::kWait);
  CHECK(why_unready(status, "b", "old") == "b lacks some of its slots");
}

}  // namespace
}  // namespace quorate::cli::kubernetes
