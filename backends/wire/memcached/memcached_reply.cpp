#include "backends/wire/memcached/memcached_reply.h"

#include <algorithm>
#include <cstring>

#include "backends/wire/memcached/memcached_line.h"
#include "consensus/base/assert.h"

namespace quorate::wire {

namespace {

/// Returns false if nothing follows the word at `p`. Moves `p` past the word and one space.
bool skip_word(const char*& p, const char* end) {
  while (p < end && *p != ' ')
    p = find_blank(p, p + 1, end);  // control characters belong to the word
  if (p == end) return false;
  ++p;
  return true;
}

/// Returns the length at `p`, or -1 if it is invalid. A space or the line end must follow.
int64_t read_length(const char* p, const char* end) {
  const char* digits = p;
  uint64_t value = 0;
  if (!read_digits(p, end, value) || value > INT32_MAX) return -1;
  if (p != end && *p != ' ') return -1;
  return *digits == '0' && p - digits > 1 ? -1 : static_cast<int64_t>(value);
}

/// Returns the length in "VALUE <key> <flags> <bytes>[ <cas>]", or -1 for a malformed line.
int64_t read_value_line(std::string_view line, std::string_view& key) {
  const char* p = line.data() + 6;  // "VALUE "
  const char* end = line.data() + line.size();
  const char* begin = p;
  if (!skip_word(p, end) || p - begin < 2) return -1;
  key = {begin, static_cast<size_t>(p - 1 - begin)};
  // After other flags than a number, a client could take another word for the length.
  uint64_t flags = 0;
  if (!read_digits(p, end, flags) || p == end || *p != ' ') return -1;
  return read_length(p + 1, end);
}

constexpr char kDumpLine[] = "key=";

/// Classifies a meta reply by its two-letter code.
TextReplyKind classify_meta(char first, char second) {
  switch (first << 8 | second) {
    case 'V' << 8 | 'A': return TextReplyKind::kMetaValue;
    case 'H' << 8 | 'D':
    case 'O' << 8 | 'K': return TextReplyKind::kMetaDone;
    case 'E' << 8 | 'N': return TextReplyKind::kMetaMiss;
    case 'N' << 8 | 'S': return TextReplyKind::kMetaNotStored;
    case 'E' << 8 | 'X': return TextReplyKind::kMetaExists;
    case 'N' << 8 | 'F': return TextReplyKind::kMetaNotFound;
    case 'M' << 8 | 'N': return TextReplyKind::kMetaNoop;
    case 'M' << 8 | 'E': return TextReplyKind::kMetaDebug;
    case 'm' << 8 | 'g': return TextReplyKind::kKeyDump;
    default: return TextReplyKind::kOther;
  }
}

/// Every reply begins with a capital letter or a digit.
bool begins_as_reply(std::string_view line) {
  return (line[0] >= 'A' && line[0] <= 'Z') || (line[0] >= '0' && line[0] <= '9');
}

template <size_t kSize>
bool begins(std::string_view line, const char (&beginning)[kSize]) {
  return line.size() >= kSize - 1 && are(line.data(), beginning);
}

/// Returns false unless the input is a complete and plain "VALUE <key> <flags> <bytes>[ <cas>]".
/// This fast path does not search for the line end first.
[[gnu::always_inline]] inline bool read_plain_value_line(const char*& p, const char* end,
                                                         int64_t& data_size) {
  if (end - p < 8 || !are(p, "VALUE ")) return false;
  const char* key = p + 6;
  const char* at = find_blank(p, key, end);
  if (at == key || end - at < 4 || *at != ' ') return false;
  uint64_t ignored = 0;
  uint64_t size = 0;
  if (!read_digits(++at, end, ignored) || at == end || *at != ' ') return false;
  const char* digits = ++at;
  if (!read_digits(at, end, size) || size > INT32_MAX) return false;
  if (*digits == '0' && at - digits > 1) return false;
  if (at < end && *at == ' ' && !read_digits(++at, end, ignored)) return false;
  if (end - at < 2 || !are(at, "\r\n")) return false;
  p = at + 2;
  data_size = static_cast<int64_t>(size) + 2;
  return true;
}

}  // namespace

size_t whole_plain_text_reply(const char* begin, const char* end) {
  if (end - begin >= 8 && are(begin, "STORED\r\n")) return 8;
  const char* p = begin;
  int64_t data_size = 0;  // with its CR LF
  if (read_plain_value_line(p, end, data_size)) {
    if (end - p < data_size || !are(p + data_size - 2, "\r\n")) return 0;
    p += data_size;
  }
  return end - p >= 5 && are(p, "END\r\n") ? static_cast<size_t>(p + 5 - begin) : 0;
}

TextReplyKind classify_text_reply(std::string_view line) {
  if (line.size() < 3) return TextReplyKind::kOther;
  if (line[2] == ' ' || line[2] == '\r') return classify_meta(line[0], line[1]);
  switch (line[0]) {
    case 'V':
      if (begins(line, "VALUE ")) return TextReplyKind::kValues;
      break;
    case 'E':
      if (begins(line, "END\r")) return TextReplyKind::kEnd;
      if (begins(line, "ERROR")) return TextReplyKind::kError;
      break;
    case 'S':
      if (begins(line, "STAT ")) return TextReplyKind::kStats;
      if (begins(line, "SERVER_ERROR")) return TextReplyKind::kError;
      break;
    case 'C':
      if (begins(line, "CLIENT_ERROR")) return TextReplyKind::kError;
      break;
    case 'I':
      if (begins(line, "ITEM ")) return TextReplyKind::kStats;
      break;
    case 'P':
      if (begins(line, "PREFIX ")) return TextReplyKind::kStats;
      break;
    case 'k':
      if (begins(line, kDumpLine)) return TextReplyKind::kDump;
      break;
    default: break;
  }
  return TextReplyKind::kOther;
}

TextReplyScanner::Step TextReplyScanner::expect_data(int64_t size) {
  data_left_ = size + 2;
  return size < 0 ? Step::kBroken : Step::kGoOn;
}

TextReplyScanner::Step TextReplyScanner::read_line(std::string_view line) {
  const TextReplyKind kind = classify_text_reply(line);
  if (first_) kind_ = kind;
  if (kind == TextReplyKind::kEnd || kind == TextReplyKind::kError) return Step::kDone;
  if (kind_ == TextReplyKind::kKeyDump && kind == TextReplyKind::kMetaMiss) return Step::kDone;
  if (kind != kind_) return Step::kBroken;  // all lines of a list have one kind
  line.remove_suffix(1);
  std::string_view key;
  switch (kind) {
    case TextReplyKind::kValues: return expect_data(read_value_line(line, key));
    case TextReplyKind::kStats:
    case TextReplyKind::kDump:
    case TextReplyKind::kKeyDump: return Step::kGoOn;
    case TextReplyKind::kMetaValue:
      return expect_data(line.size() < 4 ? -1
                                         : read_length(line.data() + 3, line.data() + line.size()));
    case TextReplyKind::kOther: return begins_as_reply(line) ? Step::kDone : Step::kBroken;
    default: return Step::kDone;
  }
}

bool TextReplyScanner::read_data(const char*& p, const char* end) {
  const int64_t part = std::min<int64_t>(std::max<int64_t>(data_left_ - 2, 0), end - p);
  p += part;
  data_left_ -= part;
  while (data_left_ > 0 && data_left_ <= 2 && p < end) {
    if (*p != (data_left_ == 2 ? '\r' : '\n')) return false;
    ++p;
    --data_left_;
  }
  return true;
}

TextReplyScanner::Progress TextReplyScanner::feed(const char* begin, const char* end) {
  Progress progress;
  const char* p = begin;
  while (true) {
    if (data_left_ > 0) {
      progress.broken = !read_data(p, end);
      progress.consumed = static_cast<size_t>(p - begin);
      if (progress.broken || data_left_ > 0) return progress;
      if (kind_ == TextReplyKind::kMetaValue) {
        progress.done = true;
        return progress;
      }
    }
    const bool lists_values = first_ || kind_ == TextReplyKind::kValues;
    if (lists_values && read_plain_value_line(p, end, data_left_)) {
      first_ = false;
      kind_ = TextReplyKind::kValues;
      continue;
    }
    const size_t available = std::min(static_cast<size_t>(end - p), limits::kReadBytes);
    const void* found = available == 0 ? nullptr : std::memchr(p, '\n', available);
    if (found == nullptr) {
      progress.broken = available == limits::kReadBytes;
      return progress;
    }
    const char* newline = static_cast<const char*>(found);
    const bool is_short = newline < p + 2;  // no reply has an empty line
    if (is_short || (newline[-1] != '\r' && !begins({p, newline}, kDumpLine))) {
      progress.broken = true;
      return progress;
    }
    const Step step = read_line(std::string_view(p, static_cast<size_t>(newline - p)));
    first_ = false;
    p = newline + 1;
    progress.consumed = static_cast<size_t>(p - begin);
    progress.done = step == Step::kDone;
    progress.broken = step == Step::kBroken;
    if (step != Step::kGoOn) return progress;
  }
}

bool hides_quiet_reply(TextVerb verb, TextReplyKind kind) {
  switch (verb) {
    case TextVerb::kMetaGet: return kind == TextReplyKind::kMetaMiss;
    case TextVerb::kMetaSet:
    case TextVerb::kMetaDelete: return kind == TextReplyKind::kMetaDone;
    case TextVerb::kMetaArithmetic:
      return kind == TextReplyKind::kMetaDone || kind == TextReplyKind::kMetaValue;
    default: return false;
  }
}

bool ValueCursor::next(ValueBlock& block) {
  if (!rest_.starts_with("VALUE ")) return false;
  const size_t newline = rest_.find('\n');
  ASSERT(newline != std::string_view::npos);
  const int64_t length = read_value_line(rest_.substr(0, newline - 1), block.key);
  ASSERT(length >= 0 && newline + 1 + static_cast<size_t>(length) + 2 <= rest_.size());
  const size_t size = newline + 1 + static_cast<size_t>(length) + 2;
  block.bytes = rest_.substr(0, size);
  rest_.remove_prefix(size);
  return true;
}

DumpPiece cut_dump(std::string_view piece, bool is_last, bool is_last_server) {
  if (!is_last) return {.shown = piece, .refusal = {}, .ends = false};
  const size_t before = piece.size() < 2 ? piece.npos : piece.rfind('\n', piece.size() - 2);
  const size_t list_size = before == piece.npos ? 0 : before + 1;
  const std::string_view line = piece.substr(list_size);
  const std::string_view list = piece.substr(0, list_size);
  if (line != "END\r\n" && line != "EN\r\n") {
    return {.shown = list, .refusal = line, .ends = true};
  }
  return {.shown = is_last_server ? piece : list, .refusal = {}, .ends = is_last_server};
}

void append_text_unavailable(std::string_view address, std::string& out) {
  ((out += "SERVER_ERROR backend ") += address) += " unavailable\r\n";
}

void append_text_indeterminate(std::string_view address, std::string& out) {
  ((out += "SERVER_ERROR INDETERMINATE backend ") += address) += ": outcome unknown\r\n";
}

void append_text_in_part(std::string_view address, std::string& out) {
  out += "SERVER_ERROR INDETERMINATE executed in part: backend ";
  (out += address) += " unavailable\r\n";
}

}  // namespace quorate::wire
