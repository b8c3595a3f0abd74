// The changes that the leader derives from health reports.
#include "consensus/group/ejection_vote.h"

#include "tests/unit/consensus/cluster/maps.h"

namespace quorate::group {
namespace {

using namespace std::chrono_literals;

constexpr MemberId kOne{1};
constexpr MemberId kTwo{2};
constexpr MemberId kThree{3};

raft::Configuration three() {
  raft::Configuration c;
  c.voters = {kOne, kTwo, kThree};
  c.addresses = {{kOne, "a"}, {kTwo, "b"}, {kThree, "c"}};
  return c;
}

struct Court {
  cluster::ClusterMap map = cluster::map_with_pool(cluster::OnEject::kKeep);
  raft::Configuration configuration = three();
  EjectionVote ejection_vote{Options{}};
  Instant now{10s};

  Court() { ejection_vote.begin(map, now); }
  BackendSerial a() const { return cluster::named(map, "a"); }

  /// Delivers a report whose probe is `age` old and whose stamp is `stamp_age` old.
  void report(MemberId from, uint32_t failures, uint32_t answers, Duration age = 10ms,
              Duration stamp_age = 0ms) {
    HealthReport report;
    report.summaries = {{a(), failures, answers, age, ""}};
    ejection_vote.on_report(from, report, now - stamp_age, now);
  }
  /// Delivers a report of a voter that has just heard these sessions.
  void name(MemberId from, const std::vector<uint32_t>& sessions) {
    HealthReport report;
    for (const uint32_t id : sessions) report.sessions.push_back({SessionId{id}});
    ejection_vote.on_report(from, report, now, now);
  }
  /// Gives the voters the sessions 1 to 3, and an observer of voter two the session 4.
  void add_observer() {
    cluster::done(map, cluster::RaiseVersion{4});
    cluster::apply(map, map.index + 1, configuration);
    for (const MemberId id : {kOne, kTwo, kThree, MemberId{}})
      cluster::done(map, cluster::OpenSession{.nonce = {number(id), 1}, .member = id});
    ejection_vote.follow(map, now);
    name(kTwo, {4, 2});
  }
  /// Returns how long the observer's session lasts while the voters two and three report this.
  Duration life_of_observer(const std::vector<uint32_t>& of_two,
                            const std::vector<uint32_t>& of_three) {
    const Instant began = now;
    while (map.sessions.contains(SessionId{4}) && now < began + 60s) {
      now += 200ms;
      name(kOne, {1});
      name(kTwo, of_two);
      name(kThree, of_three);
      carry_out(verdicts());
    }
    return now - began;
  }
  std::vector<EjectionVote::Proposal> verdicts() {
    return ejection_vote.decide(map, configuration, now);
  }
  void carry_out(const std::vector<EjectionVote::Proposal>& proposals) {
    for (const EjectionVote::Proposal& proposal : proposals) {
      cluster::done(map, proposal.change);
      ejection_vote.follow(map, now);
      ejection_vote.ended(proposal.about);
    }
  }
};

TEST_CASE("a majority that has each seen enough failures ejects, a minority does not") {
  Court court;
  court.report(kOne, 2, 0);
  CHECK(court.verdicts().empty());
  court.report(kTwo, 1, 0);
  CHECK(court.verdicts().empty());
  court.report(kThree, 5, 0);
  const auto verdicts = court.verdicts();
  REQUIRE(verdicts.size() == 1);
  const auto& eject = std::get<cluster::EjectBackend>(verdicts.front().change);
  CHECK(eject.agreeing_voters == std::vector{kOne, kThree});
  CHECK(court.verdicts().empty());  // proposed already
}

TEST_CASE(
    "without the voters that may not connect, a majority of the other running voters ejects") {
  Court court;
  cluster::done(court.map, cluster::RaiseVersion{3});
  cluster::apply(court.map, court.map.index + 1, court.configuration);
  for (const MemberId id : {kOne, kTwo}) {
    cluster::done(court.map, cluster::OpenSession{.nonce = {number(id), 1}, .member = id});
    cluster::done(court.map, cluster::NotePools{id, {{"cache", true}}});
  }
  cluster::done(court.map, cluster::NotePools{kThree, {}});
  court.ejection_vote.follow(court.map, court.now);
  court.report(kOne, 2, 0);
  court.report(kThree, 2, 0);
  CHECK(court.verdicts().empty());
  cluster::done(court.map, cluster::EndSession{cluster::SessionId{2}, cluster::SessionEnd::kLost});
  CHECK(court.verdicts().size() == 1);
}

TEST_CASE("evidence that is too old counts for nothing") {
  Court court;
  court.report(kOne, 2, 0);
  court.now += 900ms;
  court.report(kTwo, 2, 0);
  CHECK(court.verdicts().empty());
  court.report(kOne, 4, 0);
  CHECK(court.verdicts().size() == 1);
}

TEST_CASE("a report that was under way for long is as old as the stamp that it answers") {
  Court court;
  court.report(kOne, 2, 0);
  court.report(kTwo, 2, 0, 10ms, 900ms);
  CHECK(court.verdicts().empty());
}

TEST_CASE(
    "who does not vote is no agreeing voter; while the group changes, both majorities must see "
    "it") {
  Court court;
  court.configuration.voters = {kOne, kTwo};
  court.configuration.learners = {{kThree, false}};
  court.report(kOne, 2, 0);
  court.report(kThree, 2, 0);
  CHECK(court.verdicts().empty());
  court.configuration = three();
  court.configuration.voters = {kThree};
  court.configuration.old_voters = {kOne, kTwo};
  CHECK(court.verdicts().empty());
  court.report(kTwo, 2, 0);
  CHECK(court.verdicts().size() == 1);
}

TEST_CASE("after a second ejection in a row it stays away for a time that doubles") {
  Court court;
  court.map.pools.begin()->second.spec.detection.backoff_ms = 2000;
  Duration expected[] = {0s, 2s, 4s};
  for (const Duration time_off : expected) {
    for (const MemberId id : {kOne, kTwo}) court.report(id, 2, 0);
    court.carry_out(court.verdicts());
    const Instant ejected = court.now;
    while (court.map.backends.at(court.a()).state == cluster::BackendState::kEjected) {
      court.now += 100ms;
      for (const MemberId id : {kOne, kTwo}) court.report(id, 0, 3);
      court.carry_out(court.verdicts());
      REQUIRE(court.now < ejected + 60s);
    }
    CHECK(court.now - ejected >= time_off);
    CHECK(court.now - ejected <= time_off + 200ms);
  }
}

TEST_CASE("who keeps replicas is used again as soon as it answers") {
  Court court;
  cluster::PoolSpec& spec = court.map.pools.begin()->second.spec;
  spec.detection.backoff_ms = 2000;
  spec.consistency = cluster::Consistency::kQuorum;
  cluster::Backend& a = court.map.backends.at(court.a());
  a.incarnation = {1, 1};
  a.state = cluster::BackendState::kEjected;
  a.flaps = 9;
  for (const MemberId id : {kOne, kTwo}) court.report(id, 0, 3);
  CHECK(court.verdicts().size() == 1);
}

TEST_CASE("it is used again only by a majority that has seen it answer steadily") {
  Court court;
  for (const MemberId id : {kOne, kTwo}) court.report(id, 2, 0);
  court.carry_out(court.verdicts());
  court.report(kOne, 0, 3);
  court.report(kTwo, 0, 2);
  court.report(kThree, 1, 0);
  CHECK(court.verdicts().empty());
  court.report(kTwo, 0, 3);
  const auto verdicts = court.verdicts();
  REQUIRE(verdicts.size() == 1);
  CHECK(std::holds_alternative<cluster::ReadyBackend>(verdicts.front().change));
}

TEST_CASE(
    "how far a session's process is, the leader knows from whichever voter it subscribes to") {
  Court court;
  cluster::done(court.map, cluster::OpenSession{.nonce = {1, 1}});
  cluster::done(court.map, cluster::OpenSession{.nonce = {2, 2}});
  court.ejection_vote.follow(court.map, court.now);
  CHECK(court.ejection_vote.sessions().empty());
  HealthReport report;
  report.sessions = {{SessionId{1}, 50ms, 17}, {SessionId{9}, 0ms, 3}};
  court.ejection_vote.on_report(kTwo, report, court.now, court.now);
  // Another voter's older contact with the session is ignored.
  report.sessions = {{SessionId{1}, 300ms, 12}};
  court.ejection_vote.on_report(kThree, report, court.now, court.now);
  const auto sessions = court.ejection_vote.sessions();
  REQUIRE(sessions.size() == 1);
  CHECK(sessions[0].session == SessionId{1});
  CHECK(sessions[0].confirmed == 17);
  CHECK(sessions[0].heard >= court.now - 50ms);
}

TEST_CASE("an observer's session ends soon after its connection, but outlasts its voter") {
  Court court;
  court.add_observer();
  SUBCASE("its connection has closed") { CHECK(court.life_of_observer({2}, {3}) == 800ms); }
  SUBCASE("it has moved") { CHECK(court.life_of_observer({2}, {4, 3}) == 60s); }
  SUBCASE("its voter is silent") { CHECK(court.life_of_observer({}, {3}) == 8200ms); }
  SUBCASE("its voter has restarted") {
    cluster::done(court.map, cluster::OpenSession{.nonce = {2, 2}, .member = kTwo});
    court.ejection_vote.follow(court.map, court.now);
    CHECK(court.life_of_observer({5}, {3}) == 8200ms);
  }
}

TEST_CASE("sessions end when their time is over, and not for what the leader missed itself") {
  Court court;
  cluster::done(court.map, cluster::OpenSession{.nonce = {1, 1}});
  cluster::done(court.map, cluster::OpenSession{.nonce = {2, 2}, .ttl_ms = 5000});
  court.ejection_vote.follow(court.map, court.now);
  court.now += 600ms;
  court.name(kTwo, {1});
  court.now += 600ms;
  CHECK(court.verdicts().empty());
  CHECK(court.ejection_vote.next_deadline() == court.now + 100ms + Duration(1));
  court.ejection_vote.extend_timeouts(3s);
  court.now += 3s;
  CHECK(court.verdicts().empty());
  court.now += 200ms;
  auto verdicts = court.verdicts();
  REQUIRE(verdicts.size() == 1);
  const auto& lost = std::get<cluster::EndSession>(verdicts.front().change);
  CHECK(lost.session == SessionId{1});
  CHECK(lost.cause == cluster::SessionEnd::kLost);
  court.now += 5s;
  verdicts = court.verdicts();
  REQUIRE(verdicts.size() == 1);
  CHECK(std::get<cluster::EndSession>(verdicts.front().change).cause ==
        cluster::SessionEnd::kExpired);
}

}  // namespace
}  // namespace quorate::group
