#include "backends/redis/info.h"

#include <doctest/doctest.h>

namespace quorate::redis {

TEST_CASE("the fields of INFO are found by their whole names, with or without the framing") {
  Info info("=99\r\ntxt:run_id:a:b\r\nasync_loading:1\r\nsecond_repl_offset:-1\r\n");
  info.add("run_id:c\nmodule:name=x\nmodule:name=y\ndb0:keys=3,expires=1\ndb7:keys=4");
  CHECK(info["run_id"] == "a:b");
  CHECK(info["loading"].empty());
  CHECK(info.number("async_loading") == 1);
  CHECK(info.number("second_repl_offset") == 0);
  CHECK(info.modules().size() == 2);
  CHECK(info.keys() == 7);
  CHECK(info_attribute("failed_calls=1,calls=2", "calls") == "2");
}

}  // namespace quorate::redis
