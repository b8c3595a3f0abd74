#include "backends/link/link.h"

#include <algorithm>
#include <utility>

namespace quorate::link {

void Link::on_connected(base::ChunkPool& pool, const Greeting& greeting) {
  ASSERT(state_ == LinkState::kConnecting);
  state_ = LinkState::kHandshake;
  greeting_.append(pool, greeting.bytes);
  greeting_replies_left_ = greeting.replies;
  // The number 0 gives more replies than are ever left.
  left_at_mark_ = greeting.replies + 1 - greeting.mark_reply;
  left_at_fence_ = greeting.replies + 1 - greeting.fence_reply;
  framer.on_connected();
  partly_delivered_ = false;
}

void Link::take_socket(Link& closing) {
  state_ = LinkState::kReady;
  framer.on_connected();
  io = std::exchange(closing.io, nullptr);
  closing.bind_socket(*this);
}

void Link::limit_queue(size_t bytes) {
  constexpr size_t kBytesOfCommand = 128;  // its Pending, and its part of a split command
  constexpr size_t kMinCommands = 1024;
  max_bytes_ = std::max(bytes, limits::kReadBytes);
  surely_fitting_bytes_ = std::min(max_bytes_, limits::kRequestHighWater);
  max_commands_ = static_cast<uint32_t>(
      std::clamp<size_t>(bytes / kBytesOfCommand, kMinCommands, limits::kPendingPerLink));
}

void Link::close(base::ChunkPool& pool) {
  state_ = LinkState::kClosed;
  requests_.reset(pool);
  greeting_.clear(pool);
  pendings_.clear();
  trim();
  popped_ = 0;
  sync = {};
  carry.release();
  answered_ = 0;
  framer.on_closed();
  partly_delivered_ = false;
  is_gated = false;
  gated_reply.clear(pool);
  wants_reading = true;
  wants_close = false;
}

std::string_view Link::copy_front_request(base::ChunkPool& pool, std::string& room) {
  const Pending& front = pendings_.front();
  // An upload that was answered before its end leaves no valid offset.
  if (front.is_upload || answered_ < requests_.kept() || answered_ > front.end) return {};
  requests_.release(pool, front_begin());  // the next requests then lie in the first chunk
  // Nobody needs the large value of a memcached request.
  const auto size = static_cast<size_t>(front.end - answered_);
  room.resize(speaks_resp() ? size : std::min(size, limits::kReadBytes));
  requests_.copy_out(answered_, room.size(), room.data());
  return room;
}

}  // namespace quorate::link
