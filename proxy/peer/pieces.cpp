#include "proxy/peer/pieces.h"

#include <utility>

#include "consensus/base/assert.h"
#include "consensus/base/bytes.h"

namespace quorate::peer {

void PieceQueue::add(FrameKind kind, std::vector<std::string> pieces) {
  Message message{.kind = kind, .pieces = std::move(pieces)};
  for (const std::string& piece : message.pieces) {
    ASSERT(!piece.empty());
    message.left += piece.size();
  }
  ASSERT(message.left > 0 && message.left <= kMaxMessageBytes);
  bytes_ += message.left;
  message.size = message.left;
  waiting_.push_back(std::move(message));
  fill_lanes();
}

void PieceQueue::fill_lanes() {
  for (Message& lane : lanes_) {
    if (waiting_.empty() || in_lanes_ + waiting_.front().size > kMaxMessageBytes) return;
    const size_t size = waiting_.front().size;
    if (in_lanes_ != 0 && in_lanes_ + size > room_ && size > room_ / kLanes) return;
    if (!lane.pieces.empty()) continue;
    lane = std::move(waiting_.front());
    waiting_.pop_front();
    in_lanes_ += lane.size;
  }
}

PieceQueue::Next PieceQueue::take() {
  ASSERT(!empty());
  do {
    turn_ = (turn_ + 1) % kLanes;
  } while (lanes_[turn_].pieces.empty());
  Message& message = lanes_[turn_];
  Next next;
  next.rest = std::move(message.pieces[message.taken++]);
  message.left -= next.rest.size();
  bytes_ -= next.rest.size();
  if (message.pieces.size() == 1) {
    append_frame_header(message.kind, next.rest.size(), next.head);
  } else {
    append_frame_header(FrameKind::kPiece, kPieceHeaderBytes + next.rest.size(), next.head);
    base::put(next.head, static_cast<uint8_t>(turn_));
    base::put(next.head, static_cast<uint8_t>(message.kind));
    base::put(next.head, static_cast<uint32_t>(message.left));
  }
  if (message.left == 0) {
    in_lanes_ -= message.size;
    message = {};
    fill_lanes();
  }
  return next;
}

PieceReader::Step PieceReader::add(std::string_view piece) {
  base::ByteReader reader(piece);
  const auto number = reader.get<uint8_t>();
  const auto kind = static_cast<FrameKind>(reader.get<uint8_t>());
  const size_t left = reader.get<uint32_t>();
  const std::string_view bytes = reader.take(reader.left());
  const bool may_be_long = kind == FrameKind::kForward || kind == FrameKind::kForwardReply;
  if (reader.failed() || number >= kLanes || !may_be_long || bytes.empty()) return Step::kWrong;
  Lane& lane = lanes_[number];
  const bool fits = lane.left == 0 ? announced_ + left + bytes.size() <= kMaxMessageBytes
                                   : lane.message.kind == kind && lane.left == left + bytes.size();
  if (!fits) return Step::kWrong;
  if (lane.left == 0) {
    lane.size = left + bytes.size();
    announced_ += lane.size;
  }
  lane.message.kind = kind;
  if (!lane.is_dropped()) lane.message.pieces.emplace_back(bytes);
  lane.left = left;
  if (left > 0) return Step::kMore;
  announced_ -= std::exchange(lane.size, 0);
  whole_ = std::exchange(lane.message, {});
  return Step::kWhole;
}

void PieceReader::drop_replies_above(size_t bytes) {
  for (Lane& lane : lanes_) {
    if (lane.size <= bytes || lane.message.kind != FrameKind::kForwardReply) continue;
    lane.message.pieces.resize(1);
    lane.message.pieces.emplace_back();
  }
}

size_t PieceReader::held_bytes() const {
  size_t held = 0;
  // Count the overhead of each piece too, which dominates for tiny pieces.
  for (const Lane& lane : lanes_) {
    held += lane.message.pieces.capacity() * 2 * sizeof(std::string);
    held += lane.is_dropped() ? lane.message.pieces.front().size() : lane.size - lane.left;
  }
  return held;
}

}  // namespace quorate::peer
