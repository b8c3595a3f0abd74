// IncidentScene: a map, its plan and the pure classes of the incident list, with a clock that tests
// move.
#pragma once

#include <doctest/doctest.h>

#include <memory>
#include <string>
#include <vector>

#include "consensus/cluster/cluster_change.h"
#include "proxy/control/incidents/incident_debouncer.h"
#include "proxy/control/incidents/map_change_reporter.h"
#include "proxy/control/plan/plan_builder.h"
#include "proxy/control/plan/seed.h"
#include "tests/unit/proxy/config/world.h"

namespace quorate::control::testing {

class IncidentScene {
 public:
  /// The pool "p" has `count` backends, at 127.0.0.1:1 and so on, and these `keys`. All answer.
  explicit IncidentScene(int count, const std::string& keys = {}) {
    std::string backends;
    for (int number = 1; number <= count; ++number) backends += "\"" + address(number) + "\",";
    settings_ = config::testing::settings_of(
        "[pool.p]\nprotocol = \"redis\"\nlisten = \"127.0.0.1:7000\"\nbackends = [" + backends +
        "]\n" + keys);
    apply(cluster::FoundCluster{{1, 1}});
    apply(cluster::RaiseVersion{cluster::kNewestClusterVersion});
    apply(seed_of(settings_.pools.front(), settings_.cluster));
    adopt(false);
    for (int number = 1; number <= count; ++number) check(number, CheckResult::End::kAnswered);
  }

  static std::string address(int number) { return "127.0.0.1:" + std::to_string(number); }
  static cluster::BackendSerial serial(int number) { return cluster::BackendSerial(number); }
  static cluster::BackendId id(int number) { return static_cast<cluster::BackendId>(number - 1); }

  void apply(const cluster::Change& change) {
    const auto done = cluster::apply(map, map.index + 1, change);
    REQUIRE_MESSAGE(done.ok(), done.error().text);
  }
  /// Begins another cluster, whose backends get the same ids.
  void clear_map() {
    map = {};
    builder_ = PlanBuilder();
  }
  void adopt(bool is_live = true) {
    plan = builder_.build(settings_, map);
    map_reporter.on_plan(std::make_shared<const cluster::ClusterMap>(map), *plan, is_live, now_ms,
                         batch);
    tracker.on_plan(map, *plan, is_live, now_ms, batch);
  }
  void change(const cluster::Change& what) {
    apply(what);
    adopt();
  }
  void check(int number, CheckResult::End end, std::string_view failure = {},
             std::string_view run_id = {}) {
    tracker.on_check(id(number), {end, failure, run_id}, now_ms, batch);
  }
  void fail(int number, std::string_view failure = "cannot connect: connection refused") {
    check(number, CheckResult::End::kFailed, failure);
  }
  void eject(int number) {
    change(cluster::EjectBackend{
        serial(number), cluster::Cause::kEvidence, false, {raft::MemberId{1}}});
  }
  void readmit(int number) {
    change(cluster::ReadyBackend{serial(number), cluster::Cause::kEvidence, {raft::MemberId{1}}});
  }

  /// Returns the incident list after `ms` have passed.
  const IncidentList& incidents(uint64_t ms = 0) {
    now_ms += ms;
    const Situation situation{.map = map,
                              .plan = *plan,
                              .backends = tracker,
                              .workers = workers,
                              .failures = failures,
                              .cluster = condition,
                              .epoch_seen_ms = epoch_seen_ms,
                              .connections = connections,
                              .config_file = "q.toml",
                              .now_ms = now_ms};
    debouncer.on_findings(assess(situation, shares_), false, now_ms, batch);
    return debouncer.incidents();
  }
  /// Returns the only incident.
  Incident incident(uint64_t ms = 0) {
    const IncidentList& all = incidents(ms);
    REQUIRE_MESSAGE(all.active.size() == 1, all.headline(now_ms));
    return all.active.front();
  }
  /// Returns the events of the log since the last call, such as "backend down, backend ejected".
  std::string log() {
    std::string text;
    for (const LogLine& line : batch.lines)
      text.append(text.empty() ? "" : ", ").append(line.event);
    batch.lines.clear();
    return text;
  }

  uint64_t now_ms = 1'800'000'000'000;  // 08:00:00 UTC
  cluster::ClusterMap map;
  std::shared_ptr<const relay::ServingPlan> plan;
  BackendTracker tracker;
  WorkerSymptoms workers;
  ErrorRateMonitor failures;
  MapChangeReporter map_reporter{
      [](cluster::PoolSerial, uint64_t) { return std::vector<std::string>(); }};
  ClusterCondition condition;
  std::map<uint64_t, uint64_t> epoch_seen_ms;
  std::map<cluster::BackendId, ConnectionUse> connections;
  EventBatch batch;
  IncidentDebouncer debouncer;

 private:
  config::Settings settings_;
  PlanBuilder builder_;
  KeyShares shares_;
};

}  // namespace quorate::control::testing
