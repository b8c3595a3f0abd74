#include "proxy/drill/report/report.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <functional>
#include <sstream>
#include <string>

#include <nlohmann/json.hpp>

#include "consensus/base/limits.h"
#include "proxy/admin/client_data.h"
#include "proxy/drill/report/report_store.h"
#include "proxy/drill/report/wording.h"
#include "tests/unit/proxy/drill/report/records.h"

namespace quorate::drill {
namespace {

using namespace std::chrono_literals;
using records::canaries;

/// Returns the verdict and the first reason for the good record after `spoil`.
std::string verdict_after(const std::function<void(DrillRecord&)>& spoil) {
  DrillRecord record = records::record();
  spoil(record);
  const auto json = nlohmann::json::parse(make_report(record));
  const std::string verdict = json.at("verdict");
  return json.at("reasons").empty() ? verdict
                                    : verdict + " | " + json.at("reasons")[0].get<std::string>();
}

/// Returns the terminal text on one line, with single blanks.
std::string flat_text(const DrillRecord& record, const std::string& earlier = "") {
  std::istringstream text(render_text(make_report(record, earlier), false));
  std::string flat;
  for (std::string word; text >> word;) flat += word + " ";
  return flat;
}

bool has(const std::string& text, const std::string& part) {
  return text.find(part) != std::string::npos;
}

void add_loss(DrillRecord& record, uint64_t count, bool is_exact) {
  Observations observations = records::observations();
  observations.add_event({.kind = "writes_lost",
                          .pool = "sessions",
                          .member = "a",
                          .text = "failover 1 of sessions has lost writes",
                          .seen = {{"a", records::kFaultEnded}},
                          .failover = 1,
                          .count = count,
                          .is_exact = is_exact,
                          .keys = {"cart:7", "user:1"},
                          .file = "lost/1.resp"});
  record.pools[0].consistency = "async";
  record.observations = encode(observations);
}

/// Makes the good drill one in which the server of a byzantine pool is corrupt. Proxy b names
/// `named` 120 ms after the fault's start, unless that is empty.
void make_corrupt(DrillRecord& record, const std::string& named = records::kBackend) {
  Observations observations = records::observations();
  observations.events.clear();
  if (!named.empty()) {
    observations.add_event({.kind = kNamedEvent,
                            .pool = "sessions",
                            .backend = named,
                            .seen = {{"b", records::kFaultBegan + 120}}});
  }
  record.observations = encode(observations);
  record.windows[0].changes_answers = true;
  record.pools[0].consistency = "byzantine";
  record.pools[0].faulty_servers = {records::kBackend};
}

TEST_CASE("the report says how soon a faulty server was named, and that no reply was wrong") {
  DrillRecord record = records::record();
  make_corrupt(record);
  const std::string text = flat_text(record);
  CHECK(has(text, "named sessions: 10.0.1.1:6379 after 120 ms by b"));
  CHECK(has(text, "passed no wrong reply: 16,000 commands checked"));
  CHECK(has(text, "passed the faulty server is named: 10.0.1.1:6379 was named after 120 ms"));
  const auto json = nlohmann::json::parse(make_report(record));
  CHECK(json.at("verdict") == "passed");
  CHECK(json.at("pools")[0].at("named_after_ms") == 120);
}

TEST_CASE(
    "a drill with a faulty server fails by a wrong reply, and unless just that one is named") {
  const auto verdict = [](const char* named, const std::function<void(DrillRecord&)>& spoil = {}) {
    return verdict_after([&](DrillRecord& record) {
      make_corrupt(record, named);
      if (spoil) spoil(record);
    });
  };
  const std::string naming = "failed | sessions: expected the faulty server is named; found: ";
  CHECK(verdict("") == naming + "no proxy has reported evidence against 10.0.1.1:6379");
  CHECK(verdict("h:2") == naming + "the drill did not touch h:2, but it was named");
  CHECK(has(verdict("", [](DrillRecord& record) { record.aborted = "stopped"; }), "aborted"));
  CHECK(has(verdict(records::kBackend,
                    [](DrillRecord& record) {
                      record.windows.push_back(record.windows[0]);
                      record.windows[1].began_ms = records::kFaultEnded;
                    }),
            naming));
  const auto answer_wrongly = [](DrillRecord& record) {
    record.pools[0].consistency = "quorum";
    canaries(record).wrong_replies = 37;
  };
  CHECK(verdict("", answer_wrongly) ==
        "failed | sessions: expected no wrong reply; found: 37 wrong replies. A quorum pool "
        R"(believes what its servers return. A pool with consistency = "byzantine" checks it)");
}

TEST_CASE("the report of a good drill reads like this") {
  CHECK(render_text(make_report(records::record()), false) ==
        R"(Drill 14: backend 10.0.1.1:6379 dead for 60s   PASSED
  by         ops@host, 2026-12-24 14:00:03 UTC
  fault      backend 10.0.1.1:6379 dead: began after 5 s, lasted 60 s
  detected   10.0.1.1:6379: after 48 ms by b, 52 ms by a and c
  ejected    sessions: 10.0.1.1:6379 was ejected after 61 ms
  ring       sessions: epoch 18 after 61 ms; 2 proxies had it within 4 ms by their own clocks
  rejoined   sessions: 10.0.1.1:6379 answered after 20 ms, was resynced in 2.6 s and was in use after 2.7 s (epoch 21)
  healthy    2.7 s after the last fault ended
  data from  a, b and c

Pool sessions (quorum)   PASSED
  plan       every key keeps 2 of 3 copies
  passed     no write lost: 0 of 12,212 acknowledged writes lost
  passed     no pause over 500 ms: a real client waited 75 ms
  passed     at most 0.1 % errors: real clients 0.00025 % (3 of 1,204,331), canaries 0 % (0 of 16,000)
  passed     healthy again within 60 s: healthy after 2.7 s
  passed     a linearizable history: 16,000 commands checked
  clients    1,204,331 commands; 0 errors; 3 unknown; longest pause 75 ms
  latency    p50 / p99: before 1 ms / 1 ms; during 2 ms / 2 ms; after 0.51 ms / 0.51 ms
  worst hit  a client at proxy b: 0 errors, 3 unknown, longest pause 75 ms; 61 commands took over 50 ms; app-7
             (10.2.0.7:4711)
  canaries   12,212 writes acknowledged, 12,212 found, 0 lost
             16,000 commands; 0 errors; 0 unknown; longest pause 71 ms
)");
}

TEST_CASE("a failed expectation is named with its numbers") {
  CHECK(verdict_after([](DrillRecord&) {}) == "passed");
  CHECK(verdict_after([](DrillRecord& record) { canaries(record).lost = 1; }) ==
        "failed | sessions: expected no write lost; found: 1 of 12,212 acknowledged writes lost");
  CHECK(verdict_after([](DrillRecord& record) { canaries(record).longest_pause = 501ms; }) ==
        "failed | sessions: expected no pause over 500 ms; found: the canaries waited 501 ms");
  CHECK(verdict_after([](DrillRecord& record) {
          record.pools[0].hypothesis.longest_pause = 74ms;
        }) == "failed | sessions: expected no pause over 74 ms; found: a real client waited 75 ms");
  CHECK(verdict_after([](DrillRecord& record) {
          record.pools[0].hypothesis.healthy_within = 2s;
        }) == "failed | sessions: expected healthy again within 2 s; found: healthy after 2.7 s");
  CHECK(verdict_after([](DrillRecord& record) {
          canaries(record).linearizable = false;
          canaries(record).violation = "GET k\nreturned 1";
        }) ==
        "failed | sessions: expected a linearizable history; found: not linearizable: GET k "
        "returned 1");
  CHECK(verdict_after([](DrillRecord& record) {
          canaries(record).unexpected = 1;
        }).starts_with("failed"));
  CHECK(verdict_after([](DrillRecord& record) {
          record.healthy_ms.reset();
          record.watched_until_ms = records::kFaultEnded + 60'000;
        }).starts_with("failed"));
}

TEST_CASE("many real commands do not dilute the canaries' errors, and unknown outcomes count") {
  CHECK(verdict_after([](DrillRecord& record) { canaries(record).errors = 16; }) == "passed");
  CHECK(verdict_after([](DrillRecord& record) {
          canaries(record).errors = 16;
          canaries(record).unknown = 16;
        }) ==
        "failed | sessions: expected at most 0.1 % errors; found: real clients 0.00025 % (3 of "
        "1,204,331), canaries 0.2 % (32 of 16,000)");
}

TEST_CASE("a drill never passes without evidence") {
  const std::function<void(DrillRecord&)> gaps[] = {
      [](DrillRecord& record) { canaries(record).unchecked = 1; },
      [](DrillRecord& record) { canaries(record).acknowledged = 0; },
      [](DrillRecord& record) { canaries(record).missed = 1; },
      [](DrillRecord& record) { record.observations = ""; },
      [](DrillRecord& record) { canaries(record).linearizable.reset(); },
      [](DrillRecord& record) { record.pools[0].canaries.reset(); },
      [](DrillRecord& record) { record.pools = {{.name = "p", .consistency = "none"}}; },
      [](DrillRecord& record) { record.pools = {{.name = "p", .canaries = CanaryResults{}}}; },
      [](DrillRecord& record) { record.pools.clear(); },
      [](DrillRecord& record) { record.windows.clear(); },
      [](DrillRecord& record) {
        record.healthy_ms.reset();
        record.ended_ms += 600'000;  // slow last checks, during which nobody looks at the fleet
      },
      [](DrillRecord& record) {
        canaries(record).linearizable.reset();
        record.pools[0].consistency = "all";
      },
      [](DrillRecord& record) {
        add_loss(record, 100, false);
        record.pools[0].consistency = "all";
      },
      [](DrillRecord& record) { add_loss(record, 0, false); }};
  for (const auto& gap : gaps) CHECK(verdict_after(gap).starts_with("inconclusive | "));
}

TEST_CASE("a drill that ended early is aborted, or failed if an expectation had failed") {
  CHECK(verdict_after([](DrillRecord& record) { record.aborted = "Ctrl-C"; }) ==
        "aborted | the drill ended early: Ctrl-C");
  CHECK(verdict_after([](DrillRecord& record) {
          record.aborted = "errors > 1%";
          canaries(record).lost = 1;
        }).starts_with("failed"));
}

TEST_CASE("a drill that ended early is not blamed for a share of errors, unless none may fail") {
  const auto stopped_with = [](double limit) {
    return verdict_after([limit](DrillRecord& record) {
      record.aborted = "Ctrl-C";
      record.pools[0].hypothesis.errors = limit;
      canaries(record).errors = 4000;
    });
  };
  CHECK(stopped_with(0.05).starts_with("aborted"));
  CHECK(stopped_with(0).starts_with("failed"));
}

TEST_CASE("a pause before the first fault is not blamed on the fault, and hides no later pause") {
  const auto early_pause_with = [](base::Duration limit) {
    return verdict_after([limit](DrillRecord& record) {
      record.pools[0].hypothesis.longest_pause = limit;
      canaries(record).longest_pause = 4s;
      canaries(record).longest_pause_began_ms = records::kBegan;
    });
  };
  CHECK(early_pause_with(500ms) ==
        "inconclusive | sessions: expected no pause over 500 ms; no proof: the canaries waited 4 s "
        "already before the first fault");
  CHECK(early_pause_with(70ms) ==
        "failed | sessions: expected no pause over 70 ms; found: a real client waited 75 ms");
}

TEST_CASE("a backend's return is told even if it came before the command saw the fault's end") {
  DrillRecord record = records::record();
  record.windows[0].ended_ms += 500;
  CHECK(has(flat_text(record),
            "answered after 0 ms, was resynced in 2.6 s and was in use after 2.2 s"));
}

TEST_CASE("a pass says first what was lost or not checked, and what has no limit") {
  DrillRecord record = records::record();
  record.pools[0].hypothesis = {.healthy_within = 60s};
  canaries(record).lost = 2;
  canaries(record).linearizable = false;
  canaries(record).unchecked = 3;
  const std::string text = flat_text(record);
  CHECK(has(text,
            "PASSED by ops@host, 2026-12-24 14:00:03 UTC warning sessions: 2 writes lost; 3 writes "
            "not checked. The hypothesis allows that"));
  CHECK(has(text, "skipped the hypothesis sets no limit for lost writes, pauses and errors"));
}

TEST_CASE("the async keys of an all pool may lose writes, and a pass says so") {
  DrillRecord record = records::record();
  add_loss(record, 2, true);
  record.pools[0].consistency = "all";
  CHECK(has(flat_text(record), "60s INCONCLUSIVE"));
  record.pools[0].has_async_keys = true;
  CHECK(has(flat_text(record), "60s PASSED"));
  CHECK(has(flat_text(record), "warning sessions: a failover may have lost writes"));
}

TEST_CASE("a loss that nobody has counted is not compared as 0") {
  DrillRecord record = records::record();
  add_loss(record, 0, false);
  CHECK_FALSE(has(flat_text(record, make_report(records::record())), "lost writes 0"));
  add_loss(record, 0, true);
  const std::string text = flat_text(record, make_report(records::record()));
  CHECK(has(text, "the new primary had every write of the old one"));
  CHECK(has(text, "lost writes 0 → 0"));
}

TEST_CASE("the errors of a pool outside the plan are told, but not a failure of another target") {
  DrillRecord record = records::record();
  Observations observations = records::observations();
  observations.pools["front"].add_sample({0, kSampleMs, {100, 7, 0, 1000, {}}});
  observations.pools["quiet"].add_sample({0, kSampleMs, {100, 0, 0, 1000, {}}});
  observations.add_event(
      {.kind = "member_down", .member = "c", .seen = {{"a", records::kFaultBegan + 9}}});
  record.observations = encode(observations);
  const std::string text = flat_text(record);
  CHECK(has(text,
            "pool front had errors or pauses too, which do not change the verdict: "
            "100 commands; 7 errors"));
  CHECK_FALSE(has(text, "quiet"));
  CHECK_FALSE(has(text, "proxy c"));
}

TEST_CASE("an async pool's lost writes are named, and count although no canary was lost") {
  DrillRecord record = records::record();
  add_loss(record, 2, true);
  const std::string text = flat_text(record);
  CHECK(has(text, "FAILED no write lost: 2 writes lost, as the proxies have counted"));
  CHECK(has(text, "the writes are in lost/1.resp at proxy a; keys: cart:7 and user:1"));
  for (const std::string& json : {make_report(record), record.observations}) {
    CHECK(has(json, "cart:7"));
    CHECK_FALSE(has(admin::without_client_data(json), "cart:7"));
  }
  record.pools[0].hypothesis.lost_writes = 2;
  CHECK(has(flat_text(record), "60s PASSED"));
}

TEST_CASE("a pool without replicas is told what the outage cost, and what would have helped") {
  DrillRecord record = records::record();
  Observations observations = records::observations();
  observations.pools["sessions"].samples[1].counts.errors = 18'019;
  observations.pools["sessions"].errors_by_kind = {{"unavailable", 18'019},
                                                   {"client_wrongtype", 4}};
  record.observations = encode(observations);
  CHECK_FALSE(has(flat_text(record), "impact"));
  record.pools[0].consistency = "none";
  const std::string text = flat_text(record);
  CHECK(has(text, "18,019 errors (unavailable 18,019);"));
  CHECK(has(text, "themselves were wrong: 4 errors (wrongtype 4)"));
  CHECK(has(text,
            "34 % of the keys were hit, and 18,022 commands of real clients failed. With "
            "on_eject = \"rehash\""));
  record.pools[0].on_eject = "rehash";
  CHECK_FALSE(has(flat_text(record), "on_eject"));
  CHECK(has(flat_text(record), "With replicas"));
  record.pools[0].is_discovered = true;
  CHECK_FALSE(has(flat_text(record), "With "));
  record.observations = encode(Observations{.drill = 14, .reporters = {{"a", records::kBegan}}});
  CHECK(has(flat_text(record), "No command failed, and the longest pause was 71 ms."));
  canaries(record).errors = 5;
  CHECK(has(flat_text(record), "and 5 commands of the canaries failed."));
}

TEST_CASE("the report names the proxies that were silent or late") {
  DrillRecord record = records::record();
  Observations observations = records::observations();
  observations.silent = {"app-9"};
  observations.reporters["c"] = records::kBegan + 30'000;
  record.observations = encode(observations);
  CHECK(has(flat_text(record), "a, b and c; c missed the first 30 s; app-9 sent no observations"));
  record.windows[0].proxies = {"a"};
  CHECK(has(flat_text(record), "not counted while they cannot reach a proxy"));
  record.observations = "";
  CHECK(has(flat_text(record), "no proxy sent its observations"));
  CHECK_FALSE(has(flat_text(record), "no real client sent"));
}

TEST_CASE("the report of another endpoint speaks only of the canaries") {
  DrillRecord record = records::record();
  record.number = 0;
  record.observations = "";
  record.pools[0].consistency = "";
  canaries(record).lost = 7;
  canaries(record).lost_writes = {{"k", "SADD k c2-1041", records::kBegan + 4990}};
  const std::string text = flat_text(record);
  CHECK(text.starts_with("Drill: "));
  CHECK(has(text, "lost SADD k c2-1041, acknowledged 4.99 s into the drill and 6 more"));
  CHECK_FALSE(has(text, "prox"));
}

TEST_CASE("a drill is compared with the last one of its kind") {
  DrillRecord earlier = records::record();
  earlier.number = 9;
  canaries(earlier).longest_pause = 90ms;
  const std::string text = flat_text(records::record(), make_report(earlier));
  CHECK(has(text, "previous drill 9 of 2026-12-24 14:00:03 UTC"));
  CHECK(has(text, "previous drill 9: longest pause 90 ms → 75 ms; lost writes 0 → 0"));
  CHECK_FALSE(has(flat_text(records::record(), "{damaged"), "previous"));
}

TEST_CASE("hostile names cannot steer a terminal, widen a line, or break XML and Markdown") {
  DrillRecord record = records::record();
  const std::string hostile = "\x1b[2J<b>&\"|\r\n\xff\xef\xbf\xbe]]>" + std::string(300, 'x');
  record.title = record.by = record.aborted = record.pools[0].name = hostile;
  const std::string report = make_report(record);
  std::istringstream text(render_text(report, false));
  for (std::string line; std::getline(text, line);) {
    CHECK(std::ranges::count_if(line, [](char c) { return (c & 0xC0) != 0x80; }) <= 120);
    CHECK(wording::harmless(line) == line);
  }
  const std::string junit = render_junit(report);
  for (const char* raw : {"<b>", "&\"", "\x1b", "\xff", "\xef\xbf\xbe", "]]>"}) {
    CHECK_FALSE(has(junit, raw));
  }
  CHECK(has(render_markdown(report), "\\<b\\>\\&\"\\|"));
}

TEST_CASE("JUnit has a case for each expectation, and missing proof is no pass") {
  DrillRecord record = records::record();
  CHECK(
      has(render_junit(make_report(record)), R"(tests="6" failures="0" errors="0" time="70.000")"));
  canaries(record).unchecked = 1;
  canaries(record).longest_pause = 1s;
  CHECK(has(render_junit(make_report(record)), R"(tests="6" failures="2" errors="1")"));
  CHECK(has(render_junit("damaged"), R"(tests="1" failures="0" errors="1")"));
}

TEST_CASE("colour changes nothing but the colour") {
  const std::string report = make_report(records::record());
  std::string text = render_text(report, true);
  CHECK(has(text, "\x1b[32mPASSED\x1b[0m"));
  for (size_t at = text.find('\x1b'); at != std::string::npos; at = text.find('\x1b')) {
    text.erase(at, text.find('m', at) + 1 - at);
  }
  CHECK(text == render_text(report, false));
}

TEST_CASE("a report with any field of a wrong type is still rendered") {
  using Json = nlohmann::json;
  const Json good = Json::parse(make_report(records::record()));
  for (const char* path : {"", "/number", "/title", "/verdict", "/began_ms", "/reasons", "/lines",
                           "/lines/0", "/lines/0/label", "/pools", "/pools/0", "/pools/0/verdict",
                           "/pools/0/clients", "/pools/0/expectations/0"}) {
    for (const Json& wrong :
         {Json(), Json(-1e300), Json(UINT64_MAX), Json("é"), Json::array({1})}) {
      Json json = good;
      json[Json::json_pointer(path)] = wrong;
      const std::string report = json.dump();
      CHECK(render_text(report, true).ends_with("\n"));
      CHECK(render_markdown(report).ends_with("\n"));
      CHECK(render_junit(report).ends_with("</testsuites>\n"));
      CHECK(read_summary(make_report(records::record(), report)));
    }
  }
  CHECK(has(render_text(std::string(100'000, '['), false), "damaged"));
}

TEST_CASE("a report of 256 pools that all lost writes stays within its bound") {
  DrillRecord record = records::record();
  canaries(record).lost = 100;
  canaries(record).lost_writes.assign(20, {std::string(200, 'k'), std::string(200, 'c'), 0});
  record.pools.assign(256, PoolRecord(record.pools[0]));
  const std::string report = make_report(record);
  CHECK(report.size() <= limits::kMaxReportBytes);
  CHECK(read_summary(report).value_or(ReportSummary{}).verdict == Verdict::kFailed);
}

TEST_CASE("numbers are rounded, but never to nothing or to all") {
  CHECK(wording::percent(0) == "0 %");
  CHECK(wording::percent(1e-7) == "0.00001 %");
  CHECK(wording::percent(0.015) == "1.5 %");
  CHECK(wording::percent(0.9999) == "over 99 %");
  CHECK(wording::percent(1) == "100 %");
  CHECK(wording::time_us(310) == "0.31 ms");
  CHECK(wording::time_us(100'000) == "100 ms");
}

std::string numbered_report(uint64_t number, size_t padding = 0) {
  return nlohmann::json{{"format", 1},
                        {"number", number},
                        {"verdict", "passed"},
                        {"scenario", std::string(padding, ' ')}}
      .dump();
}

TEST_CASE("a store keeps the newest reports, by number and by size") {
  ReportStore store;
  for (uint64_t number = 1; number <= 120; ++number)
    REQUIRE(store.keep(numbered_report(number)).ok());
  CHECK(store.offer().size() == ReportStore::kMaxReports);
  CHECK(store.find(20) == nullptr);
  CHECK_FALSE(store.lacks(20));
  for (uint64_t number = 121; number <= 130; ++number) {
    REQUIRE(store.keep(numbered_report(number, 1'000'000)).ok());
  }
  CHECK(store.offer().size() == 8);
  CHECK(store.highest_number() == 130);
  CHECK(store.list().starts_with(R"({"drills":[{"number":130,)"));
}

TEST_CASE("a store refuses what is no report, and replaces an abandoned drill by its report") {
  ReportStore store;
  for (const std::string& wrong :
       {std::string("{}"), numbered_report(0), numbered_report(UINT64_MAX),
        numbered_report(1, limits::kMaxReportBytes)}) {
    CHECK_FALSE(store.keep(wrong).ok());
  }
  REQUIRE(store.keep(abandoned_report({.number = 3, .title = "cut"})).ok());
  CHECK(store.offer().empty());
  CHECK(store.lacks(3));
  REQUIRE(store.keep(numbered_report(3)).ok());
  CHECK_FALSE(store.lacks(3));
}

}  // namespace
}  // namespace quorate::drill
