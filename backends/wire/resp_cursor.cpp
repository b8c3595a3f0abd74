#include "backends/wire/resp_cursor.h"

#include "backends/wire/resp_reply.h"
#include "consensus/base/text.h"

namespace quorate::wire {

bool RespCursor::read_short_bulk(RespElement& element) {
  constexpr size_t kLongestHead = 6;  // "$999" CR LF
  if (rest_.size() < kLongestHead || rest_[0] != '$') return false;
  size_t size = 0;
  size_t at = 1;
  for (; at < kLongestHead - 2 && rest_[at] >= '0' && rest_[at] <= '9'; ++at) {
    size = size * 10 + static_cast<size_t>(rest_[at] - '0');
  }
  const size_t end = at + 2 + size;
  if (at == 1 || end + 2 > rest_.size() || rest_[at] != '\r' || rest_[at + 1] != '\n' ||
      rest_[end] != '\r' || rest_[end + 1] != '\n') {
    return false;
  }
  element = {'$', 0, rest_.substr(at + 2, size)};
  rest_.remove_prefix(end + 2);
  return true;
}

bool RespCursor::read(RespElement& element) {
  if (read_short_bulk(element)) return true;
  const size_t line_end = rest_.find('\r');
  if (line_end == std::string_view::npos || line_end == 0 || line_end + 1 >= rest_.size() ||
      rest_[line_end + 1] != '\n') {
    return false;
  }
  element.type = rest_[0];
  element.text = rest_.substr(1, line_end - 1);
  element.count = 0;
  std::string_view behind = rest_.substr(line_end + 2);
  switch (element.type) {
    case '+':
    case '-':
    case ':':
    case '_':
    case '#':
    case ',':
    case '(': break;
    case '$':
    case '=':
    case '!': {
      const auto length = base::parse_integer<int64_t>(element.text);
      if (!length) return false;
      if (*length < 0) {
        element.type = '_';
        element.text = {};
        break;
      }
      const auto size = static_cast<size_t>(*length);
      if (behind.size() < 2 || behind.size() - 2 < size || behind.substr(size, 2) != "\r\n") {
        return false;
      }
      element.text = behind.substr(0, size);
      behind.remove_prefix(size + 2);
      break;
    }
    case '*':
    case '%':
    case '~':
    case '>': {
      const auto count = base::parse_integer<int64_t>(element.text);
      constexpr int64_t kMaxElementCount = int64_t{1} << 40;  // callers multiply the count
      if (!count || *count > kMaxElementCount) return false;
      element.text = {};
      element.count = *count;
      if (*count < 0) {
        element.type = '_';
        element.count = 0;
      }
      break;
    }
    default: return false;
  }
  rest_ = behind;
  return true;
}

std::string_view RespCursor::skip() {
  ReplyScanner scanner;
  const auto progress = scanner.feed(rest_.data(), rest_.data() + rest_.size());
  if (!progress.done) return {};
  const std::string_view whole = rest_.substr(0, progress.consumed);
  rest_.remove_prefix(progress.consumed);
  return whole;
}

std::optional<std::string_view> text_of_bulk(std::string_view reply) {
  RespCursor cursor(reply);
  RespElement element;
  if (!cursor.read(element) || !element.is_bulk() || !cursor.at_end()) return std::nullopt;
  constexpr size_t kFrameBytes = 5;  // '$' and two line ends
  size_t digits = 1;
  for (size_t rest = element.text.size(); rest >= 10; rest /= 10) ++digits;
  if (reply.size() != kFrameBytes + digits + element.text.size()) return std::nullopt;
  return element.text;
}

}  // namespace quorate::wire
