// Reads the words and numbers of a memcached command line, as memcached 1.6.18 does.
//
// The server cuts a line at the first NUL, and ends it at LF or CR LF. Only a space separates
// words. Numbers are read by strtol, which allows leading blanks, a sign, and any text after a
// blank. The reader accepts all these forms but marks them as not plain, so that they are never
// forwarded unchanged. Only the memcached codecs use this file.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>

namespace quorate::wire {

/// Returns the first space or control character (<= 0x20) in [p, end), or `end`. The bytes from
/// `begin` (<= p) on must be readable, so that the last eight bytes can be loaded at once.
inline const char* find_blank(const char* begin, const char* p, const char* end) {
  constexpr uint64_t kOnes = 0x0101010101010101u;
  constexpr uint64_t kHighs = 0x8080808080808080u;
  uint64_t word;
  while (end - p >= 8) {
    std::memcpy(&word, p, sizeof(word));
    if constexpr (std::endian::native == std::endian::big) word = std::byteswap(word);
    // The test is exact for the lowest matching byte, and only that byte is used.
    const uint64_t found = (word - kOnes * 0x21) & ~word & kHighs;
    if (found != 0) return p + (std::countr_zero(found) >> 3);
    p += 8;
  }
  if (end - begin >= 8 && p < end) [[likely]] {
    std::memcpy(&word, end - 8, sizeof(word));
    if constexpr (std::endian::native == std::endian::big) word = std::byteswap(word);
    word >>= 8 * (8 - (end - p));  // the zeros that are shifted in mark the end
    const uint64_t found = (word - kOnes * 0x21) & ~word & kHighs;
    return p + (std::countr_zero(found) >> 3);
  }
  while (p < end && static_cast<unsigned char>(*p) > ' ') ++p;
  return p;
}

/// Returns true if the bytes at `p` equal the literal, without a call to memcmp.
/// REQUIRES: that many bytes are readable.
template <size_t kSize>
inline bool are(const char* p, const char (&literal)[kSize]) {
  return std::memcmp(p, literal, kSize - 1) == 0;
}

enum class Word : uint8_t {
  kWord,
  kLineEnd,
  kIncomplete,  ///< the line continues beyond the available bytes
};

class LineReader {
 public:
  LineReader(const char* begin, const char* end)
      : begin_(begin), at_(begin), end_(end), word_begin_(begin) {}

  [[gnu::always_inline]] Word next(std::string_view& word) {
    const char* start = at_;
    if (start != begin_) {  // `start` is at the byte that ended the previous word
      if (*start != ' ') {
        if (!ends_line(start)) return next_unusual(word);
        word_begin_ = start;
        at_ = start + 2;
        return Word::kLineEnd;
      }
      ++start;
    }
    const char* stop = find_blank(begin_, start, end_);
    if (start == stop || stop == end_ || (*stop != ' ' && !ends_line(stop))) [[unlikely]] {
      return next_unusual(word);
    }
    word_begin_ = start;
    at_ = stop;
    word = std::string_view(start, static_cast<size_t>(stop - start));
    return Word::kWord;
  }

  /// Returns the position after the line end. REQUIRES: next() returned kLineEnd.
  const char* line_end() const { return at_; }
  /// Returns the start of the last word read. After kIncomplete, keep the bytes from here on.
  const char* word_begin() const { return word_begin_; }
  bool plain() const { return plain_; }
  /// Returns true if more than one space preceded a word.
  bool has_gap() const { return gaps_; }
  bool has_nul() const { return nul_; }

 private:
  bool ends_line(const char* at) const { return at + 1 < end_ && at[0] == '\r' && at[1] == '\n'; }
  /// Handles every case except a plain word, including the line end.
  Word next_unusual(std::string_view& word);
  Word end_line(const char* stop);

  const char* begin_;
  const char* at_;
  const char* end_;
  const char* word_begin_;
  bool plain_ = true;
  bool gaps_ = false;
  bool nul_ = false;
};

/// Returns false if `p` is not at a digit. Reads up to eighteen digits and advances `p`.
inline bool read_digits(const char*& p, const char* end, uint64_t& value) {
  const char* stop = end - p > 18 ? p + 18 : end;
  const char* at = p;
  uint64_t number = 0;
  for (; at < stop; ++at) {
    const unsigned digit = static_cast<unsigned>(*at - '0');
    if (digit > 9) break;
    number = number * 10 + digit;
  }
  value = number;
  const bool found = at != p;
  p = at;
  return found;
}

bool read_unusual_signed(std::string_view word, int64_t& value, bool& plain);
bool read_unusual_unsigned(std::string_view word, uint64_t& value, bool& plain);

/// Returns true for the common case: the word consists of at most eighteen digits.
inline bool read_plain(std::string_view word, uint64_t& value) {
  const char* p = word.data();
  const char* end = p + word.size();
  return read_digits(p, end, value) && p == end && (word[0] != '0' || word.size() == 1);
}

/// Returns false if the word is not a 64-bit number. Reads like strtol, but requires a digit.
/// Clears `plain` unless the word is the number's shortest form.
inline bool read_signed(std::string_view word, int64_t& value, bool& plain) {
  uint64_t number = 0;
  if (!read_plain(word, number)) return read_unusual_signed(word, value, plain);
  value = static_cast<int64_t>(number);
  return true;
}
/// Works like read_signed(), for strtoull. Like memcached, it rejects negative numbers.
inline bool read_unsigned(std::string_view word, uint64_t& value, bool& plain) {
  return read_plain(word, value) || read_unusual_unsigned(word, value, plain);
}

}  // namespace quorate::wire
