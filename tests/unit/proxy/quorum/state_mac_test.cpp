// The MAC of a state in a byzantine pool.
#include "proxy/quorum/byzantine/state_mac.h"

#include <doctest/doctest.h>
#include <openssl/hmac.h>

#include <cstdio>
#include <string>

#include "consensus/cluster/cluster_map.h"

namespace quorate::test {
namespace {

std::shared_ptr<const cluster::ReplicaTable> table_of_pool(cluster::Nonce id, uint32_t serial) {
  cluster::ClusterMap map;
  map.cluster = id;
  cluster::Pool pool;
  pool.serial = cluster::PoolSerial{serial};
  pool.spec.consistency = cluster::Consistency::kByzantine;
  pool.replica_sets = {{}};
  pool.slots = {{.first = 0, .count = cluster::kSlots}};
  return cluster::ReplicaTable::build(map, pool);
}

std::string little_endian(uint64_t number, int bytes) {
  std::string text;
  for (int i = 0; i < bytes; ++i) text += static_cast<char>(number >> 8 * i);
  return text;
}

constexpr codec::KeyBytes kMacKey{1, 2, 3, 255};
constexpr redis::acceptor::Meta kSignedMeta{{{4, 5}, 6}, redis::acceptor::Type::kString, 7, {}};

TEST_CASE("byzantine: the MAC is OpenSSL's HMAC-SHA-256 of the fields, cut to 16 bytes") {
  const auto table = table_of_pool({1, 2}, 3);
  for (const size_t size : {0u, 1u, 63u, 64u, 1000u}) {
    const std::string value(size, 'v');
    const std::string message = little_endian(1, 8) + little_endian(2, 8) + little_endian(3, 4) +
                                little_endian(4, 8) + little_endian(5, 4) + little_endian(6, 8) +
                                "s" + little_endian(7, 8) + little_endian(3, 4) + "key" + value;
    unsigned char digest[EVP_MAX_MD_SIZE];
    REQUIRE(HMAC(EVP_sha256(), kMacKey.data(), static_cast<int>(kMacKey.size()),
                 reinterpret_cast<const unsigned char*>(message.data()), message.size(), digest,
                 nullptr) != nullptr);
    std::string expected = "#";
    for (size_t i = 0; i < 16; ++i) {
      char digits[3];
      std::snprintf(digits, sizeof digits, "%02x", digest[i]);
      expected += digits;
    }
    const auto text = quorum::StateMac(kMacKey).of(*table, "key", kSignedMeta, value);
    CHECK(std::string(text.begin(), text.end()) == expected);
  }
}

TEST_CASE("byzantine: a MAC fits no other state, key, pool or cluster") {
  const quorum::StateMac mac(kMacKey);
  const auto table = table_of_pool({1, 2}, 3);
  const auto text = mac.of(*table, "key", kSignedMeta, "value");
  redis::acceptor::Meta meta = kSignedMeta;
  meta.reply = {text.data(), text.size()};
  CHECK(mac.is_authentic(*table, "key", meta, "value"));
  CHECK_FALSE(mac.is_authentic(*table, "keyv", meta, "alue"));
  CHECK_FALSE(mac.is_authentic(*table_of_pool({1, 2}, 4), "key", meta, "value"));
  CHECK_FALSE(mac.is_authentic(*table_of_pool({1, 9}, 3), "key", meta, "value"));
  CHECK_FALSE(quorum::StateMac({9}).is_authentic(*table, "key", meta, "value"));
  meta.reply.remove_suffix(1);
  CHECK_FALSE(mac.is_authentic(*table, "key", meta, "value"));
}

}  // namespace
}  // namespace quorate::test
