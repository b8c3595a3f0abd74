#include "proxy/peer/voter_key.h"

#include <openssl/evp.h>

#include <charconv>
#include <memory>

#include "consensus/base/assert.h"
#include "consensus/base/hex.h"

namespace quorate::peer {

namespace {

using KeyHandle = std::unique_ptr<EVP_PKEY, void (*)(EVP_PKEY*)>;

KeyHandle private_handle(const Key& key) {
  KeyHandle handle(EVP_PKEY_new_raw_private_key(EVP_PKEY_X25519, nullptr, key.data(), key.size()),
                   EVP_PKEY_free);
  ASSERT(handle != nullptr);
  return handle;
}

}  // namespace

Key voters_private_key(std::string_view secret) {
  // Guesses of the secret can be tested against the public key, so each guess is made slow.
  constexpr int kRounds = 10'000;
  constexpr std::string_view kSalt = "quorate voter key";
  Key key{};
  ASSERT(PKCS5_PBKDF2_HMAC(secret.data(), static_cast<int>(secret.size()),
                           reinterpret_cast<const unsigned char*>(kSalt.data()),
                           static_cast<int>(kSalt.size()), kRounds, EVP_sha256(),
                           static_cast<int>(key.size()), key.data()) == 1);
  return key;
}

Key public_key_of(const Key& private_key) {
  Key key{};
  size_t size = key.size();
  ASSERT(EVP_PKEY_get_raw_public_key(private_handle(private_key).get(), key.data(), &size) == 1);
  return key;
}

std::optional<std::string> shared_value(const Key& private_key, const Key& public_key) {
  const KeyHandle own = private_handle(private_key);
  const KeyHandle other(
      EVP_PKEY_new_raw_public_key(EVP_PKEY_X25519, nullptr, public_key.data(), public_key.size()),
      EVP_PKEY_free);
  const std::unique_ptr<EVP_PKEY_CTX, void (*)(EVP_PKEY_CTX*)> context(
      EVP_PKEY_CTX_new(own.get(), nullptr), EVP_PKEY_CTX_free);
  std::string value(sizeof(Key), '\0');
  size_t size = value.size();
  if (other == nullptr || context == nullptr || EVP_PKEY_derive_init(context.get()) != 1 ||
      EVP_PKEY_derive_set_peer(context.get(), other.get()) != 1 ||
      EVP_PKEY_derive(context.get(), reinterpret_cast<unsigned char*>(value.data()), &size) != 1) {
    return std::nullopt;
  }
  return value;
}

std::string key_text(const Key& key) { return base::hex_of(key); }

Key key_of_text(std::string_view text) {
  Key key{};
  ASSERT(text.size() == 2 * key.size());
  for (size_t i = 0; i < key.size(); ++i)
    std::from_chars(text.data() + 2 * i, text.data() + 2 * i + 2, key[i], 16);
  return key;
}

}  // namespace quorate::peer
