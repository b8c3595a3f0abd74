#include "proxy/drill/canary_pass.h"

#include <doctest/doctest.h>

namespace quorate::drill {
namespace {

using std::chrono::seconds;

RunningDrill drill_for_pass() { return {.number = 1, .began_ms = 1'000'000, .ends_ms = 1'300'000}; }

TEST_CASE(
    "canary pass: the secret lasts a minute longer than its drill, and the keys much longer") {
  const RunningDrill running = drill_for_pass();
  CanaryPass pass;
  CHECK_FALSE(pass.update(std::nullopt, seconds(999)));
  CHECK_FALSE(pass.plan().accepts(""));
  CHECK_FALSE(pass.plan().may_have_keys(seconds(999)));
  CHECK(pass.update(running, seconds(1000)));
  CHECK_FALSE(pass.update(running, seconds(1100)));
  CHECK_FALSE(pass.update(std::nullopt, seconds(1159)));
  CHECK(pass.plan().accepts(secret_text(running.secret)));
  CHECK(pass.update(std::nullopt, seconds(1160)));
  CHECK_FALSE(pass.plan().accepts(secret_text(running.secret)));
  CHECK(pass.plan().may_have_keys(seconds(2199)));
  CHECK_FALSE(pass.plan().may_have_keys(seconds(2200)));
}

TEST_CASE("canary pass: an old drill from the log gets no extra minute") {
  CanaryPass pass;
  pass.update(drill_for_pass(), seconds(9000));
  CHECK(pass.update(std::nullopt, seconds(9000)));
  CHECK_FALSE(pass.plan().may_have_keys(seconds(9000)));
}

}  // namespace
}  // namespace quorate::drill
