#include "proxy/common/timer.h"

#include <doctest/doctest.h>

#include <chrono>
#include <memory>
#include <string>

namespace quorate::common {

TEST_CASE("a timer may be restarted or destroyed in its callback, and stays silent once closed") {
  uv_loop_t loop{};
  auto timer = std::make_unique<Timer>(&loop);
  uv_loop_init(&loop);
  std::string calls;
  timer->start({}, [&calls] { calls += "replaced "; });
  timer->start({}, [&] {
    timer->repeat({}, std::chrono::milliseconds(1), [&] {
      timer.reset();
      calls += "second ";
      call_later(&loop, {}, [&calls] { calls += "later"; });
    });
    calls += "first ";
  });
  Timer closed(&loop);
  closed.start({}, [&calls] { calls += "closed "; });
  closed.start_at(base::kNever, {});
  CHECK_FALSE(closed.is_active());
  closed.close();
  closed.start({}, [&calls] { calls += "closed "; });
  uv_run(&loop, UV_RUN_DEFAULT);
  CHECK(calls == "first second later");
  CHECK(uv_loop_close(&loop) == 0);
}

}  // namespace quorate::common
