#include "backends/link/large_reads.h"

#include <doctest/doctest.h>

#include <string>

#include "consensus/base/limits.h"

namespace quorate::link {
namespace {

constexpr size_t kLarge = limits::kReadBytes + 1;

TEST_CASE("a read is known until it gets a small reply, or until no reply was large for long") {
  LargeReads reads;
  reads.on_reply(Flavor::kResp2, "a", limits::kReadBytes, {});
  CHECK(reads.empty());
  reads.on_reply(Flavor::kResp2, "a", kLarge, {});
  reads.on_reply(Flavor::kResp2, "a", kLarge + 1, {});
  reads.on_reply(Flavor::kResp2, "b", 1, {});
  CHECK(reads.reply_size(Flavor::kResp3, "a") == kLarge + 1);
  CHECK(reads.reply_size(Flavor::kResp2, "b") == 0);
  reads.on_reply(Flavor::kResp2, "a", 1, {});
  CHECK(reads.empty());

  reads.on_reply(Flavor::kResp2, "a", kLarge, {});
  reads.expire(base::Instant{} + LargeReads::kLifetime / 2);
  CHECK_FALSE(reads.empty());
  reads.expire(base::Instant{} + LargeReads::kLifetime);
  CHECK(reads.empty());
}

TEST_CASE("the table of large reads is bounded, and keeps a read that is repeated") {
  constexpr size_t kReads = 20'000;
  LargeReads reads;
  for (size_t i = 0; i < kReads; ++i) {
    reads.on_reply(Flavor::kResp2, "hot", kLarge, {});
    reads.on_reply(Flavor::kResp2, std::to_string(i), kLarge, {});
    REQUIRE(reads.reply_size(Flavor::kResp2, "hot") == kLarge);
  }
  size_t known = 1;
  for (size_t i = 0; i < kReads; ++i) {
    known += reads.reply_size(Flavor::kResp2, std::to_string(i)) / kLarge;
    reads.on_reply(Flavor::kResp2, std::to_string(i), 0, {});
  }
  CHECK(known == LargeReads::kSets * LargeReads::kWays);
  reads.on_reply(Flavor::kResp2, "hot", 0, {});
  CHECK(reads.empty());
}

TEST_CASE("a memcached read is known whatever its opaque is") {
  LargeReads reads;
  reads.on_reply(Flavor::kMemcachedText, "mg a v O1 k\r\n", kLarge, {});
  reads.on_reply(Flavor::kMemcachedText, "mg a t\r\n", 10, {});
  CHECK(reads.reply_size(Flavor::kMemcachedText, "mg a O2 v\r\n") == kLarge);
  CHECK(reads.reply_size(Flavor::kMemcachedText, "mg a t\r\n") == 0);
  CHECK(reads.reply_size(Flavor::kMemcachedText, "mg a\r\n") == 0);
  reads.on_reply(Flavor::kMemcachedBinary, std::string(24, '1') + "b", kLarge, {});
  CHECK(reads.reply_size(Flavor::kMemcachedBinary, std::string(24, '2') + "b") == kLarge);
  CHECK(reads.reply_size(Flavor::kMemcachedBinary, std::string(24, '1') + "c") == 0);
}

}  // namespace
}  // namespace quorate::link
