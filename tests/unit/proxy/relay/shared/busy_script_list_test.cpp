#include "proxy/relay/shared/busy_script_list.h"

#include <doctest/doctest.h>

namespace quorate::relay {

TEST_CASE("a script stays allowed if the cluster gets its refusal only afterwards") {
  const cluster::BusyScripts refusal{.id = 7, .pool = "p", .patterns = {{.name = "spin"}}};
  BusyScriptList list;
  list.note(refusal);
  CHECK(list.allow_locally("p", "spin"));
  list.set_agreed({refusal});
  CHECK(list.all().empty());
  REQUIRE(list.local().size() == 1);  // the withdrawal, which the cluster gets next
  CHECK(list.local().front().patterns.empty());
}

TEST_CASE("an operator names a function by its public name, and allows only what a record names") {
  const cluster::BusyScripts refusal{.id = 7, .pool = "p", .patterns = {{.name = "spin"}}};
  CHECK(recorded_script_name({refusal}, public_script_name("spin")) == "spin");
  CHECK(recorded_script_name({refusal}, "OTHER") == "other");
  BusyScriptList list;
  list.note(refusal);
  CHECK(!list.allow_locally("p", "other"));
  CHECK(list.all().size() == 1);
}

}  // namespace quorate::relay
