#include "backends/codec/value_codec.h"

#include <openssl/rand.h>
#include <zstd.h>

#include <algorithm>

#include "consensus/base/assert.h"
#include "consensus/base/release.h"

namespace quorate::codec {

using base::Failure;

namespace {

constexpr int kCompressionLevel = 1;

char* room_for(std::string& buffer, size_t size) {
  if (buffer.size() < size) buffer.resize(size);
  return buffer.data();
}

/// Returns true for a value that INCRBYFLOAT may accept, which must stay readable for the server.
bool may_be_number(std::string_view value) {
  constexpr size_t kLongestNumber = 5 * limits::kKiB;
  return value.size() <= kLongestNumber && value.find_first_not_of("0123456789+-.eE") == value.npos;
}

/// Calls `use` with the associated data. That of a string begins with kMagic, and that of a field
/// has the length of the key's name. So no two places have the same data.
auto with_associated_data(std::string_view stored, std::string_view name, Field field, auto use) {
  const std::string_view header = stored.substr(0, kHeaderAndKeyIdBytes);
  if (!field) return use(Xaes::AssociatedData{header, name});
  char start[5] = {'H'};
  for (size_t i = 1; i < sizeof start; ++i)
    start[i] = static_cast<char>(name.size() >> (32 - 8 * i));
  return use(Xaes::AssociatedData{{start, sizeof start}, header, name, *field});
}

}  // namespace

std::optional<Format> format_of(std::string_view stored) {
  if (stored.size() < kHeaderBytes || !stored.starts_with(kMagic)) return std::nullopt;
  const auto format = static_cast<Format>(stored[kMagic.size()]);
  return format <= Format::kEncrypted ? std::optional(format) : std::nullopt;
}

std::optional<KeyId> key_id_of(std::string_view stored) {
  if (stored.size() < kHeaderAndKeyIdBytes || format_of(stored) != Format::kEncrypted)
    return std::nullopt;
  uint32_t id = 0;
  for (const char byte : stored.substr(kHeaderBytes, sizeof id)) {
    id = id << 8 | static_cast<uint8_t>(byte);
  }
  return KeyId{id};
}

size_t decompression_work(std::string_view stored) {
  if (format_of(stored) != Format::kCompressed) return 0;
  stored.remove_prefix(kHeaderBytes);
  const uint64_t size = ZSTD_getFrameContentSize(stored.data(), stored.size());
  return size <= kMaxCompressedValue ? size : 0;
}

std::string describe(DecodeError error, std::string_view stored) {
  switch (error) {
    case DecodeError::kMalformed: break;
    case DecodeError::kNotAuthentic:
      return "cannot decrypt the stored value: it was changed, or copied from another key";
    case DecodeError::kUnknownKey:
      return "cannot decrypt the stored value: encrypt_keys lacks the key " +
             to_string(key_id_of(stored).value_or(KeyId{}));
    case DecodeError::kNotEncrypted:
      return "cannot decrypt the stored value: it is not encrypted, and encrypt is \"strict\"";
  }
  return "cannot decode the stored value";
}

std::string_view ValueCodec::encode(KeyPolicy policy, const Keyring& keyring, std::string_view name,
                                    std::string_view value, Field field) {
  if (policy.encrypts()) {
    ASSERT(!keyring.keys.empty());
    return encrypt(keyring.keys.front(), name, value, field);
  }
  if (policy.compresses()) {
    if (const auto compressed = compress(value)) return *compressed;
  }
  if (!value.starts_with(kMagic)) return value;
  std::ranges::copy(value, begin_value(Format::kEscaped, value.size()));
  return {encoded_.data(), kHeaderBytes + value.size()};
}

base::Result<std::string_view, DecodeError> ValueCodec::decode(bool is_strict,
                                                               const Keyring& keyring,
                                                               std::string_view name,
                                                               std::string_view stored,
                                                               Field field) {
  const auto format = format_of(stored);
  if (format == Format::kEncrypted) return decrypt(keyring, name, stored, field);
  if (is_strict) return Failure{DecodeError::kNotEncrypted};
  if (!stored.starts_with(kMagic)) return stored;
  if (format == Format::kCompressed) return decompress(stored.substr(kHeaderBytes));
  // Without the second check, a changed format would return a payload as the value.
  if (format == Format::kEscaped && stored.substr(kHeaderBytes).starts_with(kMagic))
    return stored.substr(kHeaderBytes);
  return Failure{DecodeError::kMalformed};
}

void ValueCodec::trim() {
  for (std::string* buffer : {&encoded_, &decoded_}) {
    if (buffer->size() > kMaxCompressedValue + kMaxOverhead) base::release(*buffer);
  }
}

char* ValueCodec::begin_value(Format format, size_t size) {
  char* out = room_for(encoded_, kHeaderBytes + size);
  kMagic.copy(out, kMagic.size());
  out[kMagic.size()] = static_cast<char>(format);
  return out + kHeaderBytes;
}

// --- compression ---

void ValueCodec::Free::operator()(ZSTD_CCtx_s* context) const { ZSTD_freeCCtx(context); }
void ValueCodec::Free::operator()(ZSTD_DCtx_s* context) const { ZSTD_freeDCtx(context); }

std::optional<std::string_view> ValueCodec::compress(std::string_view value) {
  if (value.size() < kMinCompressedValue || value.size() > kMaxCompressedValue ||
      may_be_number(value)) {
    return std::nullopt;
  }
  if (compressor_ == nullptr) {
    compressor_.reset(ZSTD_createCCtx());
    ASSERT(compressor_ != nullptr);
    ZSTD_CCtx_setParameter(compressor_.get(), ZSTD_c_compressionLevel, kCompressionLevel);
    ZSTD_CCtx_setParameter(compressor_.get(), ZSTD_c_checksumFlag, 1);
  }
  // zstd gives up when the room is full, so a stored value is at least an eighth smaller.
  const size_t room = value.size() - value.size() / 8 - kHeaderBytes;
  const size_t size = ZSTD_compress2(compressor_.get(), begin_value(Format::kCompressed, room),
                                     room, value.data(), value.size());
  if (ZSTD_isError(size) != 0) return std::nullopt;
  return std::string_view(encoded_.data(), kHeaderBytes + size);
}

base::Result<std::string_view, DecodeError> ValueCodec::decompress(std::string_view frame) {
  // The library would also accept old formats, frames without a checksum, and several frames.
  constexpr std::string_view kFrameMagic = "\x28\xB5\x2F\xFD";
  constexpr char kHasChecksum = 0x04;
  if (frame.size() <= kFrameMagic.size() || !frame.starts_with(kFrameMagic) ||
      (frame[kFrameMagic.size()] & kHasChecksum) == 0 ||
      ZSTD_findFrameCompressedSize(frame.data(), frame.size()) != frame.size()) {
    return Failure{DecodeError::kMalformed};
  }
  const uint64_t size = ZSTD_getFrameContentSize(frame.data(), frame.size());
  if (size > kMaxCompressedValue) return Failure{DecodeError::kMalformed};  // also "unknown"
  if (decompressor_ == nullptr) decompressor_.reset(ZSTD_createDCtx());
  ASSERT(decompressor_ != nullptr);
  char* out = room_for(decoded_, size);
  if (ZSTD_decompressDCtx(decompressor_.get(), out, size, frame.data(), frame.size()) != size)
    return Failure{DecodeError::kMalformed};
  return std::string_view(out, size);
}

// --- encryption ---

std::string_view ValueCodec::encrypt(const Key& key, std::string_view name, std::string_view value,
                                     Field field) {
  char* out = begin_value(Format::kEncrypted, kMaxOverhead - kHeaderBytes + value.size());
  for (int shift = 24; shift >= 0; shift -= 8) {
    *out++ = static_cast<char>(static_cast<uint32_t>(key.id) >> shift);
  }
  take_nonce(out);
  with_associated_data(encoded_, name, field, [&](Xaes::AssociatedData data) {
    cipher_of(key).encrypt({out, Xaes::kNonceBytes}, data, value, out + Xaes::kNonceBytes);
  });
  return {encoded_.data(), kMaxOverhead + value.size()};
}

base::Result<std::string_view, DecodeError> ValueCodec::decrypt(const Keyring& keyring,
                                                                std::string_view name,
                                                                std::string_view stored,
                                                                Field field) {
  const auto id = key_id_of(stored);
  if (!id || stored.size() < kMaxOverhead) return Failure{DecodeError::kNotAuthentic};
  const Key* key = keyring.find(*id);
  if (key == nullptr) return Failure{DecodeError::kUnknownKey};
  const size_t size = stored.size() - kMaxOverhead;
  char* out = room_for(decoded_, size);
  const bool is_authentic =
      with_associated_data(stored, name, field, [&](Xaes::AssociatedData data) {
        return cipher_of(*key).decrypt(stored.substr(kHeaderAndKeyIdBytes, Xaes::kNonceBytes), data,
                                       stored.substr(kHeaderAndKeyIdBytes + Xaes::kNonceBytes),
                                       out);
      });
  if (!is_authentic) return Failure{DecodeError::kNotAuthentic};
  return std::string_view(out, size);
}

Xaes& ValueCodec::cipher_of(const Key& key) {
  const auto known = std::ranges::find(ciphers_, key, &Cipher::key);
  if (known != ciphers_.end()) return known->xaes;
  ciphers_.push_back({key, Xaes(key.bytes)});
  return ciphers_.back().xaes;
}

void ValueCodec::take_nonce(char* nonce) {
  // So many nonces share their first half, and with it the derived key. Their random second halves
  // collide with a probability below 2^-80.
  constexpr size_t kNoncesOfKey = 256;
  constexpr size_t kHalf = Xaes::kNonceBytes / 2;
  if (random_.size() <= kHalf) {
    random_.resize(kHalf * (1 + kNoncesOfKey));
    if (nonce_source_ != nullptr) {
      nonce_source_(random_);
    } else {
      const int result =
          RAND_bytes(reinterpret_cast<uint8_t*>(random_.data()), static_cast<int>(random_.size()));
      ASSERT(result == 1);
    }
  }
  random_.copy(nonce, kHalf);
  random_.copy(nonce + kHalf, kHalf, random_.size() - kHalf);
  random_.resize(random_.size() - kHalf);
}

}  // namespace quorate::codec
