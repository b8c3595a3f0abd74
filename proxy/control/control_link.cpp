#include "proxy/control/control_link.h"

namespace quorate::control {

void queue_requests(link::Link& link, base::ChunkPool& chunks, std::string_view bytes,
                    size_t count) {
  link.requests().append(chunks, bytes);
  for (size_t i = 0; i < count; ++i) link.push({.kind = link::PendingKind::kReceiver});
}

std::string unsent_bytes(const link::Link& link) {
  std::string bytes;
  link.visit_unsent([&bytes](const char* part, size_t size) {
    bytes.append(part, size);
    return true;
  });
  return bytes;
}

bool read_replies(link::Link& link, base::ChunkPool& chunks, std::string_view bytes,
                  const std::function<AfterPiece(const link::ReplyPiece&)>& on_piece) {
  link.framer.begin_bytes(link.carry.put_before(bytes.data()), bytes.data() + bytes.size());
  link::ReplyPiece piece;
  while (true) {
    const auto result = link.next_piece(piece);
    if (result == link::ReadResult::kMore) break;
    if (result == link::ReadResult::kBroken) return false;
    const AfterPiece next = on_piece(piece);
    if (next != AfterPiece::kReadOn) return next == AfterPiece::kClosed;
  }
  link.end_bytes(chunks);
  return true;
}

}  // namespace quorate::control
