#include "proxy/drill/canary/commands.h"

#include <doctest/doctest.h>

#include <string>

namespace quorate::canary {
namespace {

constexpr auto kRedis = cluster::Protocol::kRedis;
constexpr auto kMemcached = cluster::Protocol::kMemcached;

Operation operation_for(KeyType shape, Action action) { return {{7, "key", shape}, action, 2}; }

TEST_CASE("canary commands: every write brings a time to live along") {
  for (const KeyType shape : {KeyType::kRegister, KeyType::kCounter, KeyType::kSet}) {
    for (const auto protocol : {kRedis, kMemcached}) {
      std::string all;
      const Operation operation = operation_for(shape, Action::kWrite);
      for (const auto& command :
           request_for(protocol, operation, std::chrono::seconds(901)).commands) {
        all += command;
      }
      CHECK(all.find("901") != std::string::npos);
    }
  }
}

TEST_CASE("canary commands: a value shows which writes it holds") {
  const auto observed = [](cluster::Protocol protocol, KeyType shape, const char* bytes) {
    const Reply reply = read_reply(protocol, operation_for(shape, Action::kRead), bytes, true);
    CHECK(reply.known == EventOutcome::kSucceeded);
    return reply.observed;
  };
  CHECK(observed(kRedis, KeyType::kRegister, "$-1\r\n") == ObservedValue{});
  CHECK(observed(kRedis, KeyType::kRegister, "$4\r\nk7w3\r\n") == ObservedValue{0b1000});
  CHECK(observed(kRedis, KeyType::kCounter, "$2\r\n33\r\n") == ObservedValue{0b101, 0b100});
  CHECK(observed(kRedis, KeyType::kSet, "*2\r\n$4\r\nk7w0\r\n$4\r\nk7w2\r\n") ==
        ObservedValue{0b101});
  CHECK(observed(kMemcached, KeyType::kSet, "VALUE key 0 0\r\n\r\nEND\r\n") == ObservedValue{});
  CHECK(observed(kMemcached, KeyType::kSet, "VALUE key 0 10\r\nk7w1 k7w1 \r\nEND\r\n") ==
        ObservedValue{2, 2});
  // The value of another key, and values that no write makes.
  CHECK(observed(kRedis, KeyType::kRegister, "$4\r\nk8w3\r\n").is_foreign);
  CHECK(observed(kRedis, KeyType::kRegister, "$5\r\nk7w99\r\n").is_foreign);
  CHECK(observed(kRedis, KeyType::kCounter, "$2\r\n-1\r\n").is_foreign);
}

TEST_CASE("canary commands: a write has certainly failed only if the error guarantees that") {
  const Operation write = operation_for(KeyType::kCounter, Action::kWrite);
  const auto end = [&](const char* bytes, bool is_quorate) {
    return read_reply(bytes[0] == 'S' ? kMemcached : kRedis, write, bytes, is_quorate).known;
  };
  CHECK(end("-ERR backend a:1 unavailable\r\n", true) == EventOutcome::kFailed);
  CHECK(end("-INDETERMINATE backend a:1: outcome unknown\r\n", true) == EventOutcome::kUnknown);
  CHECK(end("-OOM the proxy has no room for the reply\r\n", true) == EventOutcome::kUnknown);
  CHECK(end("SERVER_ERROR backend a:1 unavailable\r\n", true) == EventOutcome::kFailed);
  CHECK(end("SERVER_ERROR INDETERMINATE backend a:1\r\n", true) == EventOutcome::kUnknown);
  CHECK(end("-READONLY You can't write\r\n", false) == EventOutcome::kFailed);
  CHECK(end("-ERR Connection timed out\r\n", false) == EventOutcome::kUnknown);
  CHECK(end("SERVER_ERROR timeout\r\n", false) == EventOutcome::kUnknown);
  CHECK(end("+OK\r\n", true) == EventOutcome::kUnknown);
  CHECK(read_reply(kRedis, write, "-\x1b[2Jsecret\r\n", true).error == "ERR");
}

TEST_CASE("canary commands: a reply is complete, incomplete, or no reply at all") {
  for (const std::string reply : {"VALUE k 0 7\r\n\r\nEND\r\n\r\nEND\r\n", "STORED\r\n"}) {
    for (size_t size = 0; size < reply.size(); ++size) {
      CHECK(reply_size(kMemcached, reply.substr(0, size)) == size_t{0});
    }
    CHECK(reply_size(kMemcached, reply + "END\r\n") == reply.size());
  }
  CHECK_FALSE(reply_size(kMemcached, "VALUE k 0 -1\r\n").has_value());
  CHECK_FALSE(reply_size(kMemcached, "VALUE k 0 1\r\nab\r\nEND\r\n").has_value());
  CHECK(reply_size(kRedis, "*1\r\n$1\r\na") == size_t{0});
  CHECK_FALSE(reply_size(kRedis, "HTTP/1.1 400\r\n").has_value());
}

}  // namespace
}  // namespace quorate::canary
