// Large forwards and their replies are sent in pieces, interleaved with other frames, so that they
// delay neither Raft's heartbeats nor small commands.
//
//   piece := lane:1 kind:1 left:4 bytes       `left`: the bytes of the message after this piece
//
// A message occupies a lane until its last piece is sent, and waits if no lane is free. The lanes
// take turns. Messages may overtake each other, so each message carries its own id.
//
// The reader allocates memory for received bytes, never for an announced size. A message that is
// incomplete when the connection closes counts as not sent.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/peer/frame.h"

namespace quorate::peer {

inline constexpr size_t kLanes = 8;
inline constexpr size_t kPieceHeaderBytes = 6;
/// Message bytes per piece. The last piece may be shorter.
inline constexpr size_t kPieceBytes = size_t{64} << 10;
/// The limit for one message, and for all lanes together. Redis' largest value and its command fit.
inline constexpr size_t kMaxMessageBytes = size_t{513} << 20;

/// The outgoing messages that wait for their turn.
class PieceQueue {
 public:
  /// Queues the message that consists of `pieces`. A single piece is sent as an ordinary frame.
  /// REQUIRES: each piece is non-empty and fits a frame; the total is at most kMaxMessageBytes.
  void add(FrameKind kind, std::vector<std::string> pieces);
  /// Lets long messages share the lanes only up to `bytes`, because the receiver has to keep all
  /// incomplete messages. A message beyond that waits for the lanes, and so do all behind it.
  void limit_lanes(size_t bytes) { room_ = bytes; }
  bool empty() const { return bytes_ == 0; }
  size_t bytes() const { return bytes_; }

  /// A frame in two parts, so that the piece need not be copied.
  struct Next {
    std::string head;
    std::string rest;
  };
  /// REQUIRES: !empty().
  Next take();

 private:
  struct Message {
    FrameKind kind{};
    std::vector<std::string> pieces;  ///< empty if the lane is free
    size_t taken = 0;                 ///< pieces already taken
    size_t size = 0;                  ///< total bytes
    size_t left = 0;                  ///< bytes not taken yet
  };

  void fill_lanes();

  std::array<Message, kLanes> lanes_;
  std::deque<Message> waiting_;  ///< messages that wait for a lane, or for room in the lanes
  size_t in_lanes_ = 0;          ///< the total size of the messages in the lanes
  size_t room_ = kMaxMessageBytes;
  size_t turn_ = 0;
  size_t bytes_ = 0;
};

class PieceReader {
 public:
  enum class Step : uint8_t {
    kMore,   ///< the message is incomplete
    kWhole,  ///< take() returns the complete message
    kWrong,  ///< the piece is invalid; the caller must stop reading
  };
  Step add(std::string_view piece);

  struct Message {
    FrameKind kind{};
    std::vector<std::string> pieces;  ///< in order of arrival; at least one
  };
  /// REQUIRES: add() has just returned kWhole.
  Message take() { return std::move(whole_); }
  /// Drops all but the first piece of each incomplete reply above `bytes`, also the pieces that are
  /// still to come. Such a message is complete with one empty piece in their place.
  void drop_replies_above(size_t bytes);
  /// Returns the memory that unfinished messages take.
  size_t held_bytes() const;

 private:
  struct Lane {
    Message message;
    size_t size = 0;  ///< the announced size of the message
    size_t left = 0;  ///< bytes still missing; 0 if the lane is free

    bool is_dropped() const { return !message.pieces.empty() && message.pieces.back().empty(); }
  };
  std::array<Lane, kLanes> lanes_;
  size_t announced_ = 0;  ///< the sum of the lanes' sizes
  Message whole_;
};

}  // namespace quorate::peer
