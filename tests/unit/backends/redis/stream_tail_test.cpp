// The end of a replication stream becomes commands that can be replayed.
#include "backends/redis/stream_tail.h"

#include <doctest/doctest.h>

#include "backends/redis/server_progress.h"
#include "backends/wire/resp_write.h"

namespace quorate::redis {
namespace {

std::string stream_of(std::initializer_list<std::initializer_list<std::string_view>> commands) {
  std::string bytes;
  for (const auto& command : commands) wire::append_command(bytes, command);
  return bytes;
}

struct Replay {
  std::string commands;
  uint64_t found = 0;
  uint64_t kept = 0;
  bool is_valid = true;

  bool operator==(const Replay&) const = default;
};

/// Returns the result for the pool's database 7, which must be the same for pieces of every size.
Replay replay_of(const std::string& lead_in, const std::string& tail, uint64_t max = 1 << 20) {
  const std::string stream = lead_in + tail;
  std::optional<Replay> first;
  for (size_t piece = 1; piece <= stream.size(); ++piece) {
    StreamTail parser(lead_in.size(), 7, max);
    Replay replay;
    for (size_t at = 0; at < stream.size(); at += piece) {
      replay.is_valid = parser.feed(stream.substr(at, piece), replay.commands);
    }
    REQUIRE(replay.commands.size() <= max);
    replay.commands.resize(parser.kept().bytes);
    replay.found = parser.found().writes;
    replay.kept = parser.kept().writes;
    if (!first) first = replay;
    REQUIRE(replay == *first);
  }
  return first.value();
}

TEST_CASE("only writes are counted and kept, each behind its SELECT") {
  const Replay replay = replay_of(stream_of({{"SELECT", "3"}, {"SET", "shipped", "1"}}),
                                  stream_of({{"ping"},
                                             {"SET", "a", ""},
                                             {"SELECT", "0"},
                                             {"PUBLISH", "~q:e:leader", "0"},
                                             {"REPLCONF", "GETACK", "*"},
                                             {"SET", "~q:view", "4"},
                                             {"SELECT", "3"},
                                             {"json.set", std::string(100, 'k'), "x"},
                                             {"SELECT", "1"},
                                             {"FLUSHDB"}}));
  CHECK(replay.commands == stream_of({{"SELECT", "3"},
                                      {"SET", "a", ""},
                                      {"json.set", std::string(100, 'k'), "x"},
                                      {"SELECT", "1"},
                                      {"FLUSHDB"}}));
  CHECK(replay.found == 3);
}

TEST_CASE("a transaction stays whole, and is left out if it has no write or no end") {
  const Replay replay = replay_of("", stream_of({{"MULTI"},
                                                 {"SET", "~q:view", "4"},
                                                 {"EXEC"},
                                                 {"MULTI"},
                                                 {"INCR", "a"},
                                                 {"SELECT", "1"},
                                                 {"INCR", "b"},
                                                 {"EXEC"},
                                                 {"MULTI"},
                                                 {"INCR", "c"}}));
  CHECK(replay.commands ==
        stream_of(
            {{"SELECT", "7"}, {"MULTI"}, {"INCR", "a"}, {"SELECT", "1"}, {"INCR", "b"}, {"EXEC"}}));
  CHECK(replay.found == 2);
}

TEST_CASE("the lead-in may begin anywhere, and a value that looks like a SELECT is only a value") {
  const std::string before = stream_of({{"SET", "key", "line\r\nline"}});
  const std::string rest = stream_of({{"SELECT", "3"}, {"SET", "k", stream_of({{"SELECT", "9"}})}});
  for (size_t cut = 0; cut <= before.size(); ++cut) {
    CHECK(replay_of(before.substr(cut) + rest, stream_of({{"DEL", "k"}})).commands ==
          stream_of({{"SELECT", "3"}, {"DEL", "k"}}));
  }
}

TEST_CASE("without a SELECT, the leader's message shows that the stream is in database 0") {
  CHECK(
      replay_of(stream_of({{"PUBLISH", "~q:e:leader", "0"}}), stream_of({{"DEL", "k"}})).commands ==
      stream_of({{"SELECT", "0"}, {"DEL", "k"}}));
}

TEST_CASE("a full output ends behind a whole write, and the count goes on") {
  const std::string first = stream_of({{"SELECT", "7"}, {"DEL", "a"}});
  const Replay replay =
      replay_of("", stream_of({{"DEL", "a"}, {"SET", "b", std::string(99, 'x')}, {"DEL", "c"}}),
                first.size() + 40);
  CHECK(replay == Replay{first, 3, 1});
}

TEST_CASE("a tail that is no stream is refused") {
  for (const char* tail :
       {"PING\r\n", "*0\r\n", "*-1\r\n", "*1\r\n$-1\r\n", "*1\r\n:1\r\n", "*1\r\n$1\r\nab\r\n",
        "*1\n", "*99999999999999999999999999999\r\n", "*2\r\n$6\r\nSELECT\r\n$1\r\nx\r\n"}) {
    CHECK(replay_of("", tail) == Replay{.is_valid = false});
  }
}

TEST_CASE("INFO gives the offsets, and the successful calls of commands that write") {
  const ServerProgress progress = read_progress(
      "$9\r\nrun_id:r\r\nrole:master\r\nmaster_replid:s\r\nmaster_replid2:000\r\n"
      "master_repl_offset:18446744073709551615\r\nsecond_repl_offset:-1\r\n"
      "db0:keys=3,expires=1\r\ndb5:keys=4,expires=0\r\nrdb_last_load_keys_loaded:2\r\n"
      "cmdstat_set:calls=10,usec=1,rejected_calls=5,failed_calls=1\r\ncmdstat_get:calls=99\r\n"
      "cmdstat_xgroup|create:calls=2\r\ncmdstat_config|set:calls=50\r\ncmdstat_bf.add:calls=1\r\n"
      "cmdstat_FT._LIST:calls=4\r\ncmdstat_commandlog|len:calls=4\r\n"
      "cmdstat_config|rewrite:calls=3,failed_calls=1\r\n");
  CHECK(progress.is_primary);
  CHECK(progress.former_stream.empty());
  CHECK(progress.offset == uint64_t{1} << 56);
  CHECK(progress.keys == 7);
  CHECK(progress.loaded_keys == 2);
  CHECK(progress.writes == 12);
  CHECK(progress.rewrites == 2);
  CHECK(read_progress("-NOPERM no\r\n").run_id.empty());
}

}  // namespace
}  // namespace quorate::redis
