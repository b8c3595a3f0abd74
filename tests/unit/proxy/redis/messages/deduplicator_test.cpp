#include "proxy/redis/messages/deduplicator.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <array>
#include <string>

namespace quorate::redis {
namespace {

constexpr Deduplicator::Limits kTwoCopies{.majority = 2, .max_bytes = 1000};

std::string take_ready(Deduplicator& copies) {
  std::string all;
  while (const auto message = copies.next()) all += *message;
  return all;
}

TEST_CASE("messages leave once and in order, whichever server lacks each, in any order of copies") {
  for (unsigned lacking = 0; lacking < 64; ++lacking) {  // two bits for each message; 3 is nobody
    std::array<std::string, 3> streams;
    std::string turns;
    for (unsigned server = 0; server < 3; ++server) {
      for (unsigned message = 0; message < 3; ++message) {
        if ((lacking >> 2 * message & 3) != server) streams[server] += "abc"[message];
      }
      turns.append(streams[server].size(), static_cast<char>(server));
    }
    do {
      Deduplicator copies;
      std::array<size_t, 3> done{};
      for (const char turn : turns) {
        const auto server = static_cast<unsigned char>(turn);
        const std::string message = streams[server].substr(done[server]++, 1);
        copies.on_copy({1, static_cast<uint64_t>(message[0])}, 0, message, kTwoCopies, {});
      }
      REQUIRE(take_ready(copies) == "abc");
    } while (std::ranges::next_permutation(turns).found);
  }
}

TEST_CASE("a single copy leaves before a later message, after a time, or without room") {
  Deduplicator copies;
  copies.on_copy({1, 1}, 0, "a", kTwoCopies, {});
  copies.on_copy({1, 2}, 0, "b", kTwoCopies, {});
  CHECK(take_ready(copies).empty());
  SUBCASE("later message") { copies.on_copy({1, 2}, 0, "b", kTwoCopies, {}); }
  SUBCASE("time") { copies.on_time(copies.deadline()); }
  SUBCASE("room") { copies.on_copy({1, 2}, 0, "b", {.majority = 3, .max_bytes = 1}, {}); }
  copies.on_copy({1, 1}, 0, "a", kTwoCopies, {});
  CHECK(take_ready(copies) == "ab");
  copies.on_copy({1, 2}, 0, "b", kTwoCopies, {});
  CHECK(take_ready(copies).empty());
}

TEST_CASE("the publisher that has been silent for longest is forgotten") {
  Deduplicator copies;
  base::Instant now{};
  for (uint64_t publisher = Deduplicator::kMaxPublishers + 1; publisher > 0; --publisher) {
    now += std::chrono::microseconds(1);
    copies.on_copy({publisher, 1}, 0, std::to_string(publisher), {2, SIZE_MAX}, now);
  }
  CHECK(take_ready(copies) == std::to_string(Deduplicator::kMaxPublishers + 1));
}

}  // namespace
}  // namespace quorate::redis
