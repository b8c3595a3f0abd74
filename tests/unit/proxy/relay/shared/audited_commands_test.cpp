#include "proxy/relay/shared/audited_commands.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <chrono>
#include <string>

namespace quorate::relay {

TEST_CASE("a flood from ever new hosts makes few records, loses no count, and hides no command") {
  using namespace std::chrono_literals;
  AuditedCommands commands;
  size_t records = 0;
  uint64_t counted = 0;
  const auto take = [&](base::Instant now) {
    const auto due = commands.take(now);
    records += due.size();
    for (const AuditedCommands::Record& record : due) counted += record.count;
    return std::ranges::count(due, "FLUSHALL", &AuditedCommands::Record::command);
  };
  base::Instant now{};
  for (int host = 0; host < 6000; ++host) {
    commands.add({.pool = "p", .command = "FLUSHDB", .user = "u"}, std::to_string(host));
    take(now += 100ms);
  }
  commands.add({.pool = "p", .command = "FLUSHALL", .user = "u"}, "another host");
  CHECK(take(now) == 1);
  take(base::kNever);
  CHECK(counted == 6001);
  CHECK(records <= 12 * (AuditedCommands::kMaxSources + 1));
}

TEST_CASE("beyond the last source, a command keeps its user, and a full list of details says so") {
  AuditedCommands commands;
  for (int host = 0; host < 1000; ++host) {
    const std::string number = std::to_string(host);
    commands.add({.user = host == 500 ? "bob" : "boss", .detail = number}, number);
  }
  const auto due = commands.take(base::kNever);
  CHECK(std::ranges::count(due, "bob", &AuditedCommands::Record::user) == 1);
  const auto shared = std::ranges::max(due, {}, &AuditedCommands::Record::count);
  CHECK(shared.detail.starts_with("16, 17, "));
  CHECK(shared.detail.ends_with(", and more"));
  CHECK(shared.detail.size() < 1024);
}

}  // namespace quorate::relay
