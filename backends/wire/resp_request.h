// Frames the RESP commands of clients in place: the arguments are views into the input.
//
// Framing is strict: lengths are canonical decimals, and CR LF follows every line and every bulk.
// (redis-server skips the two bytes after a bulk unchecked, but a proxy must check them.) So a
// framed array can be forwarded byte for byte. Only inline commands are split and encoded again.
//
// The code knows no command and does no I/O. Its callers are proxy/redis and the fuzzers.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "consensus/base/limits.h"

namespace quorate::wire {

enum class RequestStatus : uint8_t {
  kComplete,    ///< one command: `arguments`, `size`
  kNothing,     ///< `size` bytes without a command: an empty line or an empty array
  kIncomplete,  ///< more bytes are needed; nothing is consumed
  kLarge,       ///< an array too large to wait for: `arguments` so far, see below
  kError,       ///< framing is lost: `error`; the connection must be closed
};

struct RequestLimits {
  int64_t count = limits::kMultibulkCount;
  int64_t bulk = static_cast<int64_t>(limits::kBulkBytes);
  bool authenticated = true;  ///< only chooses the error text
};

/// The size of "expected '$', got 'X'", the only error text that is not constant.
inline constexpr size_t kUnexpectedBytes = 21;

/// The arguments of one command, as views. The list keeps its memory for the next command.
class ArgumentList {
 public:
  size_t size() const { return size_; }
  bool empty() const { return size_ == 0; }
  const std::string_view& operator[](size_t index) const { return items_[index]; }
  const std::string_view& front() const { return items_[0]; }
  const std::string_view& back() const { return items_[size_ - 1]; }
  const std::string_view* begin() const { return items_.get(); }
  const std::string_view* end() const { return items_.get() + size_; }
  const std::string_view* data() const { return items_.get(); }

  void clear() { size_ = 0; }
  /// Makes room for `count` arguments. Growing step by step takes up to three times the memory.
  void reserve(size_t count);
  [[gnu::always_inline]] void add(const char* bytes, size_t count) {
    if (size_ == capacity_) [[unlikely]]
      reserve(std::max<size_t>(2 * size_t{capacity_}, 16));
    items_[size_++] = {bytes, count};
  }

 private:
  std::unique_ptr<std::string_view[]> items_;
  uint32_t size_ = 0;
  uint32_t capacity_ = 0;
};

/// The result of frame_request(). The caller reuses the object, so that its buffers are not
/// allocated again for each command.
struct Request {
  ArgumentList arguments;
  size_t size = 0;         ///< bytes of the whole frame
  bool is_inline = false;  ///< not an array: must be re-encoded (arguments point into `unquoted`)
  int64_t declared_count = 0;  ///< kLarge: arguments of the whole command
  std::string_view error;      ///< kError: the text after "-ERR Protocol error: "
  std::string unquoted;        ///< inline: the arguments' bytes without quotes
  std::array<char, kUnexpectedBytes> unexpected;  ///< room for an error text

  std::string_view name() const { return arguments.front(); }
};

/// Frames one command at the start of [begin, end).
///
/// The result is kLarge as soon as the frame is known to exceed kReadBytes. `arguments` and `size`
/// then cover the complete arguments so far (perhaps none), and a RequestScanner must read the
/// rest.
inline RequestStatus frame_request(const char* begin, const char* end, const RequestLimits& limits,
                                   Request& request);

/// Scans one array that is too large to be buffered, in any pieces. The caller forwards, stores or
/// drops the bytes.
class RequestScanner {
 public:
  /// Starts after the count line, and expects `limits.count` arguments.
  explicit RequestScanner(const RequestLimits& limits) : limits_(limits), left_(limits.count) {}

  struct Progress {
    size_t consumed = 0;     ///< bytes that belong to the command; an unfinished length line stays
    bool done = false;       ///< the command ends at `consumed`
    std::string_view error;  ///< not empty: framing is lost; may point into the scanner
  };
  Progress feed(const char* begin, const char* end);
  /// Returns the number of arguments that have not begun yet.
  int64_t arguments_left() const { return left_; }

 private:
  RequestLimits limits_;
  int64_t left_;  // arguments whose length line is still to come
  std::array<char, kUnexpectedBytes> unexpected_;
  int64_t bulk_left_ = -1;  // bytes of the current argument with its CR LF; -1: between arguments
};

/// The slow path of frame_request(), which handles any input.
RequestStatus frame_request_slow_path(const char* begin, const char* end,
                                      const RequestLimits& limits, Request& request);

namespace frame_detail {

inline constexpr ptrdiff_t kShortLine = 7;

/// Returns the number of 1 to 4 digits in the line at `p`, and moves `p` past the line's CR LF.
/// Returns -1 for any other line. `p` points to the type byte.
/// REQUIRES: kShortLine readable bytes at `p`.
[[gnu::always_inline]] inline int64_t read_short_line(const char*& p) {
  int64_t number = static_cast<unsigned char>(p[1]) - '0';
  if (static_cast<uint64_t>(number) > 9) return -1;
  p += 2;
  if (*p != '\r') {
    if (number == 0) return -1;
    do {
      const int64_t digit = static_cast<unsigned char>(*p) - '0';
      if (static_cast<uint64_t>(digit) > 9 || number >= 1000) return -1;
      number = number * 10 + digit;
      ++p;
    } while (*p != '\r');
  }
  if (p[1] != '\n') return -1;
  p += 2;
  return number;
}

/// Returns false unless the command is complete and has only short length lines. This is the fast
/// path of frame_request().
[[gnu::always_inline]] inline bool frame_plainly(const char* begin, const char* end,
                                                 const RequestLimits& limits, Request& request) {
  const char* p = begin;
  if (end - p < kShortLine || *p != '*') return false;
  int64_t left = read_short_line(p);
  if (left <= 0 || left > limits.count) return false;
  const int64_t bulk_limit = limits.bulk;
  do {
    if (end - p < kShortLine || *p != '$') return false;
    const int64_t length = read_short_line(p);
    if (static_cast<uint64_t>(length) > static_cast<uint64_t>(bulk_limit)) return false;
    const char* behind = p + length;
    if (end - behind < 2 || behind[0] != '\r' || behind[1] != '\n') return false;
    request.arguments.add(p, static_cast<size_t>(length));
    p = behind + 2;
  } while (--left != 0);
  request.size = static_cast<size_t>(p - begin);
  return true;
}

}  // namespace frame_detail

[[gnu::always_inline]] inline RequestStatus frame_request(const char* begin, const char* end,
                                                          const RequestLimits& limits,
                                                          Request& request) {
  request.arguments.clear();
  request.is_inline = false;
  if (frame_detail::frame_plainly(begin, end, limits, request)) [[likely]]
    return RequestStatus::kComplete;
  return frame_request_slow_path(begin, end, limits, request);
}

}  // namespace quorate::wire
