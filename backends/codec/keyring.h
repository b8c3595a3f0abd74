// Keyring: the encryption keys of one pool, as one proxy has them. The map names only their ids.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "consensus/cluster/key_policies.h"

namespace quorate::codec {

using cluster::KeyId;
using KeyBytes = std::array<uint8_t, 32>;

struct Key {
  KeyId id{};  ///< the first 4 bytes of HMAC-SHA-256(bytes, "quorate key id"), big-endian
  KeyBytes bytes{};

  bool operator==(const Key&) const = default;
};

/// Returns nullopt unless `text` is 32 bytes in base64, as `openssl rand -base64 32` prints them.
std::optional<Key> parse_key(std::string_view text);

struct Keyring {
  std::vector<Key> keys{};       ///< the first key encrypts
  std::vector<KeyId> missing{};  ///< with a missing key, no encrypted prefix is served

  /// Returns the keys of `available` that `ids` names, in that order.
  static Keyring select(std::span<const KeyId> ids, std::span<const Key> available);
  const Key* find(KeyId id) const;
};

}  // namespace quorate::codec
