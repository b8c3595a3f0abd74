#include "backends/tls/traffic_key.h"

#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/params.h>

#include <cstring>
#include <string>
#include <string_view>

#include "consensus/base/assert.h"

namespace quorate::tls {

namespace {

using Secret = decltype(KeyState::secret);

const EVP_CIPHER* algorithm_of(Cipher cipher) {
  static const std::array<const EVP_CIPHER*, 3> kAlgorithms{
      EVP_CIPHER_fetch(nullptr, "AES-128-GCM", nullptr),
      EVP_CIPHER_fetch(nullptr, "AES-256-GCM", nullptr),
      EVP_CIPHER_fetch(nullptr, "ChaCha20-Poly1305", nullptr)};
  return kAlgorithms[static_cast<size_t>(cipher)];
}

/// HKDF-Expand-Label with an empty context. `out` is not longer than the hash, so one HMAC gives
/// it.
void expand_label(Suite suite, const Secret& secret, std::string_view label,
                  std::span<uint8_t> out) {
  constexpr std::string_view kPrefix = "tls13 ";
  std::string info{'\0', static_cast<char>(out.size()),
                   static_cast<char>(kPrefix.size() + label.size())};
  info.append(kPrefix).append(label).append({'\0', '\1'});
  Secret block;
  ASSERT(EVP_Q_mac(nullptr, "HMAC", nullptr, suite.hash_name(), nullptr, secret.data(),
                   suite.hash_bytes(), reinterpret_cast<const uint8_t*>(info.data()), info.size(),
                   block.data(), block.size(), nullptr) != nullptr);
  std::memcpy(out.data(), block.data(), out.size());
  OPENSSL_cleanse(block.data(), block.size());
}

}  // namespace

TrafficKey::TrafficKey(Suite suite, const KeyState& state, bool seals)
    : state_(state), suite_(suite), seals_(seals) {
  install();
}

void TrafficKey::install() {
  Secret key = state_.secret;
  if (suite_.version == Version::k13) {
    expand_label(suite_, state_.secret, "key", {key.data(), suite_.key_bytes()});
    expand_label(suite_, state_.secret, "iv", iv_);
  } else {
    std::memcpy(iv_.data(), key.data() + KeyState::kIvOffset, iv_.size());
  }
  ASSERT(EVP_CipherInit_ex2(context_.get(), algorithm_of(suite_.cipher), key.data(), nullptr,
                            seals_, nullptr) == 1);
  OPENSSL_cleanse(key.data(), key.size());
}

void TrafficKey::update() {
  expand_label(suite_, state_.secret, "traffic upd", {state_.secret.data(), suite_.hash_bytes()});
  state_.sequence = 0;
  install();
}

void TrafficKey::begin(std::span<const uint8_t> associated_data, const uint8_t* sent_nonce) {
  uint8_t sequence[8];
  put_sequence(state_.sequence++, sequence);
  const uint8_t* const varying = sent_nonce != nullptr ? sent_nonce : sequence;
  std::array<uint8_t, kNonceBytes> nonce = iv_;
  for (size_t i = 0; i < sizeof sequence; ++i) nonce[4 + i] ^= varying[i];
  int size = 0;
  ASSERT(EVP_CipherInit_ex2(context_.get(), nullptr, nullptr, nonce.data(), seals_, nullptr) == 1);
  ASSERT(EVP_CipherUpdate(context_.get(), nullptr, &size, associated_data.data(),
                          static_cast<int>(associated_data.size())) == 1);
}

void TrafficKey::apply(const uint8_t* in, size_t size, uint8_t* out) {
  if (size == 0) return;
  int written = 0;
  ASSERT(EVP_CipherUpdate(context_.get(), out, &written, in, static_cast<int>(size)) == 1);
}

void TrafficKey::finish_sealing(uint8_t* tag) {
  OSSL_PARAM wanted[] = {OSSL_PARAM_octet_string(OSSL_CIPHER_PARAM_AEAD_TAG, tag, kTagBytes),
                         OSSL_PARAM_END};
  int size = 0;
  ASSERT(EVP_EncryptFinal_ex(context_.get(), tag, &size) == 1);
  ASSERT(EVP_CIPHER_CTX_get_params(context_.get(), wanted) == 1);
}

bool TrafficKey::finish_opening(const uint8_t* tag) {
  const OSSL_PARAM given[] = {
      OSSL_PARAM_octet_string(OSSL_CIPHER_PARAM_AEAD_TAG, const_cast<uint8_t*>(tag), kTagBytes),
      OSSL_PARAM_END};
  uint8_t nothing[1];
  int size = 0;
  return EVP_CIPHER_CTX_set_params(context_.get(), given) == 1 &&
         EVP_DecryptFinal_ex(context_.get(), nothing, &size) == 1;
}

}  // namespace quorate::tls
