#include "backends/codec/keyring.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <algorithm>

#include "consensus/base/assert.h"

namespace quorate::codec {

std::optional<Key> parse_key(std::string_view text) {
  constexpr std::string_view kDigits =
      "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
  constexpr size_t kLength = 44;
  if (text.size() != kLength || text.find_first_not_of(kDigits) != kLength - 1 ||
      text.back() != '=') {
    return std::nullopt;
  }
  uint8_t padded[kLength / 4 * 3];
  if (EVP_DecodeBlock(padded, reinterpret_cast<const uint8_t*>(text.data()), kLength) < 0)
    return std::nullopt;
  Key key;
  std::copy_n(padded, key.bytes.size(), key.bytes.begin());

  constexpr std::string_view kLabel = "quorate key id";
  uint8_t mac[EVP_MAX_MD_SIZE];
  const uint8_t* made =
      HMAC(EVP_sha256(), key.bytes.data(), key.bytes.size(),
           reinterpret_cast<const uint8_t*>(kLabel.data()), kLabel.size(), mac, nullptr);
  ASSERT(made != nullptr);
  key.id = KeyId{uint32_t{mac[0]} << 24 | uint32_t{mac[1]} << 16 | uint32_t{mac[2]} << 8 | mac[3]};
  return key;
}

Keyring Keyring::select(std::span<const KeyId> ids, std::span<const Key> available) {
  Keyring keyring;
  for (const KeyId id : ids) {
    const auto key = std::ranges::find(available, id, &Key::id);
    if (key != available.end()) {
      keyring.keys.push_back(*key);
    } else {
      keyring.missing.push_back(id);
    }
  }
  return keyring;
}

const Key* Keyring::find(KeyId id) const {
  const auto key = std::ranges::find(keys, id, &Key::id);
  return key != keys.end() ? &*key : nullptr;
}

}  // namespace quorate::codec
