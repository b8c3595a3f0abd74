#include "proxy/relay/shards/echo_ledger.h"

#include <doctest/doctest.h>

#include <vector>

namespace quorate::relay {
namespace {

constexpr cluster::BackendId kPrimary = 1;
constexpr cluster::BackendId kFollower = 2;
constexpr cluster::BackendId kOtherFollower = 3;
constexpr base::Instant kStart{std::chrono::seconds(1)};

bool adopt_terms(EchoLedger& ledger, cluster::BackendId primary, uint32_t view, uint32_t since,
                 const std::vector<cluster::BackendId>& awaited) {
  return ledger.adopt({.primary = primary, .view = view, .since = since, .awaited = awaited});
}

/// Returns a ledger in view 3 with one reply that waits for round 1, which was sent.
EchoLedger waiting_ledger(const std::vector<cluster::BackendId>& awaited) {
  EchoLedger ledger;
  REQUIRE_FALSE(adopt_terms(ledger, kPrimary, 3, 1, awaited));
  ledger.await(ledger.next());
  REQUIRE(ledger.due_at() <= kStart);
  REQUIRE(ledger.begin_round(kStart) == 1);
  return ledger;
}

TEST_CASE("a round is released by the view and the echo of every awaited follower") {
  EchoLedger ledger = waiting_ledger({kFollower, kOtherFollower});
  ledger.on_echo(kFollower, 1);
  ledger.on_view(1, 3);
  CHECK(ledger.released() == 0);
  ledger.on_echo(kOtherFollower, 1);
  CHECK(ledger.released() == 1);
  CHECK(ledger.due_at() == base::kNever);
}

TEST_CASE("a missing or newer view releases nothing, and the round is repeated after 20 ms") {
  for (const std::optional<uint32_t> view : {std::optional<uint32_t>{}, std::optional(4U)}) {
    EchoLedger ledger = waiting_ledger({});
    CHECK(ledger.due_at() == base::kNever);
    ledger.on_view(1, view);
    CHECK(ledger.released() == 0);
    CHECK(ledger.due_at() == kStart + EchoLedger::kPatience);
    CHECK_FALSE(adopt_terms(ledger, kPrimary, 4, 1, {}));
    CHECK(ledger.due_at() <= kStart);
    ledger.on_view(ledger.begin_round(kStart), 4);
    CHECK(ledger.released() == 2);
  }
}

TEST_CASE("the echo of a round with a newer view releases no earlier round") {
  // The follower had taken the lead before round 1. Then it has followed the same primary again.
  EchoLedger ledger = waiting_ledger({kFollower});
  ledger.on_view(1, 3);
  ledger.on_echo(kFollower, ledger.begin_round(kStart));
  CHECK(ledger.released() == 0);
  ledger.on_view(2, 7);
  CHECK(ledger.released() == 0);
}

TEST_CASE("echoes that are always ahead of the primary's answers still release rounds") {
  EchoLedger ledger = waiting_ledger({kFollower});
  ledger.on_echo(kFollower, 1);
  for (EchoLedger::Round round = 1; round < 5; ++round) {
    ledger.on_echo(kFollower, ledger.begin_round(kStart));
    ledger.on_view(round, 3);
    CHECK(ledger.released() == round);
  }
}

TEST_CASE("only a plan ends the wait for a follower") {
  EchoLedger ledger = waiting_ledger({kFollower});
  ledger.on_view(1, 3);
  ledger.on_feed_lost(kFollower);
  ledger.on_echo(kOtherFollower, 1);
  ledger.on_echo(kFollower, 2);  // no such round was sent
  CHECK(ledger.released() == 0);
  CHECK_FALSE(adopt_terms(ledger, kPrimary, 3, 1, {}));
  CHECK(ledger.released() == 1);
}

TEST_CASE("another primary or another reign loses the replies, and late answers do not count") {
  for (const cluster::BackendId primary : {kPrimary, kFollower}) {
    EchoLedger ledger = waiting_ledger({});
    CHECK(adopt_terms(ledger, primary, 5, 5, {}));
    ledger.on_view(1, 3);
    CHECK(ledger.released() == 0);
    CHECK(ledger.due_at() == base::kNever);
  }
}

TEST_CASE("replies wait until the shard is open") {
  EchoLedger ledger;
  CHECK_FALSE(adopt_terms(ledger, kPrimary, 0, 0, {}));
  ledger.await(ledger.next());
  ledger.on_view(ledger.begin_round(kStart), 0);
  CHECK(ledger.released() == 0);
  CHECK_FALSE(adopt_terms(ledger, kPrimary, 1, 1, {}));
  ledger.on_view(ledger.begin_round(kStart), 1);
  CHECK(ledger.released() == 2);
}

}  // namespace
}  // namespace quorate::relay
