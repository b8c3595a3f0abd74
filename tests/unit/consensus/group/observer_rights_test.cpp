// What a restricted observer cannot make its voter do.
#include "consensus/group/observer_rights.h"

#include <doctest/doctest.h>

namespace quorate::group {
namespace {

/// A voter with the credentials "shop" and "blog", each with a pool, a backend and a session.
struct TwoCredentials {
  static constexpr ConnectionId kShop{1};
  static constexpr ConnectionId kBlog{2};
  static constexpr SessionId kOfMember{3};
  static constexpr SessionId kWithoutCredential{4};

  TwoCredentials() {
    map.cluster_version = 4;
    for (const uint32_t id : {1u, 2u}) {
      const std::string name = id == 1 ? "shop" : "blog";
      rights.restrict(ConnectionId{id}, restriction(name));
      map.pools[cluster::PoolSerial{id}].spec.name = name;
      map.backends[BackendSerial{id}].pool = cluster::PoolSerial{id};
      add_session(id, cluster::address_for_credential(name));
    }
    add_session(3, "").member = MemberId{1};
    add_session(4, "");
  }
  static Restriction restriction(const std::string& name) {
    return {.credential = std::make_shared<cluster::ObserverCredential>(
                cluster::ObserverCredential{name, {name}}),
            .credentials = 2};
  }
  cluster::Session& add_session(uint32_t id, const std::string& address) {
    cluster::Session& session = map.sessions[SessionId{id}];
    session.id = SessionId{id};
    session.nonce = {id, id};
    session.address = address;
    return session;
  }
  /// Returns the change that the voter proposes, if any.
  template <class Change>
  std::optional<Change> proposed(ConnectionId connection, const Change& change, Instant now = {}) {
    Request request = cluster::Change(change);
    if (rights.judge(connection, request, map, now)) return std::nullopt;
    return std::get<Change>(std::get<cluster::Change>(request));
  }
  static cluster::OpenSession opening(uint64_t nonce, const char* name = "") {
    cluster::OpenSession open{.nonce = {nonce, nonce}};
    open.name = name;
    return open;
  }

  cluster::ClusterMap map;
  ObserverRights rights;
};

}  // namespace

TEST_CASE_FIXTURE(TwoCredentials, "a session gets the observer's credential, and no other") {
  cluster::OpenSession forged = opening(9);
  forged.address = cluster::address_for_credential("shop");
  CHECK_FALSE(proposed(kBlog, forged));
  CHECK_FALSE(proposed(kBlog, opening(9, "shop/web")));
  CHECK_FALSE(proposed(kBlog, opening(1)));
  CHECK(proposed(kBlog, opening(9)).value().address == cluster::address_for_credential("blog"));
  std::string name = "shop/web";
  CHECK_FALSE(rights.admit(kBlog, name, 100));
}

TEST_CASE_FIXTURE(TwoCredentials, "an observer that has proved its name takes no other") {
  Restriction certified = restriction("shop");
  certified.name = "web-1";
  rights.restrict(kShop, certified);
  CHECK_FALSE(proposed(kShop, opening(9, "web-2")));
  CHECK_FALSE(rights.may_confirm(kShop, SessionId{1}, map));
  CHECK(proposed(kShop, opening(9, "web-1")));
}

TEST_CASE_FIXTURE(TwoCredentials, "an observer speaks for one session, of its own credential") {
  add_session(5, cluster::address_for_credential("shop"));
  const auto speaks_for = [&](SessionId session) {
    const bool may_note = proposed(kShop, cluster::NotePolicies{session}).has_value();
    CHECK(proposed(kShop, cluster::NoteOwnWrites{session}).has_value() == may_note);
    CHECK(rights.may_confirm(kShop, session, map) == may_note);
    return may_note;
  };
  for (const SessionId other : {SessionId{2}, kOfMember, kWithoutCredential, SessionId{9}})
    CHECK_FALSE(speaks_for(other));
  CHECK(speaks_for(SessionId{1}));
  CHECK_FALSE(speaks_for(SessionId{5}));
}

TEST_CASE_FIXTURE(TwoCredentials, "a session that a voter of release 0.3.0 has opened goes on") {
  SUBCASE("with observer_secret") { rights.restrict(ConnectionId{3}); }
  SUBCASE("until the cluster version rises") {
    rights.restrict(ConnectionId{3}, restriction("shop"));
    map.cluster_version = 3;
  }
  CHECK_FALSE(rights.may_confirm(ConnectionId{3}, SessionId{2}, map));
  CHECK(rights.may_confirm(ConnectionId{3}, kWithoutCredential, map));
}

TEST_CASE_FIXTURE(TwoCredentials, "an observer says nothing about the pools of others") {
  const cluster::PoolSerial own{1};
  const cluster::PoolSerial other{2};
  const cluster::NotePolicies policies{SessionId{1}, 0, {{own}, {other}}};
  cluster::Session& session = map.sessions.at(SessionId{1});
  session.keys = proposed(kShop, policies).value().keys;
  CHECK(session.keys == std::vector<cluster::PoolKeys>{{own}});
  session.has_named_keys = true;
  CHECK_FALSE(proposed(kShop, policies));  // or the log would grow with each repetition

  const cluster::NoteOwnWrites writes{SessionId{1}, 0, {{own, 1, true}, {other, 1, true}}};
  CHECK(proposed(kShop, writes).value().missing[0].is_certain);
  CHECK_FALSE(proposed(kShop, writes).value().missing[1].is_certain);

  CHECK(rights.may_report(kShop, BackendSerial{1}, map));
  CHECK_FALSE(rights.may_report(kShop, BackendSerial{2}, map));
}

TEST_CASE_FIXTURE(TwoCredentials, "an observer puts no words of its own into the others' status") {
  const HealthSummary health{{"blog", "made up", "shop"},
                             {{"blog", true, "what", "why", "remove member a"}}};
  CHECK(rights.filter(ConnectionId{9}, health, map) == health);
  const HealthSummary filtered = rights.filter(kShop, health, map);
  CHECK(filtered.pools == std::vector<std::string>{"shop"});
  REQUIRE(filtered.incidents.size() == 1);
  CHECK(filtered.incidents[0].pool.empty());
  CHECK(filtered.incidents[0].what == "refuses commands");
  CHECK(filtered.incidents[0].next == "run `quorate status`");
}

TEST_CASE_FIXTURE(TwoCredentials, "a flood of one credential does not lock out another") {
  SUBCASE("requests") {
    for (size_t i = 0; i < ObserverRights::kSessionsPerSecond; ++i)
      REQUIRE(proposed(kBlog, opening(9)));
    rights.forget(kBlog);
    rights.restrict(kBlog, restriction("blog"));
    CHECK_FALSE(proposed(kBlog, opening(9)));
    CHECK(proposed(kShop, opening(8)));
    CHECK(proposed(kBlog, opening(9), Instant(std::chrono::seconds(1))));
  }
  SUBCASE("sessions") {
    uint32_t id = 10;
    while (map.sessions.size() < ObserverRights::kMaxObserverSessions * 7 / 8)
      add_session(++id, cluster::address_for_credential("blog"));
    CHECK_FALSE(proposed(kBlog, opening(9)));
    CHECK(proposed(kShop, opening(8)));
    // The rest is for members.
    while (map.sessions.size() < ObserverRights::kMaxObserverSessions) add_session(++id, "");
    CHECK_FALSE(proposed(kShop, opening(8)));
  }
  SUBCASE("subscriptions") {
    std::string name;
    uint64_t id = 10;
    do {
      name.clear();
      rights.restrict(ConnectionId{++id}, restriction("blog"));
    } while (rights.admit(ConnectionId{id}, name, 80));
    rights.forget(ConnectionId{id});
    rights.restrict(ConnectionId{++id}, restriction("shop"));
    name.clear();
    CHECK(rights.admit(ConnectionId{id}, name, 80));
  }
}

}  // namespace quorate::group
