// TrafficKey: protects the records of one direction of a connection, with a cipher of OpenSSL.
//
// Invariant: each record takes the next sequence number, and the number only returns to zero with a
// new key. So no nonce is used twice.
//
// Sources: RFC 8446 (5.3, 7.2, 7.3), RFC 5288 (3), RFC 7905 (2).
#pragma once

#include <openssl/crypto.h>
#include <openssl/evp.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>

#include "backends/tls/choice.h"
#include "backends/tls/owned.h"

namespace quorate::tls {

enum class Cipher : uint8_t { kAes128Gcm, kAes256Gcm, kChaCha20 };

struct Suite {
  Version version = Version::k13;
  Cipher cipher = Cipher::kAes128Gcm;

  size_t key_bytes() const { return cipher == Cipher::kAes128Gcm ? 16 : 32; }
  size_t hash_bytes() const { return cipher == Cipher::kAes256Gcm ? 48 : 32; }
  const char* hash_name() const { return cipher == Cipher::kAes256Gcm ? "SHA384" : "SHA256"; }
  /// Returns the size of the part of the nonce that travels in each record.
  size_t sent_nonce_bytes() const {
    return version == Version::k12 && cipher != Cipher::kChaCha20 ? 8 : 0;
  }
};

inline constexpr size_t kNonceBytes = 12;
inline constexpr size_t kTagBytes = 16;

/// All that a TrafficKey is made from.
struct KeyState {
  /// TLS 1.3: the traffic secret. TLS 1.2: the key, and the IV at kIvOffset, filled up with zeros.
  std::array<uint8_t, 48> secret{};
  uint64_t sequence = 0;  ///< of the next record

  static constexpr size_t kIvOffset = 32;
  ~KeyState() { OPENSSL_cleanse(secret.data(), secret.size()); }
};

class TrafficKey {
 public:
  TrafficKey(Suite suite, const KeyState& state, bool seals);

  const KeyState& state() const { return state_; }
  /// Changes to the next key. Only for TLS 1.3.
  void update();

  /// Begins the next record. `sent_nonce` is the record's own part of the nonce, or nullptr.
  void begin(std::span<const uint8_t> associated_data, const uint8_t* sent_nonce);
  /// Encrypts or decrypts. `in` and `out` are equal, or do not overlap.
  void apply(const uint8_t* in, size_t size, uint8_t* out);
  void finish_sealing(uint8_t* tag);
  /// Returns false if the record was forged. The bytes from apply() must then not be used.
  [[nodiscard]] bool finish_opening(const uint8_t* tag);

 private:
  void install();

  Owned<EVP_CIPHER_CTX, EVP_CIPHER_CTX_free> context_{EVP_CIPHER_CTX_new()};
  KeyState state_;
  std::array<uint8_t, kNonceBytes> iv_{};
  const Suite suite_;
  const bool seals_;
};

/// Writes `value` as 8 bytes, the highest first.
inline void put_sequence(uint64_t value, uint8_t* out) {
  for (int i = 0; i < 8; ++i) out[i] = static_cast<uint8_t>(value >> (56 - 8 * i));
}

}  // namespace quorate::tls
