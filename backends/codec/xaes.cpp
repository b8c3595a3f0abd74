#include "backends/codec/xaes.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>

#include <algorithm>

#include "consensus/base/assert.h"

namespace quorate::codec {

namespace {

/// OpenSSL fails these calls only without memory, or with wrong arguments.
void require(int result) { ASSERT(result == 1); }

EVP_CIPHER_CTX* new_context(const EVP_CIPHER* cipher, const uint8_t* key, bool encrypts) {
  EVP_CIPHER_CTX* context = EVP_CIPHER_CTX_new();
  ASSERT(context != nullptr);
  require(EVP_CipherInit_ex2(context, cipher, key, nullptr, encrypts ? 1 : 0, nullptr));
  return context;
}

void update(EVP_CIPHER_CTX* context, const void* in, size_t size, void* out) {
  int written = 0;
  if (size == 0) return;
  require(EVP_CipherUpdate(context, static_cast<uint8_t*>(out), &written,
                           static_cast<const uint8_t*>(in), static_cast<int>(size)));
}

}  // namespace

void Xaes::Free::operator()(evp_cipher_ctx_st* context) const { EVP_CIPHER_CTX_free(context); }

Xaes::Xaes(const KeyBytes& key)
    : aes_(new_context(EVP_aes_256_ecb(), key.data(), true)),
      encryption_{Context(new_context(EVP_aes_256_gcm(), nullptr, true))},
      decryption_{Context(new_context(EVP_aes_256_gcm(), nullptr, false))} {
  uint8_t block[17] = {};  // L, and a zero byte to shift in
  update(aes_.get(), block, subkey_.size(), block);
  for (size_t i = 0; i < subkey_.size(); ++i) {
    subkey_[i] = static_cast<uint8_t>(block[i] << 1 | block[i + 1] >> 7);
  }
  subkey_.back() ^= static_cast<uint8_t>((block[0] >> 7) * 0x87);
}

void Xaes::run(Gcm& gcm, std::string_view nonce, AssociatedData data, std::string_view in,
               char* out) {
  std::array<char, kHalfNonce> half;
  nonce.copy(half.data(), half.size());
  const bool needs_key = gcm.derived_from != half;
  uint8_t key[32];
  if (needs_key) {
    for (size_t counter = 1; counter <= 2; ++counter) {
      uint8_t block[16] = {0, static_cast<uint8_t>(counter), 'X', 0};
      std::ranges::copy(half, block + 4);
      for (size_t i = 0; i < 16; ++i) key[(counter - 1) * 16 + i] = block[i] ^ subkey_[i];
    }
    update(aes_.get(), key, sizeof key, key);
    gcm.derived_from = half;
  }
  const auto* rest = reinterpret_cast<const uint8_t*>(nonce.data()) + kHalfNonce;
  require(
      EVP_CipherInit_ex2(gcm.context.get(), nullptr, needs_key ? key : nullptr, rest, -1, nullptr));
  if (needs_key) OPENSSL_cleanse(key, sizeof key);
  for (const std::string_view part : data) {
    update(gcm.context.get(), part.data(), part.size(), nullptr);
  }
  update(gcm.context.get(), in.data(), in.size(), out);
}

void Xaes::encrypt(std::string_view nonce, AssociatedData data, std::string_view plaintext,
                   char* out) {
  run(encryption_, nonce, data, plaintext, out);
  auto* tag = reinterpret_cast<uint8_t*>(out + plaintext.size());
  int written = 0;
  require(EVP_CipherFinal_ex(encryption_.context.get(), tag, &written));
  require(EVP_CIPHER_CTX_ctrl(encryption_.context.get(), EVP_CTRL_AEAD_GET_TAG, kTagBytes, tag));
}

bool Xaes::decrypt(std::string_view nonce, AssociatedData data, std::string_view ciphertext,
                   char* out) {
  const size_t size = ciphertext.size() - kTagBytes;
  run(decryption_, nonce, data, ciphertext.substr(0, size), out);
  uint8_t tag[kTagBytes];
  std::ranges::copy(ciphertext.substr(size), tag);
  require(EVP_CIPHER_CTX_ctrl(decryption_.context.get(), EVP_CTRL_AEAD_SET_TAG, kTagBytes, tag));
  int written = 0;
  return EVP_CipherFinal_ex(decryption_.context.get(), tag, &written) == 1;
}

}  // namespace quorate::codec
