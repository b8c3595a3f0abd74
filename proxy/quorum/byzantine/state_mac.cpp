#include "proxy/quorum/byzantine/state_mac.h"

#include <openssl/crypto.h>

#include "proxy/quorum/mutation.h"

// OpenSSL's newer interface allocates twice for each MAC.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"

namespace quorate::quorum {
namespace {

SHA256_CTX hash_of_padded(const codec::KeyBytes& key, uint8_t pad) {
  std::array<uint8_t, SHA256_CBLOCK> block;
  block.fill(pad);
  for (size_t i = 0; i < key.size(); ++i) block[i] ^= key[i];
  SHA256_CTX hash;
  SHA256_Init(&hash);
  SHA256_Update(&hash, block.data(), block.size());
  return hash;
}

}  // namespace

StateMac::StateMac(const codec::KeyBytes& key)
    : inner_(hash_of_padded(key, 0x36)), outer_(hash_of_padded(key, 0x5c)) {}

StateMac::Text StateMac::of(const cluster::ReplicaTable& pool, std::string_view key,
                            const redis::acceptor::Meta& meta, std::string_view value) const {
  if (mutated(Mutation::kMacWithoutKey)) key = {};
  const base::Version version =
      mutated(Mutation::kMacWithoutVersion) ? base::Version{} : meta.version;
  std::array<uint8_t, 53> fields;
  size_t size = 0;
  const auto add = [&](uint64_t number, int bytes) {
    for (int i = 0; i < bytes; ++i) fields[size++] = static_cast<uint8_t>(number >> 8 * i);
  };
  add(pool.cluster().high, 8);
  add(pool.cluster().low, 8);
  add(static_cast<uint64_t>(pool.pool()), 4);
  add(version.term.number, 8);
  add(version.term.session, 4);
  add(version.counter, 8);
  add(static_cast<uint64_t>(meta.type), 1);
  add(static_cast<uint64_t>(meta.expires_at_ms), 8);
  add(key.size(), 4);

  std::array<uint8_t, SHA256_DIGEST_LENGTH> digest;
  SHA256_CTX hash = inner_;
  SHA256_Update(&hash, fields.data(), size);
  SHA256_Update(&hash, key.data(), key.size());
  SHA256_Update(&hash, value.data(), value.size());
  SHA256_Final(digest.data(), &hash);
  hash = outer_;
  SHA256_Update(&hash, digest.data(), digest.size());
  SHA256_Final(digest.data(), &hash);

  constexpr std::string_view kDigits = "0123456789abcdef";
  Text text{'#'};
  for (size_t i = 0; i < text.size() / 2; ++i) {
    text[1 + 2 * i] = kDigits[digest[i] >> 4];
    text[2 + 2 * i] = kDigits[digest[i] & 15];
  }
  return text;
}

bool StateMac::is_authentic(const cluster::ReplicaTable& pool, std::string_view key,
                            const redis::acceptor::Meta& meta, std::string_view value) const {
  if (mutated(Mutation::kNoMac) || (!meta.present() && mutated(Mutation::kNoMacOnTombstones))) {
    return true;
  }
  const Text right = of(pool, key, meta, value);
  return meta.reply.size() == right.size() &&
         CRYPTO_memcmp(meta.reply.data(), right.data(), right.size()) == 0;
}

}  // namespace quorate::quorum

#pragma GCC diagnostic pop
