// The page of a report that is hostile or damaged. tests/integration/status/page_test.py shows real
// reports in a browser.

#include <doctest/doctest.h>

#include <string>

#include <nlohmann/json.hpp>

#include "proxy/drill/report/report.h"

namespace quorate::drill {

namespace {

nlohmann::json report_with_every_field() {
  return nlohmann::json::parse(R"({
    "number": 7, "title": "t", "by": "b", "verdict": "failed", "reasons": ["r"], "scenario": "s",
    "began_ms": 1000000, "ended_ms": 1010000, "lines": [{"label": "l", "text": "t"}],
    "windows": [{"what": "w", "began_ms": 1002000, "ended_ms": 1007000}],
    "events": [{"time_ms": 1002500, "last_ms": 1002504, "text": "t", "pool": "", "proxies": 1,
                "seen": [{"proxy": "a"}]}],
    "pools": [{
      "name": "p", "consistency": "async", "plan": "p", "verdict": "failed",
      "expectations": [{"wanted": "w", "found": "f", "outcome": "passed"}],
      "writes_lost": [{"count": 2, "keys": ["k"], "file": "f", "proxy": "a"}],
      "clients": {
        "commands": 9, "during": {"commands": 1204331, "p50_us": 300, "p99_us": 2700000},
        "worst": [{"name": "n", "address": "a", "proxy": "a", "longest_us": 75000}],
        "series": [{"time_ms": 1000000, "length_ms": 500, "commands": 50, "p99_us": 900},
                   {"time_ms": 1000500, "length_ms": 2000, "commands": 100, "p99_us": 0}]},
      "canaries": {"lost": 3, "violation": "v",
                   "lost_writes": [{"command": "c", "acknowledged_ms": 1001990}]}}]})");
}

bool page_has(const std::string& page, const char* text) {
  return page.find(text) != std::string::npos;
}

}  // namespace

TEST_CASE("a plot shows rates over the drill's time, and shades the fault") {
  const std::string page = report_page(report_with_every_field().dump());
  CHECK(page_has(page, R"(<rect class="fault" x="20.00" width="50.00")"));
  CHECK(page_has(page, R"(d="M0.00 0.0H5.00V50.0H25.00")"));  // 100 a second, then 50
  for (const char* text : {"1,204,331", "0.3 ms", "75 ms", "2.7 s", "the first 1 of 3"}) {
    CHECK_MESSAGE(page_has(page, text), text);
  }
}

TEST_CASE("no value of a report becomes markup or breaks the page") {
  const nlohmann::json whole = report_with_every_field();
  const nlohmann::json leaves = whole.flatten();
  const auto values =
      nlohmann::json::parse(R"(["\"'><hostile>\u001b", null, -1, 0, 1e308, [1], {"a": 1}])");
  for (const auto& leaf : leaves.items()) {
    for (const nlohmann::json& value : values) {
      nlohmann::json report = whole;
      report[nlohmann::json::json_pointer(leaf.key())] = value;
      const std::string page = report_page(report.dump());
      INFO(leaf.key(), " = ", value.dump());
      for (const char* text : {"<hostile", "'>", "\x1b", "nan%", "inf%", "Vnan", "Hnan"}) {
        CHECK_FALSE(page_has(page, text));
      }
      CHECK(page.size() < 40'000);
    }
  }
}

TEST_CASE("bytes that are no report give a page without content") {
  for (const std::string& text : {std::string(), std::string("\xff"), std::string("[1]"),
                                  std::string(200'000, '[') + std::string(200'000, ']')}) {
    CHECK(report_page(text).ends_with("</html>\n"));
  }
}

}  // namespace quorate::drill
