// The records of busy scripts in the map.
#include "consensus/cluster/busy_scripts.h"

#include "tests/unit/consensus/cluster/maps.h"

namespace quorate::cluster {
namespace {

TEST_CASE("an operator allows one script, and the record goes with its last script") {
  ClusterMap map{.cluster_version = 3};
  done(map, NoteBusyScripts{{.id = 1, .pool = "p", .patterns = {{"f"}, {"g"}}}});
  check_refused(map, AllowScript{"other", "f"}, "no such refused script");
  done(map, AllowScript{"p", "f"});
  CHECK(map.busy_scripts.at(0).patterns == std::vector<ScriptPattern>{{"g"}});
  done(map, AllowScript{"p", "g"});
  CHECK(map.busy_scripts.empty());
}

TEST_CASE("a record of busy scripts is bounded") {
  const BusyScripts record{.patterns = std::vector<ScriptPattern>(kMaxScriptPatterns + 1)};
  check_refused({.cluster_version = 3}, NoteBusyScripts{record}, "too long");
}

TEST_CASE("in a full list a wait gives way first, and then the oldest refusal") {
  std::vector<BusyScripts> records;
  for (uint64_t id = 1; id <= kMaxBusyScripts; ++id) put(records, {.id = id});
  records[7].wait_until_ms = 1;
  put(records, {.id = 1000});
  CHECK(records.front().id == 1);
  CHECK(std::ranges::all_of(records, &BusyScripts::refuses));
  put(records, {.id = 1001});
  CHECK(records.front().id == 2);
  CHECK(records.size() == kMaxBusyScripts);
}

}  // namespace
}  // namespace quorate::cluster
