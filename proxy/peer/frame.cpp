#include "proxy/peer/frame.h"

#include "consensus/base/assert.h"
#include "consensus/base/bytes.h"

namespace quorate::peer {

void append_frame_header(FrameKind kind, size_t payload_bytes, std::string& out) {
  ASSERT(payload_bytes <= kMaxPayloadBytes);
  base::put(out, static_cast<uint32_t>(payload_bytes + 1));
  base::put(out, static_cast<uint8_t>(kind));
}

std::string encode_frame(FrameKind kind, std::string_view payload) {
  std::string frame;
  frame.reserve(kFrameHeaderBytes + payload.size());
  append_frame_header(kind, payload.size(), frame);
  frame.append(payload);
  return frame;
}

void FrameDecoder::add(std::string_view bytes) {
  // Drop consumed bytes once they fill half of the buffer, which keeps the copying linear.
  if (taken_ * 2 >= buffer_.size()) {
    buffer_.erase(0, taken_);
    taken_ = 0;
  }
  buffer_.append(bytes);
}

std::optional<Frame> FrameDecoder::next() {
  if (broken_) return std::nullopt;
  base::ByteReader reader(unread());
  const auto length = reader.get<uint32_t>();
  if (reader.failed()) return std::nullopt;
  if (length == 0 || length - 1 > limit_) {
    broken_ = true;
    return std::nullopt;
  }
  const std::string_view content = reader.take(length);
  if (reader.failed()) return std::nullopt;
  taken_ += sizeof length + length;
  return Frame{static_cast<FrameKind>(content[0]), content.substr(1)};
}

}  // namespace quorate::peer
