// Tests commands that an untrusted proxy forwards: valid commands pass, and forged commands fail.
#include <doctest/doctest.h>

#include "backends/redis/replicated_command.h"

namespace quorate::redis {
namespace {

/// Forwards the command with the first `from` in its bytes replaced by `to`.
bool passes_check(bool in_transaction, const std::vector<std::string_view>& words,
                  std::string_view from = "", std::string_view to = "") {
  ReplicatedCommand command;
  const wire::CommandSpec& spec = *wire::look_up_command(words).spec;
  if (in_transaction) command.begin_transaction();
  REQUIRE_FALSE((in_transaction ? command.add_to_transaction(spec, words, "p")
                                : command.assign(spec, words, "p")));
  std::string bytes;
  command.encode(bytes);
  bytes.replace(bytes.find(from), from.size(), to);
  return command.decode(bytes) && command.is_allowed_to_clients();
}

}  // namespace

TEST_CASE("a forwarded command must be one that a client could have sent") {
  for (const bool queued : {false, true}) {
    CHECK(passes_check(queued, {"INCR", "k"}));
    CHECK(passes_check(queued, {"HSCAN", "k", "7"}));
    CHECK(passes_check(queued, {"BLPOP", "k", "0"}));
    CHECK(passes_check(queued, {"GEORADIUS", "k", "0", "0", "1", "m"}));
    CHECK_FALSE(passes_check(queued, {"ZPOPMIN", "SYNC"}, "ZPOPMIN", "FLUSHDB"));
    CHECK_FALSE(passes_check(queued, {"APPEND", "k", "other"}, "APPEND", "RENAME"));
    CHECK_FALSE(passes_check(queued, {"DEL", "xq:f:1"}, "xq:", "~q:"));
  }
  CHECK(passes_check(true, {"PUBLISH", "c", "m"}));
  CHECK_FALSE(passes_check(true, {"PUBLISH", "c", "m"}, "P3", "N3"));
  CHECK_FALSE(passes_check(false, {"LLEN", "k"}, "LLEN", "LPOP"));
  CHECK_FALSE(passes_check(true, {"RPUSH", "k", "v", "N1", "FLUSHALL"}, "N5", "N3"));
}

}  // namespace quorate::redis
