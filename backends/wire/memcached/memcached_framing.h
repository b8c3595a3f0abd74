// Helpers for refusing a request and for framing its data block. Only the two halves of the text
// codec use them: memcached_text.cpp and memcached_meta.cpp.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "backends/wire/memcached/memcached_line.h"
#include "backends/wire/memcached/memcached_text.h"

namespace quorate::wire {

inline constexpr std::string_view kBadFormat = "CLIENT_ERROR bad command line format";

/// Returns `answer`, or "" if `noreply` hides it.
inline std::string_view loud(const TextRequest& request, std::string_view answer) {
  return request.noreply ? std::string_view{} : answer;
}

inline MemcachedStatus answer_with(TextRequest& request, std::string_view answer) {
  request.as_is = false;
  request.answer = answer;
  return MemcachedStatus::kAnswered;
}

/// Refuses the request and drops its data block. REQUIRES: value_size is known.
inline MemcachedStatus swallow_with(TextRequest& request, std::string_view answer) {
  request.swallows = true;
  return answer_with(request, answer);
}

inline MemcachedStatus close_with(TextRequest& request, std::string_view answer) {
  request.closes = true;
  return answer_with(request, answer);
}

/// Returns false if the length of the data block is invalid or ambiguous: the server reads
/// 4294967299 as 3. Otherwise sets value_size.
inline bool read_value_size(std::string_view word, TextRequest& request, bool& plain) {
  int64_t size = 0;
  if (!read_signed(word, size, plain) || size < 0 || size > INT32_MAX - 2) return false;
  request.value_size = size;
  return true;
}

/// Frames the data block after a valid line. REQUIRES: line_size and value_size are set.
MemcachedStatus frame_value(const char* begin, const char* end, const MemcachedLimits& limits,
                            TextRequest& request);

// --- meta (memcached_meta.cpp) ---

/// Frames mg, md and ma.
MemcachedStatus frame_meta(TextRequest& request);
MemcachedStatus frame_meta_set(const char* begin, const char* end, const MemcachedLimits& limits,
                               const LineReader& line, TextRequest& request);
MemcachedStatus frame_meta_debug(TextRequest& request);
/// Appends the command line for a backend, without CR LF.
void append_canonical_meta(std::string_view name, const TextRequest& request, std::string& out);

}  // namespace quorate::wire
