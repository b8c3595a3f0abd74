// Tests commands that an untrusted proxy forwards: valid commands pass, and forged commands fail.
#include <doctest/doctest.h>

#include "backends/redis/quorum/quorum_command.h"

namespace quorate::redis {
namespace {

/// Forwards the command with the first `from` in its bytes replaced by `to`.
bool passes_check(bool in_transaction, const std::vector<std::string_view>& words,
                  std::string_view from = "", std::string_view to = "") {
  QuorumCommand command;
  const wire::CommandSpec& spec = *wire::look_up_command(words).spec;
  TransactionBuilder transaction;
  REQUIRE_FALSE(
      (in_transaction ? transaction.add(spec, words, "p") : command.assign(spec, words, "p")));
  std::string bytes;
  (in_transaction ? transaction.command() : command).encode(bytes);
  bytes.replace(bytes.find(from), from.size(), to);
  return command.decode(bytes) && is_allowed_to_clients(command);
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

TEST_CASE("a forwarded command of several keys is checked like any other") {
  for (const bool queued : {false, true}) {
    CHECK(passes_check(queued, {"MSET", "a", "1", "b", "2"}));
    CHECK_FALSE(passes_check(queued, {"MSET", "a", "1", "xq:t:0", "2"}, "xq:", "~q:"));
    CHECK_FALSE(passes_check(queued, {"MSET", "a", "1", "b", "2"}, "MSET", "SORT"));
  }
  CHECK(passes_check(false, {"LMOVE", "a", "b", "LEFT", "LEFT"}));
  CHECK_FALSE(passes_check(false, {"LMOVE", "a", "b", "LEFT", "LEFT"}, "LEFT", "DOWN"));
}

TEST_CASE("a transaction is refused if the pieces of one key would not fit a script") {
  for (const std::string_view name : {"DEL", "MSET", "EXISTS", "MGET"}) {
    for (const size_t count : {size_t{1000}, size_t{4000}}) {
      std::vector<std::string_view> words(1 + count, "a");
      words.front() = name;
      const std::vector<std::string_view> other{"MSET", "a", "1", "b", "1"};
      TransactionBuilder exec;
      REQUIRE_FALSE(exec.add(*wire::look_up_command(words).spec, words, "p"));
      REQUIRE_FALSE(exec.add(*wire::look_up_command(other).spec, other, "p"));
      CHECK(exec.end({}, "p").has_value() == (count == 4000));
    }
  }
}

TEST_CASE("a proxy that is no home may forward only the looks of a snapshot") {
  const auto arrives = [](const QuorumCommand& step, bool is_trusted) {
    std::string bytes;
    step.encode(bytes);
    QuorumCommand forwarded;
    return forwarded.decode(bytes) && (is_trusted || is_allowed_to_clients(forwarded));
  };
  const TransactionId id{{1, 1}, 256};
  QuorumCommand look =
      QuorumCommand::make_step(Step::Kind::kRead, std::vector<std::string_view>{"GET", "k"});
  CHECK(arrives(look, false));
  look.set_transaction(id);
  for (const QuorumCommand& step :
       {look, QuorumCommand::make_step({Step::Kind::kLock, id}, {"k"}),
        QuorumCommand::make_step({Step::Kind::kUnlock, id}, {"k"}),
        QuorumCommand::make_step({Step::Kind::kReplace, id}, {"k", "s", "0", "v"}),
        QuorumCommand::make_step({Step::Kind::kAsk, id}, {"~q:t:0", "k"})}) {
    CHECK(arrives(step, true));
    CHECK_FALSE(arrives(step, false));
  }
  for (const Step::Kind kind : {Step::Kind::kCommit, Step::Kind::kRelease, Step::Kind::kRecover}) {
    CHECK_FALSE(arrives(QuorumCommand::make_step({kind, id}, {"~q:t:0", "record"}), true));
  }
}

}  // namespace quorate::redis
