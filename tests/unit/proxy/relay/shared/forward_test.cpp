#include "proxy/relay/shared/forward.h"

#include <doctest/doctest.h>

#include <array>

namespace quorate::relay {

TEST_CASE("a forward is read as it was written, and nothing shorter or wrong is one") {
  Forward forward;
  forward.header = {.from = cluster::SessionId{7},
                    .worker = 3,
                    .to = cluster::SessionId{0xFFFFFFFF},
                    .pool = cluster::PoolSerial{9},
                    .slot = 4095,
                    .id = 0x0102030405060708,
                    .seen = {0xFFFF'FFFF'FFFF, 5}};
  forward.bytes = std::string("any\0thing", 9);
  std::string bytes;
  encode(forward, bytes);
  const auto read = decode_forward(bytes);
  REQUIRE(read);
  CHECK(read->header == forward.header);
  CHECK(read->bytes == forward.bytes);
  for (size_t size = 0; size < kForwardHeaderBytes; ++size) {
    CHECK_FALSE(decode_forward(std::string_view(bytes).substr(0, size)));
  }
  forward.header.slot = cluster::kSlots;
  bytes.clear();
  encode(forward, bytes);
  CHECK_FALSE(decode_forward(bytes));
}

TEST_CASE("a forward carries what a settlement needs") {
  Forward forward;
  forward.header.slot = 4095;
  forward.identity = {1, {{2, 3}, 4}, {{5, 6}, 7}, true};
  forward.owner = {{{8, 9}, 10}, 11};
  std::string bytes;
  encode(forward, bytes);
  const auto read = decode_forward(bytes);
  REQUIRE(read);
  CHECK(read->header == forward.header);
  CHECK(read->identity.after == forward.identity.after);
  CHECK(read->identity.version == forward.identity.version);
  CHECK(read->owner.worker == 11);
  CHECK_FALSE(decode_forward(bytes.substr(0, bytes.size() - 1)));
}

TEST_CASE("a forward that was cut is joined again, and a short one is left as it is") {
  for (const size_t size : {0, 1, 9, 10, 11, 20, 21, 95}) {
    Forward forward;
    for (size_t i = 0; i < size; ++i) forward.bytes.push_back(static_cast<char>(i));
    const std::string whole = forward.bytes;
    cut(forward, 10);
    CHECK(forward.bytes == whole.substr(0, 10));
    CHECK(forward.more.size() == (size <= 10 ? 0 : (size - 1) / 10));
    for (const std::string& piece : forward.more) {
      CHECK(!piece.empty());
      CHECK(piece.size() <= 10);
    }
    join(forward);
    CHECK(forward.bytes == whole);
    CHECK(forward.more.empty());
  }
}

TEST_CASE("a forward goes to the only worker whose rank fits its slot") {
  for (uint32_t workers = 1; workers <= 17; ++workers) {
    for (uint32_t pool = 1; pool <= 5; ++pool) {
      const OwnerWorkers owners(cluster::PoolSerial{pool}, workers);
      for (uint16_t slot = 0; slot < 12; ++slot) {
        CHECK(owners.worker_of(slot) < workers);
        for (uint32_t worker = 0; worker < workers; ++worker) {
          CHECK((owners.rank_of(worker) == slot % owners.count()) ==
                (worker == owners.worker_of(slot)));
        }
      }
    }
  }
}

TEST_CASE("four pools have two of eight workers each") {
  std::array<int, 8> slots{};
  for (uint32_t pool = 1; pool <= 4; ++pool) {
    const OwnerWorkers owners(cluster::PoolSerial{pool}, 8);
    for (uint16_t slot = 0; slot < cluster::kSlots; ++slot) ++slots[owners.worker_of(slot)];
    CHECK(owners.count() == 2);
  }
  for (const int owned : slots) CHECK(owned == cluster::kSlots / 2);
}

}  // namespace quorate::relay
