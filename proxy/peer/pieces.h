// Pieces: forwards, and replies to them, that are larger than a frame should be. They travel
// between other frames, so that neither Raft's heartbeats nor small commands wait for a large one.
//
//   piece := lane:1 kind:1 left:4 bytes       `left`: what follows this piece, of its message
//
// A message has a lane for itself until its last piece has left. Lanes take turns; who finds none
// free waits for one. Messages overtake each other: each says itself whose it is.
//
// Whoever reads allocates for what has come, never for what is announced. A message that is not
// whole when the connection ends has not been sent.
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
/// Of a message; the last piece has what is left.
inline constexpr size_t kPieceBytes = size_t{64} << 10;
/// Redis' longest value with its command. Also the bound for the messages in all lanes together.
inline constexpr size_t kMaxMessageBytes = size_t{513} << 20;

/// What waits for its turn.
class PieceQueue {
 public:
  /// The bytes are those of `pieces`, one behind the other. One alone travels as an ordinary frame.
  /// REQUIRES: none is empty or too long for a frame, and all are at most kMaxMessageBytes.
  void add(FrameKind kind, std::vector<std::string> pieces);
  bool empty() const { return bytes_ == 0; }
  size_t bytes() const { return bytes_; }

  /// A frame: its payload's end is not copied.
  struct Next {
    std::string head;
    std::string rest;
  };
  /// REQUIRES: !empty().
  Next take();

 private:
  struct Message {
    FrameKind kind{};
    std::vector<std::string> pieces;  ///< none: the lane is free
    size_t taken = 0;                 ///< of them
    size_t size = 0;                  ///< bytes
    size_t left = 0;                  ///< bytes not taken yet
  };

  void fill_lanes();

  std::array<Message, kLanes> lanes_;
  std::deque<Message> waiting_;  ///< for a lane, or for room in the lanes
  size_t in_lanes_ = 0;          ///< the sizes of their messages
  size_t turn_ = 0;
  size_t bytes_ = 0;
};

class PieceReader {
 public:
  enum class Step : uint8_t {
    kMore,   ///< the message is not whole
    kWhole,  ///< take() has it
    kWrong,  ///< it cannot be: nothing more is to be read
  };
  Step add(std::string_view piece);

  struct Message {
    FrameKind kind{};
    std::vector<std::string> pieces;  ///< as they came; one at least
  };
  /// REQUIRES: add() has just said kWhole.
  Message take() { return std::move(whole_); }
  /// Returns the memory that unfinished messages take.
  size_t held_bytes() const;

 private:
  struct Lane {
    Message message;
    size_t size = 0;  ///< as announced
    size_t left = 0;  ///< 0: it is free
  };
  std::array<Lane, kLanes> lanes_;
  size_t announced_ = 0;  ///< of all lanes
  Message whole_;
};

}  // namespace quorate::peer
