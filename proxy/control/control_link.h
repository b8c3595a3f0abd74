// Requests and replies on the control thread's own connections to backends. These functions only
// move bytes through a link::Link. The caller, Prober, owns the sockets.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "backends/link/link.h"

namespace quorate::control {

/// Queues `bytes`, which hold `count` requests.
void queue_requests(link::Link& link, base::ChunkPool& chunks, std::string_view bytes,
                    size_t count = 1);

/// Returns a copy of the bytes that the link may write now.
std::string unsent_bytes(const link::Link& link);

enum class AfterPiece : uint8_t {
  kReadOn,
  kClosed,  ///< the callback has closed the link, which must not be touched any more
  kInvalid,
};

/// Returns false if the bytes break the protocol or `on_piece` returns kInvalid. Calls `on_piece`
/// for each reply, or each piece of a long reply. REQUIRES: `bytes` lie in the io::ReadBuffer.
[[nodiscard]] bool read_replies(link::Link& link, base::ChunkPool& chunks, std::string_view bytes,
                                const std::function<AfterPiece(const link::ReplyPiece&)>& on_piece);

}  // namespace quorate::control
