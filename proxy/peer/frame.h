// Frames divide the byte stream between two proxies into messages.
//
//   frame := length:4 kind:1 payload        little-endian; the length counts kind and payload
//
// A length above the limit closes the connection before any memory is allocated for the frame. The
// limit is small until the peer is authenticated. The kind determines the payload's format.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::peer {

enum class FrameKind : uint8_t {
  kHello = 1,          ///< each side's first frame (hello.h)
  kProof = 2,          ///< each side's second frame (proof.h)
  kRefusal = 3,        ///< the reason for closing, as text
  kPing = 4,           ///< a keepalive
  kRecord = 5,         ///< carries all frames after the handshake, unless TLS does (seal.h)
  kOffer = 6,          ///< the secrets that the sender has now (authenticator.h)
  kNewKey = 7,         ///< the sender's later records have a new key; it ends a record
  kMember = 16,        ///< group messages of voters and learners; may be lost
  kFollow = 17,        ///< group messages between an observer and its voter; never dropped
  kRequest = 18,       ///< JSON: a request to become a member (proxy/member/join/joining.h)
  kResponse = 19,      ///< JSON: the reply to kRequest
  kForward = 20,       ///< commands of a quorum pool, for the owner of their slots
  kForwardReply = 21,  ///< the outcomes of kForward, on the same connection
  kPiece = 22,         ///< a piece of a large kForward or kForwardReply (pieces.h)
  kAskTime = 23,       ///< asks a member for its clocks (proxy/member/clock_sync.h)
  kTime = 24,          ///< the reply to kAskTime
  kDrillMessage = 25,  ///< only on a drill link (proxy/member/peers/drill_links.h)
  kStats = 26,         ///< proxy/control/fleet/stats_messages.h; may be lost
};

inline constexpr size_t kFrameHeaderBytes = 5;
/// The payload limit. A log entry of 1 MiB and its envelope fit twice.
inline constexpr size_t kMaxPayloadBytes = size_t{4} << 20;
/// The payload limit during the handshake.
inline constexpr size_t kMaxHandshakeBytes = 4096;

struct Frame {
  FrameKind kind{};
  std::string_view payload;  ///< valid until the next call of the decoder
  /// The rest of a message that arrived in pieces, or one empty piece if that rest was dropped.
  std::vector<std::string> more{};
};

/// These functions encode frames. REQUIRES: a payload of at most kMaxPayloadBytes.
void append_frame_header(FrameKind kind, size_t payload_bytes, std::string& out);
std::string encode_frame(FrameKind kind, std::string_view payload);

class FrameDecoder {
 public:
  void add(std::string_view bytes);
  /// Returns the next complete frame, or nullopt if more bytes are needed or broken() is true.
  std::optional<Frame> next();
  /// Returns true after an invalid length. The decoder then returns no more frames.
  bool broken() const { return broken_; }
  /// Returns the bytes that next() has not consumed. They are valid until the next add().
  std::string_view unread() const { return std::string_view(buffer_).substr(taken_); }
  size_t held_bytes() const { return buffer_.capacity(); }
  void set_limit(size_t payload_bytes) { limit_ = payload_bytes; }

 private:
  std::string buffer_;
  size_t taken_ = 0;  // bytes of buffer_ that next() has consumed
  size_t limit_ = kMaxHandshakeBytes;
  bool broken_ = false;
};

}  // namespace quorate::peer
