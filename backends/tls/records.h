// Records: the record layer of one TLS connection after its handshake. Bytes go in and come out;
// there is no socket and no clock.
//
// OpenSSL makes the handshake and computes the ciphers, but the records are framed here, as in
// kernel TLS. So a record that arrives whole needs no allocation, an idle connection holds only its
// keys, and a connection can move to another process. There is no code for renegotiation,
// compression or CBC.
//
// Invariants: no byte is returned before the tag of its record was checked. After an end, nothing
// is opened.
//
// Sources: RFC 8446 (4.6, 5, 6), RFC 5246 (6.2).
#pragma once

#include <sys/uio.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "backends/tls/failure.h"
#include "backends/tls/traffic_key.h"

namespace quorate::tls {

// The header of a record: type (1 byte), version (2), length of the body (2).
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

/// The result of a handshake.
struct Keys {
  KeyState reading{};
  KeyState writing{};
  Suite suite{};
  uint16_t max_plain_bytes = kMaxPlainBytes;  ///< a client may ask for less, down to 512
  bool is_server = false;
};

class Records {
 public:
  static constexpr size_t kBatchBytes = 4 * kMaxPlainBytes;   ///< the most for one seal()
  static constexpr size_t kSealedBytes = kBatchBytes + 4096;  ///< the most from one seal()
  static constexpr size_t kCloseNotifyBytes = 32;
  /// TLS 1.3 changes its key after this many records. The limit for AES-GCM is 2^24.5.
  static constexpr uint64_t kRecordsPerKey = uint64_t{1} << 24;

  explicit Records(const Keys& keys);

  /// Returns the whole state, with the keys. After that, this object must not seal again.
  std::string save() const;
  /// Returns nullptr unless `saved` is from save().
  static std::unique_ptr<Records> restore(std::string_view saved);

  struct Sealed {
    size_t taken = 0;  ///< plain bytes
    size_t size = 0;   ///< bytes in `out`
  };
  /// Seals the bytes of `pieces` behind the first `skip`. `out` has room for kSealedBytes.
  Sealed seal(std::span<const iovec> pieces, size_t skip, char* out);
  /// Writes the last record, an alert, and returns its size. The alert names a failure of open().
  /// `out` has room for kCloseNotifyBytes.
  size_t seal_close_notify(char* out);

  /// Opens all whole records, keeps the rest, and returns the number of plain bytes. `out` has room
  /// for `input` and kMaxRecordBytes, and does not overlap `input`.
  size_t open(std::string_view input, char* out);
  /// Returns true after the other end's close_notify, and after a failure.
  bool has_ended() const { return progress_.has_ended; }
  /// Returns true while the beginning of a record is kept: up to kMaxRecordBytes.
  bool has_partial() const { return !partial_.empty(); }
  /// Frees that beginning, and so fails.
  void drop_partial();
  const Failure* failure() const { return failure_.get(); }

 private:
  /// What has arrived beside the data.
  struct Progress {
    uint32_t ticket_left = 0;          // the bytes of a NewSessionTicket that are still to come
    std::array<uint8_t, 5> message{};  // a handshake message's header, and a KeyUpdate's one byte
    uint8_t message_size = 0;
    bool owes_update = false;
    bool has_ended = false;
    uint8_t goodbye = 0;  // the description of the last alert to send
  };
  class Source;

  uint8_t* seal_record(RecordType type, Source& source, size_t size, uint8_t* out);
  uint8_t* seal_message(RecordType type, std::span<const uint8_t> message, uint8_t* out);
  size_t open_record(std::string_view record, uint8_t* out);
  void take_other(RecordType type, std::span<const uint8_t> content);
  void take_alert(std::span<const uint8_t> content);
  void take_messages(std::span<const uint8_t> content);
  size_t fail(uint8_t alert, Reason reason, const char* why);

  TrafficKey reading_;
  TrafficKey writing_;
  std::string partial_;  // the beginning of a record
  std::unique_ptr<Failure> failure_;
  Progress progress_;
  const Suite suite_;
  const uint16_t max_plain_bytes_;
  const bool is_server_;
  bool is_long_write_ = false;  // the last one to a server; its rest may come as another write
  uint8_t updates_ = 0;         // in this open()
  struct {
    uint8_t empty_records;
    uint8_t warnings;
  } since_data_{};
};

}  // namespace quorate::tls
