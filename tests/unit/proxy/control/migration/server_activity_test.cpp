// What the counters of INFO tell about changes that CLIENT TRACKING does not report.
#include "proxy/control/migration/server_activity.h"

#include <doctest/doctest.h>

namespace quorate::control {
namespace {

/// Returns what a server has done that had the counters `before`, and now has `after`.
ServerActivity::Changes activity_between(const std::string& before, const std::string& after) {
  ServerActivity activity;
  const ServerActivity::Changes first = activity.look(redis::Info(before));
  CHECK((!first.streams && !first.functions && first.reset.empty() && !first.has_evicted));
  return activity.look(redis::Info(after));
}

ServerActivity::Changes activity_of(const std::string& command) {
  const std::string field = "cmdstat_" + command;
  return activity_between(field + ":calls=1,usec=5\r\n", field + ":calls=2,usec=9\r\n");
}

TEST_CASE("commands that tracking reports, and reads, are no activity") {
  for (const char* command :
       {"set", "xadd", "xinfo|groups", "xpending", "function|list", "config|get"}) {
    const ServerActivity::Changes changes = activity_of(command);
    CHECK_FALSE((changes.groups || changes.streams || changes.functions || !changes.reset.empty()));
  }
}

TEST_CASE("consumer groups, unknown commands of streams, and libraries are noticed") {
  for (const char* command : {"xreadgroup", "xack", "xgroup|setid"})
    CHECK((activity_of(command).groups && !activity_of(command).streams));
  for (const char* command : {"xgroup|create", "xsetid", "xnew"})
    CHECK(activity_of(command).streams);
  CHECK(activity_of("function|load").functions);
  CHECK_FALSE(activity_between("", "cmdstat_xack:calls=0,rejected_calls=1\r\n").groups);
}

TEST_CASE("a flush, a swap and a reset of the counters make the copies useless") {
  for (const char* command : {"flushall", "flushdb", "swapdb", "config|resetstat"})
    CHECK(activity_of(command).reset != "");
  const std::string reset = "cmdstat_config|resetstat:calls=1\r\ntotal_commands_processed:";
  CHECK(activity_between(reset + "90\r\n", reset + "3\r\n").reset != "");
  CHECK(activity_between(reset + "90\r\n", reset + "93\r\n").reset == "");
}

TEST_CASE("only new evictions count") {
  CHECK(activity_between("evicted_keys:4\r\n", "evicted_keys:5\r\n").has_evicted);
  CHECK_FALSE(activity_between("evicted_keys:4\r\n", "evicted_keys:4\r\n").has_evicted);
}

}  // namespace
}  // namespace quorate::control
