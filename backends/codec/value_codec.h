// ValueCodec: turns a client's value into the value that the servers store, and back.
//
//   stored value = F5 51 56 01 | format | payload
//
//   format 0   the value; only for a value that itself begins with these four bytes
//   format 1   one zstd frame with a checksum
//   format 2   key id 4 | nonce 24 | ciphertext | tag 16. The associated data is all before the
//              nonce, and the key's name, and in a hash also the field. So a value cannot be moved.
//
// A value without the header is stored as it is. Stored values are hostile. One thread uses a
// codec, and a warm codec allocates nothing.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "backends/codec/keyring.h"
#include "backends/codec/xaes.h"
#include "consensus/base/limits.h"
#include "consensus/base/result.h"

struct ZSTD_CCtx_s;
struct ZSTD_DCtx_s;

namespace quorate::codec {

using cluster::KeyPolicy;

enum class Format : uint8_t { kEscaped, kCompressed, kEncrypted };

inline constexpr std::string_view kMagic = "\xF5QV\x01";
inline constexpr size_t kHeaderBytes = kMagic.size() + 1;
/// The bytes of a stored value that format_of() and key_id_of() need.
inline constexpr size_t kHeaderAndKeyIdBytes = kHeaderBytes + sizeof(KeyId);
/// No stored value is longer than its value by more than this.
inline constexpr size_t kMaxOverhead = kHeaderAndKeyIdBytes + Xaes::kNonceBytes + Xaes::kTagBytes;
inline constexpr size_t kMinCompressedValue = limits::kKiB;
inline constexpr size_t kMaxCompressedValue = limits::kMiB;

/// Returns nullopt for a value without a valid header.
std::optional<Format> format_of(std::string_view stored);
/// Returns nullopt unless the value begins like an encrypted one.
std::optional<KeyId> key_id_of(std::string_view stored);
/// Returns the most bytes that an attempt to decompress the value makes; 0 for another format.
size_t decompression_work(std::string_view stored);

/// The field of a hash that has a value, or nullopt for the value of a string.
using Field = std::optional<std::string_view>;

enum class DecodeError : uint8_t {
  kMalformed,
  kNotAuthentic,  ///< the value was changed, or belongs to another key
  kUnknownKey,
  kNotEncrypted,  ///< in the stage "strict"
};
/// Returns the sentence for a client, without an error code.
std::string describe(DecodeError error, std::string_view stored);

/// Fills `bytes` with random bytes that nobody can predict.
using NonceSource = void (*)(std::span<char> bytes);

class ValueCodec {
 public:
  /// Without `nonces`, they come from OpenSSL. A simulation passes a deterministic source.
  explicit ValueCodec(NonceSource nonces = nullptr) : nonce_source_(nonces) {}

  /// Returns the stored value: `value` itself, or a view that lasts until the next encode().
  /// REQUIRES: if the policy encrypts, `keyring` has a key.
  std::string_view encode(KeyPolicy policy, const Keyring& keyring, std::string_view name,
                          std::string_view value, Field field = {});
  /// Returns the client's value: a part of `stored`, or a view that lasts until the next decode().
  base::Result<std::string_view, DecodeError> decode(bool is_strict, const Keyring& keyring,
                                                     std::string_view name, std::string_view stored,
                                                     Field field = {});

  /// Frees the buffers that a large value has left. Ends all views.
  void trim();
  /// Frees the state of all keys, so that a removed key does not stay in memory.
  void forget_keys() { ciphers_.clear(); }

 private:
  struct Cipher {
    Key key;
    Xaes xaes;
  };
  struct Free {
    void operator()(ZSTD_CCtx_s* context) const;
    void operator()(ZSTD_DCtx_s* context) const;
  };

  std::optional<std::string_view> compress(std::string_view value);
  base::Result<std::string_view, DecodeError> decompress(std::string_view frame);
  std::string_view encrypt(const Key& key, std::string_view name, std::string_view value,
                           Field field);
  base::Result<std::string_view, DecodeError> decrypt(const Keyring& keyring, std::string_view name,
                                                      std::string_view stored, Field field);
  /// Writes the header to encoded_, and returns the room for `size` bytes behind it.
  char* begin_value(Format format, size_t size);
  Xaes& cipher_of(const Key& key);
  void take_nonce(char* nonce);

  const NonceSource nonce_source_;
  std::string encoded_;  // these two only grow, so that no call clears them
  std::string decoded_;
  std::vector<Cipher> ciphers_;
  std::unique_ptr<ZSTD_CCtx_s, Free> compressor_;
  std::unique_ptr<ZSTD_DCtx_s, Free> decompressor_;
  std::string random_;  // the first half of the nonces, and then their unused second halves
};

}  // namespace quorate::codec
