#include "proxy/control/plan/ready_proxies.h"

#include <doctest/doctest.h>

#include <chrono>

namespace quorate::control {
namespace {

/// Member b looks at member a, which has been ready longer.
struct TwoMembers {
  static constexpr cluster::MemberId kA{1}, kB{2};

  TwoMembers() {
    map.members[kA].id = kA;
    map.members[kA].name = "a";
    map.members[kA].role = cluster::MemberRole::kVoter;
    map.members[kB].id = kB;
    map.members[kB].name = "b";
    map.sessions[cluster::SessionId{1}] = {};
    table.members[kA].health = {.pools = {"p"}, .readiness = {10, cluster::SessionId{1}}};
    REQUIRE(list() == "ab");
  }
  group::Readiness& told() { return table.members[kA].health.readiness; }
  void lose(const std::string& why) {
    facts.unreached["a"] = why;
    proxies.on_member_lost(kA);
  }
  std::string list(int later_seconds = 0) {
    now += std::chrono::seconds(later_seconds);
    std::string names;
    for (const std::string& name : proxies.update(facts, now).ready) names += name;
    return names;
  }

  cluster::ClusterMap map;
  group::Connectivity table;
  ReadyProxies::Facts facts{.map = map,
                            .connectivity = table,
                            .name = "b",
                            .session = cluster::SessionId{2},
                            .cluster_time_ms = 20};
  ReadyProxies proxies;
  base::Instant now{};
};

TEST_CASE_FIXTURE(TwoMembers, "a member leaves the ready proxies at any sign of its failure") {
  SUBCASE("it says so") { told().since_ms = 0; }
  SUBCASE("its connection closes") { lose("closed by the peer"); }
  SUBCASE("its session ends") { map.sessions.clear(); }
  SUBCASE("it is silent, and no leader can end its session") {
    facts.has_leader = false;
    table.members.clear();
    list(5);
  }
  CHECK(list() == "b");
}

TEST_CASE_FIXTURE(TwoMembers, "a member stays a ready proxy if only one link to it is cut") {
  table.members[kA].unreached_members = {kB};
  lose("connection refused");
  CHECK(list(60) == "ab");
}

TEST_CASE_FIXTURE(TwoMembers, "a member stays a ready proxy in its upgrade, unless it dies") {
  told().is_upgrading = true;
  list();
  lose("closed by the peer");
  map.sessions.clear();
  table.members[kA] = {};
  CHECK(list(2) == "ab");
  facts.unreached["a"] = "connection refused";
  CHECK(list() == "b");
}

TEST_CASE_FIXTURE(TwoMembers,
                  "a new session makes a proxy the last ready one, except in an upgrade") {
  told().since_ms = 30;
  facts.cluster_time_ms = 40;
  facts.is_upgrading = true;
  facts.session = {};
  CHECK(list() == "ba");
  facts.is_upgrading = false;
  facts.session = cluster::SessionId{3};
  CHECK(list() == "ba");
  facts.session = cluster::SessionId{4};
  CHECK(list() == "ab");
}

TEST_CASE_FIXTURE(TwoMembers, "a proxy stays a ready one during a short impairment") {
  facts.is_impaired = true;
  CHECK(list() == "ab");
  CHECK(list(2) == "ab");
  CHECK(list(1) == "a");
}

TEST_CASE_FIXTURE(TwoMembers, "a new process lists no ready proxy before it has heard the others") {
  proxies = {};
  table.members.clear();
  CHECK(list().empty());
  CHECK(list(5) == "b");
}

TEST_CASE_FIXTURE(TwoMembers, "a ready proxy keeps its place when it gets its first session") {
  proxies = {};
  told() = {.since_ms = 30};
  facts.session = {};
  CHECK(list() == "ba");
  facts.cluster_time_ms = 40;
  facts.session = cluster::SessionId{2};
  CHECK(list() == "ba");
}

TEST_CASE_FIXTURE(TwoMembers, "a member stays listed if its upgrade begins between two updates") {
  told().is_upgrading = true;
  lose("closed by the peer");
  CHECK(list() == "ab");
}

TEST_CASE_FIXTURE(TwoMembers, "a member that restarts quickly becomes the last ready proxy") {
  lose("connection refused");
  CHECK(list() == "b");
  facts.unreached.clear();
  CHECK(list(1) == "b");
  told().since_ms = 30;
  CHECK(list() == "ba");
}

}  // namespace
}  // namespace quorate::control
