// AccountScene: a map, its plan and the pure classes of the account, with a clock that tests move.
#pragma once

#include <doctest/doctest.h>

#include <memory>
#include <string>
#include <vector>

#include "consensus/cluster/cluster_change.h"
#include "proxy/control/incidents/ledger.h"
#include "proxy/control/incidents/map_story.h"
#include "proxy/control/plan/plan_builder.h"
#include "proxy/control/plan/seed.h"
#include "tests/unit/proxy/config/world.h"

namespace quorate::control::testing {

class AccountScene {
 public:
  /// The pool "p" has `count` backends, at 127.0.0.1:1 and so on, and these `keys`. All answer.
  explicit AccountScene(int count, const std::string& keys = {}) {
    std::string backends;
    for (int number = 1; number <= count; ++number) backends += "\"" + address(number) + "\",";
    settings_ = config::testing::settings_of(
        "[pool.p]\nprotocol = \"redis\"\nlisten = \"127.0.0.1:7000\"\nbackends = [" + backends +
        "]\n" + keys);
    apply(cluster::FoundCluster{{1, 1}});
    apply(cluster::RaiseRules{cluster::kNewestRules});
    apply(seed_of(settings_.pools.front(), settings_.cluster));
    adopt(false);
    for (int number = 1; number <= count; ++number) check(number, Check::End::kAnswered);
  }

  static std::string address(int number) { return "127.0.0.1:" + std::to_string(number); }
  static cluster::BackendSerial serial(int number) { return cluster::BackendSerial(number); }
  static cluster::BackendId id(int number) { return static_cast<cluster::BackendId>(number - 1); }

  void apply(const cluster::Change& change) {
    const auto done = cluster::apply(map, map.index + 1, change);
    REQUIRE_MESSAGE(done.ok(), done.error().text);
  }
  void adopt(bool is_news = true) {
    plan = builder_.build(settings_, map);
    story.on_plan(std::make_shared<const cluster::ClusterMap>(map), *plan, is_news, now_ms, news);
    book.on_plan(map, *plan, is_news, now_ms, news);
  }
  void change(const cluster::Change& what) {
    apply(what);
    adopt();
  }
  void check(int number, Check::End end, std::string_view failure = {},
             std::string_view run_id = {}) {
    book.on_check(id(number), {end, failure, run_id}, now_ms, news);
  }
  void fail(int number, std::string_view failure = "cannot connect: connection refused") {
    check(number, Check::End::kFailed, failure);
  }
  void eject(int number) {
    change(cluster::EjectBackend{
        serial(number), cluster::Cause::kEvidence, false, {raft::MemberId{1}}});
  }
  void readmit(int number) {
    change(cluster::ReadyBackend{serial(number), cluster::Cause::kEvidence, {raft::MemberId{1}}});
  }

  /// Returns the account after `ms` have passed.
  const Account& account(uint64_t ms = 0) {
    now_ms += ms;
    const Situation situation{.map = map,
                              .plan = *plan,
                              .backends = book,
                              .workers = workers,
                              .failures = failures,
                              .cluster = sight,
                              .config_file = "q.toml",
                              .now_ms = now_ms};
    ledger_.on_findings(assess(situation, shares_), false, now_ms, news);
    return ledger_.account();
  }
  /// Returns the only incident.
  Incident incident(uint64_t ms = 0) {
    const Account& all = account(ms);
    REQUIRE_MESSAGE(all.incidents.size() == 1, all.headline(now_ms));
    return all.incidents.front();
  }
  /// Returns the events of the log since the last call, such as "backend down, backend ejected".
  std::string log() {
    std::string text;
    for (const LogLine& line : news.lines) text.append(text.empty() ? "" : ", ").append(line.event);
    news.lines.clear();
    return text;
  }

  uint64_t now_ms = 1'800'000'000'000;  // 08:00:00 UTC
  cluster::ClusterMap map;
  std::shared_ptr<const relay::ServingPlan> plan;
  BackendBook book;
  WorkerSigns workers;
  FailureWatch failures;
  MapStory story{[](cluster::PoolSerial, uint64_t) { return std::vector<std::string>(); }};
  ClusterSight sight;
  News news;

 private:
  config::Settings settings_;
  PlanBuilder builder_;
  KeyShares shares_;
  Ledger ledger_;
};

}  // namespace quorate::control::testing
