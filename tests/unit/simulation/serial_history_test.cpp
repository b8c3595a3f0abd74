#include "tests/simulation/quorum/serial_history.h"

#include <doctest/doctest.h>

#include <chrono>
#include <sstream>
#include <string>
#include <vector>

namespace quorate::test {
namespace {

using canary::EventOutcome;

/// Builds a history. Times are milliseconds; a space in a reply stands for a line end.
class Story {
 public:
  /// Commands that end with ';' are a MULTI. The reply "?" is an unknown end, "!" a failure.
  Story& call(int began, int ended, const std::string& commands, const std::string& reply) {
    Call call{.is_multi = commands.ends_with(';'), .began = at(began), .ended = at(ended)};
    std::istringstream all(commands);
    for (std::string command; std::getline(all, command, ';');) {
      std::istringstream words(command);
      call.commands.emplace_back();
      for (std::string word; words >> word;) call.commands.back().push_back(word);
    }
    call.known = reply == "?"   ? EventOutcome::kUnknown
                 : reply == "!" ? EventOutcome::kFailed
                                : EventOutcome::kSucceeded;
    std::istringstream lines(reply);
    for (std::string line; lines >> line;) call.reply += line + "\r\n";
    if (call.is_multi) call.watches.swap(watches_);
    const size_t place = history_.add(call);
    if (commands.starts_with("watch")) watches_.push_back(place);
    return *this;
  }

  Story& as_pipelined() {
    history_.at(history_.calls().size() - 1).is_pipelined = true;
    return *this;
  }

  bool is_legal(bool allows_needless_nil = false) const {
    const SerialHistory::Options options{.skew = std::chrono::milliseconds(5),
                                         .allows_needless_nil = allows_needless_nil};
    return history_.is_serializable(options, 10'000).value();
  }
  const SerialHistory& history() const { return history_; }

 private:
  static base::Instant at(int ms) { return base::Instant(std::chrono::milliseconds(ms)); }

  SerialHistory history_;
  std::vector<size_t> watches_;
};

TEST_CASE("a snapshot shows all of a transaction or nothing") {
  const auto shows = [](const char* reply) {
    return Story()
        .call(0, 9, "mset a (1) b (2)", "+OK")
        .call(1, 2, "get a; get b;", reply)
        .is_legal();
  };
  CHECK(shows("*2 _ _"));
  CHECK(shows("*2 $3 (1) $3 (2)"));
  CHECK_FALSE(shows("*2 $3 (1) _"));
}

TEST_CASE("a call that begins after another one has ended comes after it, on any key") {
  const auto second_read_begins = [](int time) {
    Story story;
    story.call(0, 9, "mset a (1) b (2)", "+OK").call(1, 3, "get a", "$3 (1)");
    return story.call(time, 5, "get b", "_").is_legal();
  };
  CHECK(second_read_begins(2));
  CHECK_FALSE(second_read_begins(4));
}

TEST_CASE("the calls of a pipeline run in their order") {
  Story story;
  story.call(0, 9, "set a (1)", "+OK").call(0, 9, "get a", "_");
  CHECK(story.is_legal());
  CHECK_FALSE(story.as_pipelined().is_legal());
}

TEST_CASE("an unknown end is all or nothing, at any later time; a failure is nothing") {
  const auto later = [](const char* end, const char* reply) {
    Story story;
    story.call(0, 1, "mset a (1) b (2)", end).call(2, 3, "get a", "_");
    return story.call(4, 5, "get a; get b;", reply).is_legal();
  };
  CHECK(later("?", "*2 _ _"));
  CHECK(later("?", "*2 $3 (1) $3 (2)"));
  CHECK_FALSE(later("?", "*2 _ $3 (2)"));
  CHECK_FALSE(later("!", "*2 $3 (1) $3 (2)"));
  CHECK_FALSE(Story().call(0, 1, "exists a", ":1").call(2, 3, "set a (1)", "?").is_legal());
}

TEST_CASE("a call with an unknown end runs at most once") {
  const auto length_is = [](const char* reply) {
    return Story().call(0, 1, "rpush a (1)", "?").call(2, 3, "rpush a (2)", reply).is_legal();
  };
  CHECK(length_is(":1"));
  CHECK(length_is(":2"));
  CHECK_FALSE(length_is(":3"));
}

TEST_CASE("a call that is known to have run must show, although its reply is lost") {
  CHECK_FALSE(Story().call(0, 1, "set a (1);", "").call(2, 3, "get a", "_").is_legal());
  CHECK(Story().call(0, 1, "set a (1);", "").call(2, 3, "get a", "$3 (1)").is_legal());
}

TEST_CASE("two transactions cannot each miss the write of the other") {
  const auto second_reads = [](const char* reply) {
    Story story;
    story.call(0, 9, "get a; set b (1);", "*2 _ +OK");
    return story.call(0, 9, "get b; set a (2);", reply).is_legal();
  };
  CHECK(second_reads("*2 $3 (1) +OK"));
  CHECK_FALSE(second_reads("*2 _ +OK"));
}

TEST_CASE("EXEC does not run after a watched key has changed, even if it has changed back") {
  const auto exec_replies = [](const char* reply) {
    Story story;
    story.call(0, 1, "watch a", "+OK").call(2, 3, "set a (1)", "+OK").call(4, 5, "del a", ":1");
    return story.call(6, 7, "set b (2);", reply).is_legal();
  };
  CHECK(exec_replies("_"));
  CHECK_FALSE(exec_replies("*1 +OK"));
}

TEST_CASE("a nil from EXEC needs a reason, unless the rules allow it") {
  Story story;
  story.call(0, 1, "watch a", "+OK").call(2, 3, "set b (1)", "+OK").call(4, 5, "set b (2);", "_");
  CHECK_FALSE(story.is_legal());
  CHECK(story.is_legal(true));
  CHECK_FALSE(story.call(6, 7, "get b", "$3 (2)").is_legal(true));
  CHECK_FALSE(Story().call(0, 1, "set b (1);", "_").is_legal(true));
}

TEST_CASE("a key expires at its time, give or take the skew, also under a new name") {
  const auto read_at = [](int time, const char* reply) {
    Story story;
    story.call(0, 1, "set a (1) pxat 50", "+OK").call(2, 3, "rename a b", "+OK");
    return story.call(time, time + 1, "get b", reply).is_legal();
  };
  CHECK_FALSE(read_at(40, "_"));
  CHECK(read_at(46, "_"));
  CHECK(read_at(54, "$3 (1)"));
  CHECK_FALSE(read_at(56, "$3 (1)"));
}

TEST_CASE("a moved element is in exactly one list") {
  const auto lists_are = [](const char* reply) {
    Story story;
    story.call(0, 1, "rpush a (1)", ":1").call(2, 3, "lmove a b left right", "?");
    return story.call(4, 5, "lrange a 0 -1; lrange b 0 -1;", reply).is_legal();
  };
  CHECK(lists_are("*2 *1 $3 (1) *0"));
  CHECK(lists_are("*2 *0 *1 $3 (1)"));
  CHECK_FALSE(lists_are("*2 *0 *0"));
  CHECK_FALSE(lists_are("*2 *1 $3 (1) *1 $3 (1)"));
}

TEST_CASE("a search without enough steps gives no verdict") {
  Story story;
  story.call(0, 1, "set a (1)", "+OK").call(2, 3, "set a (2)", "+OK");
  CHECK_FALSE(story.history().is_serializable({}, 1).has_value());
}

}  // namespace
}  // namespace quorate::test
