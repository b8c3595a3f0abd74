// When a host with a long run queue counts as overloaded.
#include "proxy/control/incidents/host_load.h"

#include <doctest/doctest.h>

namespace quorate::control {
namespace {

bool is_overloaded_after(HostLoad& load, int seconds, int delay_ms, double threads_per_core) {
  for (int tick = 0; tick < 10 * seconds; ++tick) {
    load.on_tick(std::chrono::milliseconds(delay_ms), [=] { return threads_per_core; });
  }
  return load.is_overloaded();
}

TEST_CASE("a host is overloaded while its run queue is long and the proxy runs late") {
  HostLoad load;
  CHECK_FALSE(is_overloaded_after(load, 60, 0, 10));
  CHECK_FALSE(is_overloaded_after(load, 60, 5, 3));
  CHECK_FALSE(is_overloaded_after(load, 4, 5, 10));
  CHECK(is_overloaded_after(load, 2, 5, 10));
  CHECK(is_overloaded_after(load, 4, 0, 0));
  CHECK_FALSE(is_overloaded_after(load, 2, 0, 0));
}

}  // namespace
}  // namespace quorate::control
