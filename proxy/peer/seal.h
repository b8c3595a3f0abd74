// Seal: authenticates one direction of a peer connection after the handshake.
//
//   record := length:4 kind:1 bytes tag:16       a frame of kind kRecord
//
// The bytes of all records, in order, are the stream of the other frames. Frames that are written
// together share a record, so a batch of forwarded commands costs one tag. The tag is AES-256-GMAC
// (NIST SP 800-38D), with the number of the record as its IV: a record that is changed, inserted,
// dropped, repeated or reordered fails the check. Nothing is encrypted.
#pragma once

#include <openssl/types.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "proxy/peer/frame.h"

namespace quorate::peer {

inline constexpr size_t kTagBytes = 16;
/// The maximum bytes of frames in one record.
inline constexpr size_t kRecordBytes = size_t{16} << 10;

class Seal {
 public:
  /// REQUIRES: a key of 32 bytes that no other connection or direction uses (record_key()).
  explicit Seal(std::string_view key);

  /// Returns the next record, encoded and tagged. REQUIRES: at most kRecordBytes.
  std::string close(std::string_view bytes);
  /// Returns the bytes in `record`, or nothing if it is not the sender's next record.
  std::optional<std::string_view> open(const Frame& record);

 private:
  std::array<char, kTagBytes> next_tag(std::string_view bytes);

  std::unique_ptr<EVP_CIPHER_CTX, void (*)(EVP_CIPHER_CTX*)> cipher_;
  uint64_t counter_ = 0;
};

}  // namespace quorate::peer
