#include "proxy/relay/shards/ack_tracker.h"

#include <doctest/doctest.h>

#include <vector>

namespace quorate::relay {
namespace {

constexpr cluster::BackendId kPrimary = 1;
constexpr cluster::BackendId kReplica = 2;
constexpr cluster::BackendId kOtherReplica = 3;
constexpr base::Instant kStart{std::chrono::seconds(1)};

bool adopt_terms(AckTracker& tracker, cluster::BackendId primary, uint32_t view, uint32_t since,
                 const std::vector<cluster::BackendId>& awaited) {
  return tracker.adopt({.primary = primary, .view = view, .since = since, .awaited = awaited});
}

/// Returns a tracker in view 3 with one reply that waits for round 1, which was sent.
AckTracker waiting_ledger(const std::vector<cluster::BackendId>& awaited) {
  AckTracker tracker;
  REQUIRE_FALSE(adopt_terms(tracker, kPrimary, 3, 1, awaited));
  tracker.await(tracker.next());
  REQUIRE(tracker.due_at() <= kStart);
  REQUIRE(tracker.begin_round(kStart) == 1);
  return tracker;
}

TEST_CASE("a round is released by the view and the ack of every awaited replica") {
  AckTracker tracker = waiting_ledger({kReplica, kOtherReplica});
  tracker.on_ack(kReplica, 1);
  tracker.on_view(1, 3);
  CHECK(tracker.released() == 0);
  tracker.on_ack(kOtherReplica, 1);
  CHECK(tracker.released() == 1);
  CHECK(tracker.due_at() == base::kNever);
}

TEST_CASE("a missing or newer view releases nothing, and the round is repeated after 20 ms") {
  for (const std::optional<uint32_t> view : {std::optional<uint32_t>{}, std::optional(4U)}) {
    AckTracker tracker = waiting_ledger({});
    CHECK(tracker.due_at() == base::kNever);
    tracker.on_view(1, view);
    CHECK(tracker.released() == 0);
    CHECK(tracker.due_at() == kStart + AckTracker::kRepeatAfter);
    CHECK_FALSE(adopt_terms(tracker, kPrimary, 4, 1, {}));
    CHECK(tracker.due_at() <= kStart);
    tracker.on_view(tracker.begin_round(kStart), 4);
    CHECK(tracker.released() == 2);
  }
}

TEST_CASE("the ack of a round with a newer view releases no earlier round") {
  // The replica was promoted before round 1. Then it became a replica of the same primary again.
  AckTracker tracker = waiting_ledger({kReplica});
  tracker.on_view(1, 3);
  tracker.on_ack(kReplica, tracker.begin_round(kStart));
  CHECK(tracker.released() == 0);
  tracker.on_view(2, 7);
  CHECK(tracker.released() == 0);
}

TEST_CASE("acks that are always ahead of the primary's answers still release rounds") {
  AckTracker tracker = waiting_ledger({kReplica});
  tracker.on_ack(kReplica, 1);
  for (AckTracker::Round round = 1; round < 5; ++round) {
    tracker.on_ack(kReplica, tracker.begin_round(kStart));
    tracker.on_view(round, 3);
    CHECK(tracker.released() == round);
  }
}

TEST_CASE("only a plan ends the wait for a replica") {
  AckTracker tracker = waiting_ledger({kReplica});
  tracker.on_view(1, 3);
  tracker.on_feed_lost(kReplica);
  tracker.on_ack(kOtherReplica, 1);
  tracker.on_ack(kReplica, 2);  // no such round was sent
  CHECK(tracker.released() == 0);
  CHECK_FALSE(adopt_terms(tracker, kPrimary, 3, 1, {}));
  CHECK(tracker.released() == 1);
}

TEST_CASE(
    "another primary or another primary term loses the replies, and late answers do not count") {
  for (const cluster::BackendId primary : {kPrimary, kReplica}) {
    AckTracker tracker = waiting_ledger({});
    CHECK(adopt_terms(tracker, primary, 5, 5, {}));
    tracker.on_view(1, 3);
    CHECK(tracker.released() == 0);
    CHECK(tracker.due_at() == base::kNever);
  }
}

TEST_CASE("replies wait until the shard is open") {
  AckTracker tracker;
  CHECK_FALSE(adopt_terms(tracker, kPrimary, 0, 0, {}));
  tracker.await(tracker.next());
  tracker.on_view(tracker.begin_round(kStart), 0);
  CHECK(tracker.released() == 0);
  CHECK_FALSE(adopt_terms(tracker, kPrimary, 1, 1, {}));
  tracker.on_view(tracker.begin_round(kStart), 1);
  CHECK(tracker.released() == 2);
}

}  // namespace
}  // namespace quorate::relay
