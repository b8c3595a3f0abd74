#include "proxy/cli/drill/scenario_file.h"

#include <doctest/doctest.h>

#include <chrono>
#include <filesystem>
#include <string>
#include <utility>

#include "proxy/cli/drill/drill_environment.h"
#include "proxy/cli/drill/drill_targets.h"
#include "proxy/cli/drill/drill_values.h"
#include "proxy/cli/drill/fleet_reader.h"
#include "proxy/config/substitution.h"

namespace quorate::cli {
namespace {

/// Returns "LINE:COLUMN: message" for each error.
std::string errors_in(const std::string& text) {
  const auto read = read_scenario(text, "d.toml");
  std::string all;
  if (read.ok()) return all;
  for (const config::Diagnostic& error : read.error()) {
    all += std::to_string(error.line) + ":" + std::to_string(error.column) + ": " + error.message +
           "\n";
  }
  return all;
}

TEST_CASE("every example in conf/drills is valid, and means the same when it is written again") {
  int examples = 0;
  for (const auto& entry : std::filesystem::directory_iterator(QUORATE_SOURCE_DIR "/conf/drills")) {
    const std::string text = config::read_file(entry.path(), 1 << 20).value();
    REQUIRE(errors_in(text) == "");
    const drill::Scenario first = read_scenario(text, "").value();
    const drill::Scenario second = read_scenario(drill::scenario_toml(first), "").value();
    CHECK(first.steps == second.steps);
    CHECK(first.abort_if == second.abort_if);
    CHECK(first.pool_hypotheses.size() == second.pool_hypotheses.size());
    CHECK(drill::scenario_toml(first) == drill::scenario_toml(second));
    ++examples;
  }
  CHECK(examples >= 4);
}

TEST_CASE("a command keeps every character on its way through a report") {
  const std::string command = "echo \"a\\b\" '${env:X}'\n\t\x7f \xc2\x85 \xe2\x80\x8b \xc3\xa9";
  const drill::Scenario scenario{.steps = {{.kind = drill::Step::Kind::kCommand,
                                            .fault = {.length = std::chrono::milliseconds(1500)},
                                            .run = command}}};
  CHECK(read_scenario(drill::scenario_toml(scenario), "").value().steps == scenario.steps);
}

TEST_CASE("a drill file's errors come at once, with their places and the nearest key") {
  CHECK(errors_in(R"([hypothesis]
lost_write = 0
errors = 1
[limits]
abort_if = ["eror > 1%"]
[[step]]
backend = "a:1"
slow = "0s"
fro = "1s"
)") == R"(2:1: unknown key "lost_write" in [hypothesis]; did you mean "lost_writes"?
3:10: expected a string such as "0.1%", not a whole number
5:13: unknown metric "eror"; did you mean "errors"?
8:8: 0s must be whole milliseconds, and at least 1ms
9:1: unknown key "fro" in [[step]]; did you mean "for"?
)");
}

TEST_CASE("a step whose keys do not fit together is an error") {
  const std::pair<const char*, const char*> cases[] = {
      {"", "needs one of backend"},
      {"run = 'x'\nfrozen = true", "needs one of backend"},
      {"zone = 'x'\nleader = true", "only one of backend"},
      {"zone = 'x'\ndead = true\nfrozen = true", "only one of dead"},
      {"backend = 'a'\ncorrupt = true\nrollback = true", "only one of dead"},
      {"zone = 'x'\ncorrupt = true", "corrupt and rollback need a backend"},
      {"backend = 'a'\nrollback = true\nrun = 'x'", "neither clients nor run"},
      {"proxy = 'a'\nslow = '1s'", "need a backend"},
      {"cut = ['a', 'b']\nclients = '5%'", "only some clients"},
      {"zone = 'x'\nundo = 'y'", "need run"},
      {"pause = '1s'\nzone = 'x'", "a step of its own"},
      {"pause = '1s'", "no [[step]] with a fault"},
      {"cut = ['a']", "two sides"},
      {"cut = [['a', 'b'], 'a']", "both sides"},
      {"cut = ['a', 'b']\nfrozen = true", "a cut is not"},
      {"backend = []", "the list is empty"},
      {"backend = 'a'\nflaky = 'nan%'", "not a share"},
      {"backend = 'a'\nfor = '2h'", "too long"},
      {"run = \"a\\u0000b\"", "without NUL"}};
  for (const auto& [keys, words] : cases) {
    const std::string errors = errors_in(std::string("[[step]]\n") + keys);
    CAPTURE(errors);
    CHECK(errors.find(words) != std::string::npos);
  }
}

TEST_CASE("an abort condition is read as it is written") {
  for (const char* text : {"errors > 1%", "errors > 10", "unknown > 0.5%", "lost > 0",
                           "pause > 500ms", "p99 > 250us"}) {
    CHECK(written(parse_abort_condition(text).value()) == text);
  }
  CHECK(written(parse_abort_condition("errors>1 %").value()) == "errors > 1%");
  for (const char* text : {"errors", "errors >= 1%", "errors < 1%", "lost > 1%", "pause > 5",
                           "errors > -1", "errors > 101%", "> 1"}) {
    CHECK_FALSE(parse_abort_condition(text).ok());
  }
}

TEST_CASE("a backend's name stands for its address, unless two servers have that name") {
  const drill::FleetSnapshot fleet{
      .pools = {
          {.backends = {{.address = "h:1", .name = "one"}, {.address = "h:2", .name = "c"}}},
          {.backends = {{.address = "h:3", .name = "c"}, {.address = "h:4", .name = "h:1"}}}}};
  drill::Step step{.fault = {.backends = {"one", "h:1", "h:3"}}};
  CHECK(!resolve_targets(step, fleet));
  CHECK(step.fault.backends == std::vector<std::string>{"h:1", "h:3"});
  step.fault.backends = {"c"};
  CHECK(resolve_targets(step, fleet) == R"("c" is the name of h:2 and h:3; use an address)");
}

TEST_CASE("canaries reach a wildcard at the proxy's host, and a local listener only from there") {
  CHECK(reachable_address("0.0.0.0:6380", "10.0.0.2:9180", false) == "10.0.0.2:6380");
  CHECK(reachable_address("0.0.0.0:6380", "localhost:9180", true) == "127.0.0.1:6380");
  CHECK(reachable_address("[::]:6380", "127.0.0.1:9180", true) == "[::1]:6380");
  CHECK(reachable_address("unix:/run/q", "127.0.0.1:9180", true) == "unix:/run/q");
  CHECK(reachable_address("unix:/run/q", "10.0.0.2:9180", false) == "");
  CHECK(reachable_address("127.0.0.1:6380", "10.0.0.2:9180", false) == "");
}

TEST_CASE("a report never has the password of an endpoint") {
  CHECK(public_url("redis://user:p@ss@host:6379/0?password=x") == "redis://host:6379/0");
  CHECK(public_url(":secret@host:6379") == "host:6379");
  CHECK(public_url("redis://host:6379") == "redis://host:6379");
}

}  // namespace
}  // namespace quorate::cli
