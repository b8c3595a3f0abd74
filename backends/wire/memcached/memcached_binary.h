// Frames the requests and replies of memcached's binary protocol, in place.
//
// The codec checks a request's lengths as memcached 1.6.18 does, and refuses a bad request with the
// server's status and text. Some requests would put the server out of step: an unknown command with
// a body, or bytes after the key of GAT, TOUCH or STAT. The codec drops exactly their body, or
// closes the connection. A quiet request is sent in its loud form, so that every request on a
// backend connection gets one reply. That reply gets the client's opcode back, or is hidden.
//
// The codec does no I/O. Its callers are proxy/memcached, backends/link and the fuzzers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "backends/wire/memcached/memcached_status.h"

namespace quorate::wire {

inline constexpr size_t kBinaryHeaderBytes = 24;
inline constexpr unsigned char kBinaryRequestMagic = 0x80;
inline constexpr unsigned char kBinaryReplyMagic = 0x81;

enum class BinaryOpcode : uint8_t {
  kGet = 0x00,
  kSet = 0x01,
  kAdd = 0x02,
  kReplace = 0x03,
  kDelete = 0x04,
  kIncrement = 0x05,
  kDecrement = 0x06,
  kQuit = 0x07,
  kFlush = 0x08,
  kGetQ = 0x09,
  kNoop = 0x0A,
  kVersion = 0x0B,
  kGetK = 0x0C,
  kGetKQ = 0x0D,
  kAppend = 0x0E,
  kPrepend = 0x0F,
  kStat = 0x10,
  kSetQ = 0x11,
  kAddQ = 0x12,
  kReplaceQ = 0x13,
  kDeleteQ = 0x14,
  kIncrementQ = 0x15,
  kDecrementQ = 0x16,
  kQuitQ = 0x17,
  kFlushQ = 0x18,
  kAppendQ = 0x19,
  kPrependQ = 0x1A,
  kVerbosity = 0x1B,  ///< in the specification; 1.6.18 does not know it
  kTouch = 0x1C,
  kGat = 0x1D,
  kGatQ = 0x1E,
  kSaslList = 0x20,
  kSaslAuth = 0x21,
  kSaslStep = 0x22,
  kGatK = 0x23,
  kGatKQ = 0x24,
};

enum class BinaryStatusCode : uint16_t {
  kOk = 0x00,
  kNotFound = 0x01,
  kExists = 0x02,
  kTooLarge = 0x03,
  kInvalid = 0x04,
  kNotStored = 0x05,
  kNotNumeric = 0x06,
  kAuthError = 0x20,
  kAuthContinue = 0x21,
  kUnknownCommand = 0x81,
  kOutOfMemory = 0x82,
  kInternal = 0x84,
  kTemporary = 0x86,
};

/// Returns the text that the server sends with an error.
std::string_view binary_status_text(BinaryStatusCode status);

/// The result of frame_binary_request(). Its views point into the caller's bytes.
struct BinaryRequest {
  BinaryOpcode opcode{};  ///< as sent
  BinaryOpcode loud{};    ///< the opcode for the backend; equals `opcode` unless `quiet`
  bool quiet = false;
  bool as_is = false;   ///< the frame's bytes may go to a backend as they are
  uint32_t opaque = 0;  ///< the frame's four bytes, never byte-swapped
  uint64_t cas = 0;
  std::string_view extras;
  std::string_view key;     ///< STAT: the topic; SASL: the mechanism
  size_t size = 0;          ///< bytes of the frame (kComplete), or bytes parsed (kLarge, kAnswered)
  size_t value_offset = 0;  ///< the size of header, extras and key
  int64_t value_size = 0;

  // kAnswered
  BinaryStatusCode answer{};  ///< kOk: close without a reply
  int64_t swallow = 0;        ///< bytes to drop after `size`
  bool closes = false;        ///< framing is lost: close after the answer
};

/// Frames one request at the start of [begin, end).
///
/// kLarge means that the frame does not fit into kReadBytes. The first `size` bytes (header, extras
/// and key) are parsed. The remaining `value_size` bytes must be streamed.
MemcachedStatus frame_binary_request(const char* begin, const char* end,
                                     const MemcachedLimits& limits, BinaryRequest& request);

/// Appends header, extras and key for a backend, with the loud opcode and with unused fields
/// cleared. The caller appends the value.
void append_loud(const BinaryRequest& request, std::string& out);

/// Appends a reply that carries no cas: an error with its text, or success (NOOP, VERSION, …).
void append_binary_reply(BinaryOpcode opcode, uint32_t opaque, BinaryStatusCode status,
                         std::string_view text, std::string& out);

/// Appends one packet of STAT's reply. The last packet has neither name nor value.
void append_binary_stat(uint32_t opaque, std::string_view name, std::string_view value,
                        std::string& out);

// Replies for a failed backend. The status is "temporary failure" if the request was certainly not
// executed and can be retried, else "internal error". With these codes libmemcached fails a write
// and reconnects; it treats a failed get as a miss with any code. The codes that libmemcached knows
// would be untrue (too large, not stored) or make it abort in an incr (out of memory,
// authentication).
void append_binary_unavailable(BinaryOpcode opcode, uint32_t opaque, std::string_view address,
                               std::string& out);
void append_binary_indeterminate(BinaryOpcode opcode, uint32_t opaque, std::string_view address,
                                 std::string& out);
/// Appends the error for a command that other backends executed, but this backend did not.
void append_binary_in_part(BinaryOpcode opcode, uint32_t opaque, std::string_view address,
                           std::string& out);

// --- replies ---

struct BinaryReplyHeader {
  BinaryOpcode opcode{};
  BinaryStatusCode status{};
  uint8_t extras_size = 0;
  uint16_t key_size = 0;
  uint32_t body_size = 0;  ///< extras, key and value
  uint32_t opaque = 0;     ///< never byte-swapped
  uint64_t cas = 0;
};

/// REQUIRES: `bytes` points to a whole header that a BinaryReplyScanner has accepted.
BinaryReplyHeader read_binary_reply_header(const char* bytes);

/// Gives the reply that begins at `header` the opcode its client sent.
inline void set_reply_opcode(char* header, BinaryOpcode opcode) {
  header[1] = static_cast<char>(opcode);
}

/// Writes `opaque`, byte for byte, into the request or reply that begins at `header`.
void set_opaque(char* header, uint32_t opaque);

/// Returns true if a quiet opcode hides this reply: a miss in the GET family, else a success.
bool hides_reply(BinaryOpcode opcode, BinaryStatusCode status);

class BinaryReplyScanner {
 public:
  struct Progress {
    size_t consumed = 0;  ///< whole headers and (parts of) bodies; an unfinished header stays
    bool done = false;    ///< the reply ends at `consumed`
    bool broken = false;  ///< the bytes violate the protocol: close the connection
  };

  /// Continues the current reply, which has many packets for STAT. Call reset() after `done`.
  Progress feed(const char* begin, const char* end);

  void reset() { *this = BinaryReplyScanner{}; }

  /// Returns the number of bytes that the current body still needs; 0 between packets.
  int64_t body_left() const { return body_left_; }

 private:
  int64_t body_left_ = 0;
  bool more_packets_ = false;
};

}  // namespace quorate::wire
