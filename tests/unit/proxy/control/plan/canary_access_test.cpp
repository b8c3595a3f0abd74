#include "proxy/control/plan/canary_access.h"

#include <doctest/doctest.h>

namespace quorate::control {
namespace {

using std::chrono::seconds;

RunningDrill drill_for_pass() {
  return {.number = 1,
          .began_ms = 1'000'000,
          .ends_ms = 1'300'000,
          .secret_hash = wire::sha256_hex("open")};
}

TEST_CASE(
    "canary pass: the secret lasts a minute longer than its drill, and the keys much longer") {
  const RunningDrill running = drill_for_pass();
  CanaryAccess pass;
  CHECK_FALSE(pass.update(std::nullopt, false, seconds(999)));
  CHECK_FALSE(pass.plan().accepts(""));
  CHECK_FALSE(pass.plan().may_have_keys(seconds(999)));
  CHECK(pass.update(running, false, seconds(1000)));
  CHECK_FALSE(pass.update(running, false, seconds(1100)));
  CHECK_FALSE(pass.update(std::nullopt, false, seconds(1159)));
  CHECK(pass.plan().accepts("open"));
  CHECK(pass.update(std::nullopt, false, seconds(1160)));
  CHECK_FALSE(pass.plan().accepts("open"));
  CHECK(pass.plan().may_have_keys(seconds(2199)));
  CHECK_FALSE(pass.plan().may_have_keys(seconds(2200)));
}

TEST_CASE("canary pass: an old drill from the log gets no extra minute") {
  CanaryAccess pass;
  pass.update(drill_for_pass(), false, seconds(9000));
  CHECK(pass.update(std::nullopt, false, seconds(9000)));
  CHECK_FALSE(pass.plan().may_have_keys(seconds(9000)));
}

TEST_CASE("canary pass: the secret ends although the map stands still") {
  CanaryAccess pass;
  pass.update(drill_for_pass(), false, seconds(1000));
  pass.update(drill_for_pass(), false, seconds(1300));
  CHECK_FALSE(pass.update(drill_for_pass(), false, seconds(1359)));
  CHECK(pass.update(drill_for_pass(), false, seconds(1360)));
  CHECK_FALSE(pass.update(drill_for_pass(), false, seconds(1361)));
  CHECK_FALSE(pass.plan().is_running());
}

TEST_CASE("canary pass: a finished drill leaves no keys to hide, but an abandoned one does") {
  CanaryAccess pass;
  pass.update(drill_for_pass(), false, seconds(1000));
  pass.update(std::nullopt, true, seconds(1060));
  CHECK_FALSE(pass.plan().may_have_keys(seconds(1060)));

  pass.update(
      RunningDrill{.number = 2, .began_ms = 1'100'000, .ends_ms = 1'200'000, .secret_hash = "2"},
      false, seconds(1100));
  pass.update(
      RunningDrill{.number = 3, .began_ms = 1'150'000, .ends_ms = 1'450'000, .secret_hash = "3"},
      false, seconds(1150));
  pass.update(std::nullopt, true, seconds(1210));
  CHECK(pass.plan().may_have_keys(seconds(1899)));
  CHECK_FALSE(pass.plan().may_have_keys(seconds(1900)));
}

}  // namespace
}  // namespace quorate::control
