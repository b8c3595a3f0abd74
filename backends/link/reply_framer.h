// ReplyFramer: cuts the bytes from one backend connection into replies. A reply that fits into one
// read is returned whole, and a larger reply in pieces. The framer copies nothing and knows nothing
// of requests. Each Link has one framer.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "backends/wire/memcached/memcached_binary.h"
#include "backends/wire/memcached/memcached_reply.h"
#include "backends/wire/resp_reply.h"

namespace quorate::link {

/// The protocol spoken on a link. A client gets its replies from links of its own flavor, so
/// replies pass as the server wrote them.
enum class Flavor : uint8_t { kResp2, kResp3, kMemcachedText, kMemcachedBinary };

constexpr bool is_resp(Flavor flavor) {
  return flavor == Flavor::kResp2 || flavor == Flavor::kResp3;
}

/// A whole reply, or a part of a reply that is too large to be held.
struct ReplyPiece {
  const char* bytes = nullptr;
  size_t size = 0;
  bool first = false;     ///< begins the reply
  bool last = false;      ///< ends the reply
  bool is_plain = false;  ///< the reply is whole and holds at most one value

  bool whole() const { return first && last; }
  std::string_view view() const { return {bytes, size}; }
};

enum class ReadResult : uint8_t {
  kPiece,   ///< `piece` is filled
  kMore,    ///< more bytes are needed; the rest must be carried over
  kBroken,  ///< the server violated the protocol: close the link
};

class ReplyFramer {
 public:
  explicit ReplyFramer(Flavor flavor) : flavor_(flavor) {}

  void on_connected();
  void on_closed();
  /// Frames all further input as lines of any length, for MONITOR, until the link closes.
  void expect_lines() { expects_lines_ = true; }
  bool expects_lines() const { return expects_lines_; }

  /// Sets the input: the carried-over bytes, followed by the bytes just read.
  void begin_bytes(const char* begin, const char* end) {
    cursor_ = begin;
    end_ = end;
  }
  /// Returns false unless the input starts with a whole, plain reply. This is the fast path.
  [[gnu::always_inline]] bool next_plain_reply(ReplyPiece& piece) {
    if (scanned_ == 0 && cursor_ != end_ && !in_large_) [[likely]] {
      size_t size = 0;
      if (is_resp(flavor_)) {
        size = wire::whole_plain_reply(cursor_, end_);
      } else if (flavor_ == Flavor::kMemcachedText) {
        size = wire::whole_plain_text_reply(cursor_, end_);
      }
      if (size != 0) [[likely]] {
        piece = {.bytes = cursor_, .size = size, .first = true, .last = true, .is_plain = true};
        cursor_ += size;
        is_push_ = false;
        return true;
      }
    }
    return false;
  }
  /// Frames a reply of any form, or a line if `as_lines` is set.
  ReadResult scan_piece(ReplyPiece& piece, bool as_lines);
  /// Returns the bytes that are not framed yet.
  std::string_view unread() const { return {cursor_, static_cast<size_t>(end_ - cursor_)}; }
  /// Replaces the unread bytes. A reply starts at the first of `bytes`.
  /// REQUIRES: !in_large_reply().
  void read_from(std::string_view bytes) {
    begin_bytes(bytes.data(), bytes.data() + bytes.size());
    reset_scanner();
    scanned_ = 0;
  }

  /// Returns true between the first and the last piece of a reply.
  bool in_large_reply() const { return in_large_; }
  /// Returns the size of the current large reply if its first line states the size, else SIZE_MAX.
  size_t announced() const { return announced_; }
  /// Returns true if the last piece belongs to a RESP3 push, which answers no request.
  bool piece_is_push() const { return is_push_; }

 private:
  struct Scan {
    size_t consumed;
    bool done;
    bool broken;
    size_t missing;  // bytes that the incomplete bulk, block or body still needs
  };

  Scan scan(const char* begin, const char* end);
  static Scan scan_line(const char* begin, const char* end);
  void reset_scanner();
  size_t announced_by(const char* first_line, size_t seen_and_missing) const;

  const Flavor flavor_;
  bool in_large_ = false;
  bool is_push_ = false;
  bool expects_lines_ = false;
  // The flavor selects one of these scanners.
  wire::ReplyScanner resp_;
  wire::TextReplyScanner text_;
  wire::BinaryReplyScanner binary_;
  size_t announced_ = 0;
  size_t scanned_ = 0;  // bytes at cursor_ that the scanner has seen already
  const char* cursor_ = nullptr;
  const char* end_ = nullptr;
};

}  // namespace quorate::link
