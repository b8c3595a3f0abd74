#include "proxy/control/persistence/power_failure_cost.h"

#include <doctest/doctest.h>

namespace quorate::control {
namespace {

TEST_CASE("the cost of a power failure is that of the weakest shard") {
  using Mode = cluster::Consistency;
  using enum cluster::Persistence;
  const auto check = [](Mode mode, const std::vector<Copy>& copies, std::string_view end) {
    const std::string line = power_failure_cost("p", cluster::Protocol::kRedis, mode, {}, copies);
    CHECK_MESSAGE(line.ends_with(end), line);
  };
  check(Mode::kAll, {{"a", kNone}, {"a", kAlways}}, "p no acknowledged write (appendfsync always)");
  check(Mode::kAsync, {{"a", kSnapshots}, {"a", kAlways}}, "(save)");
  check(Mode::kAll, {{"a", kAlways}, {"b", kEverySecond}}, "(appendfsync everysec)");
  check(Mode::kNone, {{"a", kNone}}, "no server has save or appendonly");
  check(Mode::kNone, {{"a", kNone}, {"b", kAlways}}, "that have neither save nor appendonly");
  check(Mode::kNone, {{"a", kUnknown}, {"b", kAlways}}, "not known here");
  check(Mode::kNone, {}, "not known here");
  check(Mode::kQuorum, {{"a", kAlways}, {"b", kAlways}}, "(appendfsync always)");
  check(Mode::kQuorum, {{"a", kAlways}, {"b", kEverySecond}}, "wait for quorate pool recover");
}

}  // namespace
}  // namespace quorate::control
