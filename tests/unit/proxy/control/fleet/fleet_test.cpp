#include <doctest/doctest.h>

#include <string>
#include <vector>

#include <nlohmann/json.hpp>

#include "proxy/control/fleet/fleet_stats.h"
#include "proxy/control/fleet/server_history.h"
#include "proxy/control/fleet/stats_reporter.h"
#include "proxy/control/fleet/stats_table.h"
#include "proxy/control/fleet/traffic_history.h"
#include "proxy/control/fleet/voter_answers.h"

namespace quorate::control {

namespace {

base::Instant fleet_ms(int ms) { return base::Instant(std::chrono::milliseconds(ms)); }

template <class Histogram>
TrafficCounts steady_counts(uint64_t rate, int ms) {
  Histogram latency;
  latency.record(std::chrono::milliseconds(ms), rate);
  return TrafficCounts::within(1, rate, 0, 0, latency);
}

/// A proxy whose pool "p" gets `rate` commands a second, which all take `ms`.
FleetStats steady_proxy(const std::string& name, uint64_t rate, int ms, int backends = 1) {
  Traffic traffic;
  for (const auto kind : {Traffic::Kind::kPool, Traffic::Kind::kAllKeys})
    traffic.entries[{kind, "p"}] = steady_counts<link::FineHistogram>(rate, ms);
  for (int i = 0; i < backends; ++i) {
    traffic.entries[{Traffic::Kind::kBackend, "p", std::to_string(i), "s"}] =
        steady_counts<link::LatencyHistogram>(rate, ms);
  }
  traffic.entries[{Traffic::Kind::kLargeKey, "p", "key", "get", rate}] = {};
  return {.proxies = {proxy_stats_of(name, traffic)}, .traffic = traffic};
}

StatsReport first_report(const FleetStats& own) {
  return StatsReporter().report(1, own.proxies[0], own.traffic, {}).value_or(StatsReport());
}

FleetStats fleet_at(StatsTable& table, int ms) {
  cluster::ClusterMap map;
  map.members[cluster::MemberId{2}].name = "b";
  table.expire(fleet_ms(ms));
  return table.with_members(table.with_observers(steady_proxy("a", 900, 1)), map, fleet_ms(ms));
}

std::string missing_names(const FleetStats& fleet) {
  std::string names;
  for (const MissingProxy& one : fleet.missing) names += one.name;
  return names;
}

}  // namespace

TEST_CASE(
    "a restricted observer invents no pool, and large stats reach the members without details") {
  FleetStats stats;
  stats.traffic.entries[{Traffic::Kind::kPool, "p"}] = {};
  StatsReport invented{{.name = "x", .slow_pool = "p"}, encode_traffic(stats.traffic)};
  REQUIRE(restrict_report(invented, cluster::ClusterMap(), {}));
  CHECK(invented.proxy.slow_pool.empty());
  CHECK(decode_traffic(invented.pools)->entries.empty());

  for (int i = 0; i < 6'000; ++i)
    stats.traffic
        .entries[{Traffic::Kind::kBackend, "p", std::to_string(i), std::string(200, 'a')}] = {};
  CHECK(std::get<FleetStats>(*decode_stats(encode_for_members(stats))).traffic.entries.size() == 1);
}

TEST_CASE("fleet: percentiles are those of all commands, and a new report replaces the last one") {
  StatsTable table;
  table.on_member("b", steady_proxy("b", 1000, 1), {});
  table.on_report(1, first_report(steady_proxy("x", 100, 2000)), {});
  Stats stats = fleet_at(table, 0).traffic.of_pool("p");
  CHECK(stats.rate == 2000);
  CHECK(stats.p50_us.value_or(0) < 1100);
  CHECK(stats.p99_us.value_or(0) > 1'900'000);

  table.on_report(1, first_report(steady_proxy("x", 10, 2000)), {});
  const FleetStats fleet = fleet_at(table, 0);
  stats = fleet.traffic.of_backend("p", "0", "s");
  CHECK(stats.rate == 1910);
  CHECK(stats.p99_us.value_or(0) < 1100);
  CHECK(fleet.proxies.back().slow_pool == "p");
  const auto large = fleet.traffic.top_keys(Traffic::Kind::kLargeKey, "p", 20);
  REQUIRE(large.size() == 1);
  CHECK(large[0]->first.number == 1000);
}

TEST_CASE("fleet: a silent proxy is missing, and an observer that has ended is not") {
  StatsTable table;
  StatsReport last = first_report(steady_proxy("y", 1, 1));
  table.on_member("b", steady_proxy("b", 1, 1), {});
  table.on_report(1, first_report(steady_proxy("x", 1, 1)), {});
  table.on_report(2, last, {});
  CHECK(fleet_at(table, 0).missing.empty());
  last.proxy.has_ended = true;
  table.on_report(2, last, {});
  CHECK(fleet_at(table, 1000).missing.empty());
  const FleetStats fleet = fleet_at(table, 3000);
  CHECK(missing_names(fleet) == "bx");
  CHECK(encode_traffic(fleet.traffic) == encode_traffic(steady_proxy("a", 900, 1).traffic));
  CHECK(missing_names(fleet_at(table, 601'000)) == "b");
}

TEST_CASE("fleet: a damaged report leaves nothing in the sum, and the sum stays readable") {
  const std::string whole = encode_stats(first_report(steady_proxy("x", 5, 1)));
  for (size_t i = 0; i < whole.size(); ++i) {
    CHECK(!decode_stats(whole.substr(0, i)));
    std::string bytes = whole;
    bytes[i] = static_cast<char>(~bytes[i]);
    const auto message = decode_stats(bytes);
    if (!message) continue;
    StatsTable table;
    table.on_report(1, std::get<StatsReport>(*message), {});
    const FleetStats fleet = fleet_at(table, 0);
    CHECK(decode_stats(encode_stats(fleet)).has_value());
    CHECK(common::read_json<admin::FleetReply>(common::write_json(reply_of(fleet))).ok());
    table.expire(fleet_ms(3000));
    CHECK(table.with_observers({}).traffic.entries.empty());
  }
}

TEST_CASE("fleet: hundreds of observers share a voter's budget for details") {
  const FleetStats own = steady_proxy("x", 10, 1, 100);
  StatsReporter reporter;
  reporter.on_count({300});
  size_t bytes = 0;
  for (int second = 0; second <= 60; ++second) {
    const auto report = reporter.report(1, own.proxies[0], own.traffic, fleet_ms(1000 * second));
    if (second > 0 && report && report->details) bytes += report->details->size();
  }
  CHECK(300 * bytes / 60 <= StatsReporter::kDetailBytesPerSecond);
  CHECK(300 * bytes / 60 > StatsReporter::kDetailBytesPerSecond / 2);

  // Its next voter hears nothing while the last report may count, and then everything.
  CHECK(!reporter.report(2, own.proxies[0], own.traffic, fleet_ms(63'000)));
  const auto report = reporter.report(2, own.proxies[0], own.traffic, fleet_ms(64'000));
  CHECK((report && report->details));
}

TEST_CASE("fleet: a reader waits for a silent voter only once, and gets no old answer") {
  VoterAnswers answers;
  std::vector<std::string> got;
  const auto ask_at = [&](int ms) {
    answers.on_time(fleet_ms(ms));
    return answers.ask({}, [&got](const std::string& body) { got.push_back(body); }, fleet_ms(ms));
  };
  CHECK(ask_at(0));
  CHECK(!ask_at(100));
  CHECK(got.empty());
  CHECK(ask_at(1000));
  answers.on_answer({{}, "news"}, fleet_ms(1000));
  for (const int ms : {2000, 3000, 4000}) ask_at(ms);
  CHECK(got == std::vector<std::string>{"", "", "", "news", "news", ""});
}

TEST_CASE("fleet: one slow backend of many makes its pool slow") {
  Traffic traffic = steady_proxy("a", 1000, 900).traffic;
  CHECK(slow_pools(traffic).empty());
  traffic.entries[{Traffic::Kind::kBackend, "p", "1", "t"}] =
      steady_counts<link::LatencyHistogram>(1, 1500);
  CHECK(slow_pools(traffic).at(0).backend == "t");
}

TEST_CASE("fleet: the history stays on the clock when calls are late, and ends after ten minutes") {
  TrafficHistory history;
  FleetStats fleet = steady_proxy("a", 10, 1);
  const auto after = [&](int ms) {
    history.add(fleet, fleet_ms(ms));
    return nlohmann::json::parse(history.json(fleet_ms(ms), 9000));
  };
  after(0);
  const auto late = after(3200);
  CHECK(late["pools"]["p"]["requests"] == nlohmann::json{10, 10, 10});
  CHECK(late["end_ms"] == 8800);
  fleet.missing.push_back({"b", ""});
  CHECK(after(4000)["missing"] == nlohmann::json{0, 0, 0, 1});
  CHECK(after(3'600'000)["pools"]["p"]["errors"].size() == TrafficHistory::kSteps);
  fleet = {};
  CHECK(after(3'601'000)["pools"].empty());
}

TEST_CASE("fleet: a server's restart or refusal is a gap in its history") {
  ServerHistory history;
  history.add_reading(read_redis_info("$15\r\nevicted_keys:10\r\n"), 1000);
  history.add_reading(read_redis_info("$15\r\nevicted_keys:50\r\n"), 3000);
  history.add_reading(read_redis_info("$14\r\nevicted_keys:1\r\n"), 5000);
  history.add_reading(read_redis_info("-NOPERM \x1b\r\n"), 7000);
  const auto json = nlohmann::json::parse(history.json(7000));
  CHECK(json["readings"][1]["eviction_rate"] == 20);
  CHECK(json["readings"][2]["eviction_rate"].is_null());
  CHECK(json["info"].dump() == R"({"evictions":1})");
  CHECK(json["read_ms"] == 5000);
  CHECK(json["problem"] == "INFO: -NOPERM \\x1b");
}

}  // namespace quorate::control
