#include <doctest/doctest.h>

#include <string>

#include "consensus/cluster/shard_name.h"
#include "proxy/control/incidents/peer_incidents.h"
#include "proxy/control/loss_report.h"
#include "proxy/control/phrases.h"
#include "proxy/control/timeline/timeline.h"
#include "proxy/control/timeline/written_keys.h"
#include "tests/unit/proxy/control/incidents/scene.h"

namespace quorate::control {
namespace {

using testing::IncidentScene;

/// Makes the pool of a new scene a quorum pool, with admitted servers and an owner of its slots.
void make_quorum_pool(IncidentScene& scene, int count) {
  cluster::DefinePool pool{scene.map.pools.begin()->second.spec, {}};
  for (const auto& [serial, backend] : scene.map.backends) pool.backends.push_back(backend.spec);
  pool.spec.consistency = cluster::Consistency::kQuorum;
  pool.spec.replicas = 3;
  scene.clear_map();
  scene.apply(cluster::FoundCluster{{1, 1}});
  scene.apply(pool);
  for (int number = 1; number <= count; ++number) {
    scene.apply(cluster::NoteIdentity{IncidentScene::serial(number), "", "first"});
    scene.apply(cluster::AdmitBackend{IncidentScene::serial(number), {}, {7, uint64_t(number)}});
  }
  for (cluster::SlotRun& run : scene.map.pools.begin()->second.slots)
    run.owner = cluster::SessionId{1};
  scene.map.sessions[cluster::SessionId{1}] = {.id = cluster::SessionId{1}, .coordinator = true};
  scene.map.next_session = 2;
  scene.adopt(false);
}

/// Gives each pair of a new scene's backends a shard, whose replica is in sync.
void pair_up(IncidentScene& scene, cluster::Consistency consistency) {
  cluster::Pool& pool = scene.map.pools.begin()->second;
  pool.spec.consistency = consistency;
  pool.epoch = ++scene.map.epoch;
  for (int number = 1; number < static_cast<int>(scene.map.backends.size()); number += 2) {
    const std::string name = IncidentScene::address(number);
    scene.map.backends.at(IncidentScene::serial(number + 1)).spec.shard = name;
    pool.shards.push_back(
        {.name = name,
         .view = 1,
         .since = 1,
         .primary = {IncidentScene::serial(number), "a"},
         .replicas = {{{IncidentScene::serial(number + 1), "b"}, cluster::ReplicaStage::kInSync}}});
  }
  scene.adopt(false);
}

TEST_CASE(
    "a loss is told at once, also without a shard, and counts once the leader has examined it") {
  IncidentScene scene(3);
  cluster::Pool& pool = scene.map.pools.begin()->second;
  pool.losses = {.records = {{.number = 1, .cause = cluster::LossCause::kRestart}}, .count = 1};
  CHECK(scene.incident().what == "may have lost writes");
  CHECK(count_unacknowledged_losses(scene.map, pool) == 0);
  CHECK(scene.log().empty());
  scene.change(cluster::NoteLoss{pool.serial, 1, {.stage = cluster::LossStage::kEstimated}});
  CHECK(scene.incident().severity == Severity::kDegraded);
  CHECK(scene.incident().why == "loss 1 (restart): an unknown amount");
  CHECK(scene.incident().command == "quorate pool acknowledge 1 -p p");
  CHECK(count_unacknowledged_losses(scene.map, pool) == 1);
  scene.change(cluster::AcknowledgeLosses{pool.serial, 1});
  CHECK(scene.incidents().active.empty());
}

TEST_CASE("the hint acknowledges no loss that the leader has not examined") {
  IncidentScene scene(3);
  cluster::Pool& pool = scene.map.pools.begin()->second;
  pool.losses = {.records = {{.number = 1}, {.number = 2}, {.number = 3}}, .count = 3};
  scene.change(cluster::NoteLoss{pool.serial, 3, {.stage = cluster::LossStage::kEstimated}});
  CHECK(scene.incident().command.empty());
  scene.change(cluster::NoteLoss{pool.serial, 1, {.stage = cluster::LossStage::kEstimated}});
  CHECK(scene.incident().command == "quorate pool acknowledge 1 -p p");
  scene.change(cluster::NoteLoss{pool.serial, 2, {.stage = cluster::LossStage::kEstimated}});
  CHECK(scene.incident().command == "quorate pool acknowledge 3 -p p");
}

TEST_CASE("a loss does not hide an observer's own incident from the other proxies") {
  IncidentList list;
  list.active.push_back({.kind = IncidentKind::kLoss, .pool = "p", .why = "loss"});
  list.active.push_back({.kind = IncidentKind::kSlow, .pool = "p", .why = "slow"});
  const group::HealthSummary summary = summary_for_peers(list, relay::ServingPlan{});
  REQUIRE(summary.incidents.size() == 2);
  CHECK(summary.incidents.front().why == "slow");
}

TEST_CASE("an overloaded observer is no incident of the others, but its wrong setup is one") {
  IncidentList list;
  for (const IncidentKind kind : {IncidentKind::kNoLeader, IncidentKind::kSlow})
    list.active.push_back({.kind = kind, .what = "suffers"});
  list.active.push_back({.kind = IncidentKind::kOverloaded, .what = group::kRunsLate});
  IncidentScene scene(1);
  scene.apply(cluster::AddMember{"a", "a:1"});
  const auto tell = [&] {
    scene.condition.connectivity.members[raft::MemberId{1}].observers = {
        {"o", summary_for_peers(list, relay::ServingPlan{}, true)}};
    scene.incidents();
    return scene.incidents(5000).active.size();
  };
  CHECK(tell() == 0);
  CHECK(scene.condition.connectivity.overloaded_observers() == std::vector<std::string>{"o"});
  list.active.insert(list.active.begin(),
                     {.kind = IncidentKind::kDrift, .what = "has another file"});
  CHECK(tell() == 1);
}

TEST_CASE("a proxy that starts does not say that all is well before it knows the processes") {
  IncidentScene scene(2);
  scene.tracker = {};
  pair_up(scene, cluster::Consistency::kAll);
  CHECK(scene.incident().what == "waits for the first health checks");
  for (const int number : {1, 2, 1, 2}) scene.check(number, CheckResult::End::kAnswered);
  CHECK(scene.incidents().active.empty());
}

TEST_CASE("the incident list of an outage has one line at its beginning, and one at its end") {
  IncidentScene scene(3);
  CHECK(scene.incidents().headline(scene.now_ms) == "All is well");
  scene.fail(1);
  CHECK(scene.incident().severity == Severity::kDown);
  scene.now_ms += 300;
  scene.fail(1);
  scene.eject(1);
  CHECK(scene.incidents()
            .headline(scene.now_ms)
            .ends_with(" % of the keys since 08:00:00 UTC: 127.0.0.1:1: connection refused"));
  CHECK(scene.log() == "backend down, backend ejected, pool refuses writes");
  scene.incidents(37'700);
  scene.check(1, CheckResult::End::kAnswered);
  CHECK(scene.incident().why == "127.0.0.1:1: answers this proxy, but is still ejected");
  CHECK(scene.log() == "backend connected");
  scene.readmit(1);
  CHECK(scene.incidents().active.empty());
  scene.incidents(IncidentDebouncer::kEndWaitMs);
  CHECK(scene.batch.events.back().text == "p: pool accepts writes again, after 38 s");
  CHECK(scene.log() == "backend in use, pool accepts writes again");
}

TEST_CASE("the incident list logs no incident that passes at once, and no break within one") {
  IncidentScene scene(1);
  const auto flap = [&](uint64_t down_ms) {
    scene.fail(1);
    scene.incidents();
    scene.incidents(down_ms);
    scene.check(1, CheckResult::End::kAnswered);
    scene.incidents();
    scene.incidents(100);
    return scene.log();
  };
  CHECK(flap(500) == "backend down, backend connected, backend in use");
  CHECK(flap(1000) == "backend down, pool refuses writes, backend connected, backend in use");
  CHECK(flap(1000) == "backend down, backend connected, backend in use");
}

TEST_CASE("an outage begins with its first sign, but only if a check confirms the sign") {
  IncidentScene scene(2);
  scene.tracker.on_no_connection(IncidentScene::id(1), "", scene.now_ms, scene.batch);
  scene.check(1, CheckResult::End::kAnswered);
  scene.check(1, CheckResult::End::kUndecided, "no answer in time");
  scene.check(1, CheckResult::End::kAnswered);
  CHECK(scene.batch.events.empty());
  const uint64_t first = scene.now_ms += 5;
  scene.check(1, CheckResult::End::kUndecided, "no answer in time");
  scene.now_ms += 1000;
  scene.check(1, CheckResult::End::kUndecided, "no answer in time");
  CHECK(scene.incident().kind == IncidentKind::kSilent);
  REQUIRE(scene.batch.events.size() == 1);
  CHECK(scene.batch.events.front().time_ms == first);
}

TEST_CASE("the incident list of a pool that rehashes is degraded after the ejection") {
  IncidentScene scene(3, "on_eject = \"rehash\"");
  scene.fail(2);
  CHECK(scene.incident().kind == IncidentKind::kUnavailable);
  scene.eject(2);
  CHECK(scene.incident(300).what.starts_with("runs without 1 of 3 backends"));
  CHECK(scene.log() == "backend down, backend ejected, pool lacks backends");
}

TEST_CASE("the incident list says why a failing backend is not ejected") {
  IncidentScene scene(2);
  scene.condition.is_alone = false;
  scene.fail(1, "-WRONGPASS invalid \x1b[2J");
  CHECK(scene.incident().details.size() == 1);
  CHECK(scene.incident().why == "127.0.0.1:1: wrong password or user: WRONGPASS invalid \\x1b[2J");
  CHECK(scene.incident().command == "quorate reload");
  CHECK(scene.incident(10'000).details.back().find("fails for this proxy") != std::string::npos);
  scene.eject(2);
  CHECK(scene.incident().what == "refuses all writes and reads");
  CHECK(scene.incident().details.back().find("min_up") != std::string::npos);
}

TEST_CASE("the incident list of a thousand dead backends is short") {
  IncidentScene scene(1000, "points = 1");
  for (int number = 1; number <= 999; ++number)
    scene.fail(number, "reason " + std::to_string(number % 9));
  const Incident incident = scene.incident();
  CHECK(incident.why == "999 of 1000 servers are gone");
  CHECK(incident.details.size() == 6);
  CHECK(incident.details.back() == "444 more backends with other reasons");
}

TEST_CASE("the incident list of a quorum pool goes from fewer copies to no majority, and back") {
  IncidentScene scene(3);
  make_quorum_pool(scene, 3);
  CHECK(scene.incidents().active.empty());
  scene.fail(1);
  scene.eject(1);
  CHECK(scene.incident().what == "has fewer than 3 copies of all keys");
  scene.fail(2);
  scene.eject(2);
  CHECK(scene.incident().sentence() ==
        "p refuses all writes and reads: 2 of 3 servers are gone (connection refused); a majority "
        "of 3 copies is needed");
  scene.incidents(5000);
  CHECK(scene.log() ==
        "backend down, backend ejected, pool lacks copies, backend down, "
        "backend ejected, pool refuses writes");
  scene.check(2, CheckResult::End::kAnswered);
  scene.check(2, CheckResult::End::kAnswered, "", "first");
  scene.readmit(2);
  scene.incidents();
  CHECK(scene.incident(1000).kind == IncidentKind::kFewerCopies);
  CHECK(scene.log() == "backend connected, backend in use, pool accepts writes again");
}

TEST_CASE("a replica that has restarted is not in use, even while the map says that it is up") {
  IncidentScene scene(3);
  make_quorum_pool(scene, 3);
  scene.fail(1);
  scene.eject(1);
  scene.check(1, CheckResult::End::kAnswered);
  scene.readmit(1);
  scene.check(1, CheckResult::End::kAnswered, "", "second");
  CHECK(scene.incident().why == "127.0.0.1:1: has restarted, and waits to be admitted");
  scene.change(cluster::NoteIdentity{IncidentScene::serial(1), "first", "second"});
  scene.change(cluster::AdmitBackend{IncidentScene::serial(1), {}, {8, 8}});
  CHECK(scene.incident().why == "127.0.0.1:1: is being filled (resync)");
  CHECK(scene.log() ==
        "backend down, backend ejected, backend connected, backend has restarted, "
        "backend resyncing");
}

TEST_CASE("a shard waits for its failover, and is down if the failover does not come") {
  IncidentScene scene(4);
  pair_up(scene, cluster::Consistency::kAsync);
  CHECK(scene.incidents().active.empty());
  scene.fail(1);
  CHECK(scene.incident().what ==
        "has only one copy of shard " + cluster::hashed_shard_name("127.0.0.1:1"));
  CHECK(scene.incident(6000).kind == IncidentKind::kUnavailable);
  scene.fail(4);
  CHECK(scene.incidents().active.size() == 2);
}

TEST_CASE("a shard that loses its last server neither has enough copies, nor only needs time") {
  IncidentScene scene(2);
  pair_up(scene, cluster::Consistency::kAll);
  cluster::Shard& shard = scene.map.pools.begin()->second.shards.front();
  shard.min_copies = 2;
  shard.replicas.clear();
  scene.map.pools.begin()->second.epoch = ++scene.map.epoch;
  scene.adopt();
  CHECK(scene.incident().kind == IncidentKind::kMinCopies);
  scene.incidents(20'000);
  REQUIRE(scene.log().contains("too few copies for writes"));
  scene.fail(1);
  for (int second = 0; second < 10; ++second) scene.incidents(1000);
  CHECK(scene.incident().kind == IncidentKind::kUnavailable);
  CHECK(!scene.log().contains("enough copies"));
}

TEST_CASE("without a leader, a dead replica stops the writes that wait for it") {
  for (const auto consistency : {cluster::Consistency::kAll, cluster::Consistency::kAsync}) {
    IncidentScene scene(2);
    pair_up(scene, consistency);
    scene.condition = {.is_alone = false, .has_leader = false};
    scene.fail(2);
    CHECK(scene.incidents().worst_of("p")->what ==
          (consistency == cluster::Consistency::kAll
               ? "cannot confirm writes of all keys"
               : "has only one copy of shard " + cluster::hashed_shard_name("127.0.0.1:1")));
  }
}

TEST_CASE("the incident list marks what a drill injects, but not a fault that was there before") {
  IncidentScene scene(3);
  scene.tracker.set_injected({14, {IncidentScene::address(1)}});
  scene.fail(1);
  CHECK(scene.incident().why.ends_with("(injected by drill 14)"));
  CHECK(scene.incident().command == "quorate drill stop");
  scene.fail(2);
  scene.tracker.set_injected({14, {IncidentScene::address(1), IncidentScene::address(2)}});
  CHECK(scene.incident().drill == 0);
  CHECK(scene.incident().details.front().ends_with("(drill 14)"));
  scene.tracker.set_injected({});
  scene.now_ms += 6000;
  scene.fail(1);
  CHECK(scene.tracker.find(IncidentScene::id(1))->drill == 0);
}

TEST_CASE("refused writes are an incident until ten seconds after the last one") {
  IncidentScene scene(1);
  relay::WorkerReport report{.backends = {{.id = IncidentScene::id(1), .down = false}}};
  const auto report_after = [&](uint64_t ms, uint64_t refusals) {
    report.backends[0].counters.error_replies[static_cast<size_t>(link::ErrorCode::kOom)] +=
        refusals;
    scene.workers.on_reports({report}, *scene.plan, scene.tracker, scene.now_ms += ms);
  };
  report_after(1000, 12);
  CHECK(scene.incident().sentence() ==
        "p refuses writes of all keys: 127.0.0.1:1: answers writes with OOM");
  report_after(2000, 12);
  report_after(WorkerSymptoms::kKeptMs, 0);
  CHECK(scene.incident().severity == Severity::kDown);
  report_after(1000, 0);
  CHECK(scene.incidents().active.empty());
  scene.incidents(IncidentDebouncer::kEndWaitMs);
  CHECK(scene.batch.events.back().text == "p: servers refuse no more writes, after 2 s");
}

TEST_CASE("a server that passes its checks is unavailable while it refuses the workers") {
  IncidentScene scene(1);
  relay::WorkerReport report{.backends = {{.id = IncidentScene::id(1),
                                           .down = true,
                                           .last_refusal = "ERR max number of clients reached"}}};
  for (int second = 0; second < 2; ++second) {
    CHECK(scene.incidents().active.empty());
    ++report.backends[0].counters.unavailable;
    scene.workers.on_reports({report}, *scene.plan, scene.tracker, scene.now_ms += 1000);
  }
  CHECK(scene.incident().why.ends_with("commands fail: ERR max number of clients reached"));
  CHECK(scene.incident().advice.starts_with("raise the servers' maxclients"));
  report.backends[0].down = false;
  scene.workers.on_reports({report}, *scene.plan, scene.tracker, scene.now_ms += 1000);
  CHECK(scene.incidents().active.empty());
}

/// Reports a second in which the first backend has let `failures` of 1,000 commands time out.
void report_timeouts(IncidentScene& scene, relay::WorkerReport& report, uint64_t failures,
                     const FaultTargets& injected = {}) {
  report.pools.resize(1);
  report.backends.resize(1);
  report.pools[0].counters.commands += 1000;
  report.pools[0].counters.failures[static_cast<size_t>(link::Failure::kTimeout)] += failures;
  report.pools[0].counters.failures[static_cast<size_t>(link::Failure::kClientError)] += 100;
  report.backends[0].counters.timed_out += failures;
  const IncidentList& incidents = scene.incidents(1000);
  scene.failures.on_reports({report}, *scene.plan, incidents, injected, scene.now_ms);
}

TEST_CASE("the incident list tells of commands that fail in bursts, one timeout apart") {
  IncidentScene scene(2);
  relay::WorkerReport report;
  for (const uint64_t failures : {900, 0, 0, 0, 0, 900, 0, 0, 0, 0, 900}) {
    report_timeouts(scene, report, failures);
  }
  CHECK(scene.incident().kind == IncidentKind::kCommandsFail);
}

TEST_CASE("the incident list tells of commands that keep failing while all health checks pass") {
  IncidentScene scene(2);
  relay::WorkerReport report;
  for (const uint64_t failures : {900, 900, 9, 9, 9, 0, 0, 0, 0, 0, 0, 100, 100}) {
    report_timeouts(scene, report, failures);
    CHECK(scene.incidents().active.empty());
  }
  report_timeouts(scene, report, 100);
  CHECK(
      scene.incident().sentence() ==
      "p fails about 10 % of its commands: 127.0.0.1:1: answers commands too late, or not at all");
  CHECK(scene.incident(1000).severity == Severity::kDegraded);
  CHECK(scene.log() == "commands fail");
  for (int second = 0; second < 3; ++second) {
    report_timeouts(scene, report, 900, {.drill = 3, .partly = {IncidentScene::address(1)}});
  }
  CHECK(scene.incident().severity == Severity::kDown);
  CHECK(scene.incident().drill == 3);
  CHECK(scene.log() == "commands fail");
  scene.fail(2);
  for (int second = 0; second < 6; ++second) report_timeouts(scene, report, 500);
  CHECK(scene.log() == "backend down, pool refuses writes");
  scene.check(2, CheckResult::End::kAnswered);
  CHECK(scene.log() == "backend connected, backend in use");
  for (int second = 0; second < 2; ++second) report_timeouts(scene, report, 0);
  CHECK(scene.log() == "commands succeed again, pool accepts writes again");
}

TEST_CASE("the commands that fail in an outage are no second incident of the incident list") {
  IncidentScene scene(2);
  relay::WorkerReport report;
  scene.fail(1);
  for (int second = 0; second < 5; ++second) report_timeouts(scene, report, 500);
  CHECK(scene.incident().kind == IncidentKind::kUnavailable);
  scene.check(1, CheckResult::End::kAnswered);
  report_timeouts(scene, report, 500);
  CHECK(scene.incidents().active.empty());
}

TEST_CASE("the incident list does not count a silent replica as a copy") {
  IncidentScene scene(3);
  make_quorum_pool(scene, 3);
  scene.check(1, CheckResult::End::kUndecided, "no answer in time");
  scene.now_ms += 1000;
  scene.check(1, CheckResult::End::kUndecided, "no answer in time");
  CHECK(scene.incident().kind == IncidentKind::kFewerCopies);
  scene.check(1, CheckResult::End::kAnswered);
  CHECK(scene.incident().kind == IncidentKind::kFewerCopies);  // it may be another process
  scene.check(1, CheckResult::End::kAnswered, "", "first");
  CHECK(scene.incidents().active.empty());
}

TEST_CASE("the log has no line for a cluster that is only starting, or electing") {
  IncidentScene scene(1);
  scene.condition = {.is_alone = false, .has_leader = false};
  CHECK(scene.incident().kind == IncidentKind::kNoLeader);
  scene.incidents(IncidentDebouncer::kStartWaitMs / 2);
  for (const bool has_leader : {true, false, true, false}) {
    scene.condition.has_leader = has_leader;
    scene.incidents(100);
  }
  CHECK(scene.log().empty());
  scene.incidents(IncidentDebouncer::kPassingWaitMs);
  CHECK(scene.log() == "majority lost");
  scene.condition.stopped = "the disk failed";
  CHECK(scene.incident().sentence() ==
        "this proxy gets no more changes from its cluster: the disk failed");
}

TEST_CASE("an incident that outlasts the first start is logged once more") {
  IncidentScene scene(1);
  scene.debouncer.begin_first_start();
  scene.condition = {.is_alone = false, .has_leader = false};
  scene.incidents();
  scene.incidents(IncidentDebouncer::kFirstStartMs - 1);
  CHECK((scene.debouncer.is_first_start() && scene.batch.lines.at(0).is_usual_at_start));
  CHECK(scene.log() == "majority lost");
  scene.incidents(1);
  scene.incidents(1);
  CHECK((!scene.debouncer.is_first_start() && scene.batch.lines.at(0).level != EventLevel::kInfo));
  CHECK(scene.log() == "majority lost");
}

TEST_CASE("the timeline is in order, and bounded") {
  Timeline timeline;
  for (uint64_t time = 2; time <= Timeline::kMaxEvents + 1; ++time)
    timeline.add({.time_ms = time * 10});
  timeline.add({.time_ms = 35, .text = std::string(5000, 'x')});
  const auto events = timeline.since(0);
  CHECK(events.size() == Timeline::kMaxEvents);
  CHECK(events[1].time_ms == 35);
  CHECK(events[1].text.size() == Timeline::kMaxTextBytes);
  CHECK(timeline.forgotten_until_ms() == 20);
  CHECK(timeline.since(40).front().time_ms == 40);
}

TEST_CASE("the keys of lost writes are found, wherever the commands are cut off") {
  const std::string commands =
      "*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n*5\r\n$4\r\nMSET\r\n$1\r\na\r\n$1\r\n1\r\n$1\r\n\n\r\n$"
      "1\r\n2\r\n"
      "*2\r\n$4\r\nincr\r\n$1\r\na\r\n*1\r\n$3\r\nDEL\r\n*2\r\n$3\r\nDEL\r\n$1\r\nc\r\n";
  std::string names;
  for (const std::string& key : written_keys(commands)) names += key + " ";
  CHECK(names == "a \\x0a c ");
  for (size_t cut = 0; cut < commands.size(); ++cut)
    CHECK(written_keys(commands.substr(0, cut)).size() < 3);
  CHECK(written_keys("*2\r\n$3\r\nDEL\r\n$6\r\n~q:d:1\r\n").empty());
  CHECK(written_keys("*1\r\n$18446744073709551615\r\nx\r\n").empty());
}

TEST_CASE("lengths of time have one unit") { CHECK(length_word(38'000) == "38s"); }

}  // namespace
}  // namespace quorate::control
