// StateMac: the message authentication code (MAC) of a key's state in a byzantine pool. A server
// can repeat a state that it was sent, but cannot invent one, or move one to another key or pool.
//
//   MAC = the first 16 bytes of HMAC-SHA-256(mac_key, cluster id | pool serial | version | type |
//                                                     expiry | the key's length | key | value)
//
// The meta holds it in place of a recorded reply, as '#' and 32 hexadecimal digits.
#pragma once

#include <openssl/sha.h>

#include <array>
#include <string_view>

#include "backends/codec/keyring.h"
#include "backends/redis/quorum/acceptor.h"
#include "consensus/cluster/replica_table.h"

namespace quorate::quorum {

class StateMac {
 public:
  using Text = std::array<char, 33>;

  explicit StateMac(const codec::KeyBytes& key);

  /// Ignores `meta.reply`. `value` is empty for a tombstone. Allocates nothing.
  Text of(const cluster::ReplicaTable& pool, std::string_view key,
          const redis::acceptor::Meta& meta, std::string_view value) const;
  /// Returns true if `meta.reply` is the MAC of this state.
  bool is_authentic(const cluster::ReplicaTable& pool, std::string_view key,
                    const redis::acceptor::Meta& meta, std::string_view value) const;

 private:
  SHA256_CTX inner_;  // the two hashes of RFC 2104, after their padded keys
  SHA256_CTX outer_;
};

}  // namespace quorate::quorum
