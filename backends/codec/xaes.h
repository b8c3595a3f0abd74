// Xaes: XAES-256-GCM (https://c2sp.org/XAES-256-GCM) on OpenSSL's AES, for one key and one thread.
// It derives an AES-256-GCM key from the first half of the nonce, so random nonces never repeat.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <memory>
#include <optional>
#include <string_view>

#include "backends/codec/keyring.h"

struct evp_cipher_ctx_st;

namespace quorate::codec {

class Xaes {
 public:
  static constexpr size_t kNonceBytes = 24;
  static constexpr size_t kTagBytes = 16;
  /// The parts of the associated data. They count as one text.
  using AssociatedData = std::initializer_list<std::string_view>;

  explicit Xaes(const KeyBytes& key);

  /// Writes the ciphertext and then the tag to `out`. REQUIRES: `nonce` has kNonceBytes, and no
  /// text has more than INT_MAX bytes.
  void encrypt(std::string_view nonce, AssociatedData data, std::string_view plaintext, char* out);
  /// Returns false if the tag at the end of `ciphertext` is wrong; `out` must not be used then.
  /// REQUIRES: as above, and `ciphertext` has at least kTagBytes.
  [[nodiscard]] bool decrypt(std::string_view nonce, AssociatedData data,
                             std::string_view ciphertext, char* out);

 private:
  static constexpr size_t kHalfNonce = kNonceBytes / 2;
  struct Free {
    void operator()(evp_cipher_ctx_st* context) const;
  };
  using Context = std::unique_ptr<evp_cipher_ctx_st, Free>;
  /// AES-256-GCM in one direction. It keeps its key while the nonces have the same first half.
  struct Gcm {
    Context context;
    std::optional<std::array<char, kHalfNonce>> derived_from;
  };

  void run(Gcm& gcm, std::string_view nonce, AssociatedData data, std::string_view in, char* out);

  Context aes_;
  std::array<uint8_t, 16> subkey_{};  // K1 of CMAC
  Gcm encryption_;
  Gcm decryption_;
};

}  // namespace quorate::codec
