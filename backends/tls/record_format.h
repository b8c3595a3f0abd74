// The header of a TLS record: type (1 byte), version (2), length of the body (2).
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace quorate::tls {

enum class RecordType : uint8_t { kChangeCipher = 20, kAlert = 21, kHandshake = 22, kData = 23 };

inline constexpr size_t kHeaderBytes = 5;
inline constexpr size_t kMaxPlainBytes = 16384;  ///< in one record
inline constexpr size_t kMaxRecordBytes = kHeaderBytes + kMaxPlainBytes + 256;

/// Returns the size of the first record with its header, kHeaderBytes while the header is
/// incomplete, or 0 if `bytes` do not begin like a record.
inline size_t record_size(std::string_view bytes) {
  const auto at = [bytes](size_t index) -> size_t { return static_cast<uint8_t>(bytes[index]); };
  if (!bytes.empty() && (at(0) < 20 || at(0) > 23)) return 0;
  if (bytes.size() < kHeaderBytes) return kHeaderBytes;
  const size_t size = kHeaderBytes + (at(3) << 8 | at(4));
  return at(1) == 3 && size <= kMaxRecordBytes ? size : 0;
}

/// Returns the length in the 4-byte header of a handshake message.
inline size_t message_length(const uint8_t* header) {
  return size_t{header[1]} << 16 | size_t{header[2]} << 8 | header[3];
}

}  // namespace quorate::tls
