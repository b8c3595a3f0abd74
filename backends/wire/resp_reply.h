// Finds the end of a RESP2 or RESP3 reply.
//
// Replies are forwarded unchanged, so framing is enough. The scanner counts the outstanding
// elements, each of which is a line, or a line and a bulk. It needs no recursion and no allocation
// at any depth, and accepts input in any pieces.
//
// The scanner checks lengths and CR LF strictly, but not the content of a line. backends/link calls
// it for every reply, and the fuzzers compare it with the reader of hiredis.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>

#include "consensus/base/limits.h"

namespace quorate::wire {

/// Returns the size of a complete status, number, nil or bulk at `begin`, the most common replies.
/// Returns 0 for any other input, which needs a ReplyScanner.
/// REQUIRES: begin < end.
[[gnu::always_inline]] inline size_t whole_plain_reply(const char* begin, const char* end) {
  constexpr ptrdiff_t kLongestLine = 24;
  const char* p = begin + 1;
  if (*begin == '$') [[likely]] {
    constexpr ptrdiff_t kMaxDigits = 7;
    constexpr ptrdiff_t kShortestRest = 5;  // "0\r\n\r\n"; so many digits need no check of `end`
    if (end - p < kShortestRest) return 0;
    ptrdiff_t length = 0;
    const char* digits = p;
#pragma GCC unroll 7
    for (ptrdiff_t i = 0; i < kMaxDigits; ++i, ++p) {
      if (i >= kShortestRest && p == end) return 0;
      const auto digit = static_cast<unsigned>(*p - '0');
      if (digit > 9) break;
      length = length * 10 + digit;
    }
    if (p == digits || end - p < length + 4) return 0;
    const char* behind = p + 2 + length;
    if (std::memcmp(p, "\r\n", 2) != 0 || std::memcmp(behind, "\r\n", 2) != 0) return 0;
    return static_cast<size_t>(behind + 2 - begin);
  }
  if (*begin != '+' && *begin != ':') return 0;
  const char* stop = end - 1 - p < kLongestLine ? end - 1 : p + kLongestLine;
  while (p < stop && *p != '\r') ++p;
  if (p >= stop || p[1] != '\n') return 0;
  return static_cast<size_t>(p + 2 - begin);
}

class ReplyScanner {
 public:
  struct Progress {
    size_t consumed = 0;  ///< whole lines and (parts of) bulks; an unfinished short line stays
    bool done = false;    ///< the reply ends at `consumed`
    bool broken = false;  ///< the bytes are not RESP: close the connection
  };

  /// Continues the current reply. Call reset() after `done`.
  Progress feed(const char* begin, const char* end);

  void reset() {
    elements_left_ = 1;
    bulk_left_ = 0;
  }

  /// Returns the bytes that the current bulk still needs, with CR LF; 0 between elements. Inside a
  /// very long error or status line, the result is larger than any bulk.
  int64_t bulk_left() const { return bulk_left_; }

 private:
  static constexpr int64_t kLineLeft = INT64_MAX;

  int64_t elements_left_ = 1;
  int64_t bulk_left_ = 0;
};

}  // namespace quorate::wire
