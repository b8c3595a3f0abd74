#include "proxy/client/keys/input.h"

#include <algorithm>

#include "consensus/base/text.h"
#include "proxy/client/keys/error.h"

namespace quorate::keys {

namespace {

Error not_resp(const std::string& line) {
  return {"\"" + printable(line) + "\" is not Redis' protocol", "a reply is not Redis' protocol"};
}

}  // namespace

void Input::require_room(uint64_t bytes) const {
  if (bytes <= max_value_bytes_) return;
  throw Error("a value needs more than " + std::to_string(max_value_bytes_ >> 20) +
              " MiB, a quarter of the memory that this command may use");
}

int64_t number_in(const RespTree& reply) {
  if (const auto value = base::parse_integer<int64_t>(reply.text)) return *value;
  throw Error("a number was expected, not \"" + printable(reply.text) + "\"",
              "a number was expected");
}

RespTree& element(RespTree& array, size_t index) {
  if (index >= array.elements.size()) throw Error("a reply has too few elements");
  return array.elements[index];
}

RespTree& field(RespTree& array, std::string_view name) {
  const RespTree* found = array.find(name);
  if (found == nullptr) throw Error("a reply lacks the field " + std::string(name));
  return array.elements[static_cast<size_t>(found - array.elements.data())];
}

bool Input::at_end() { return !has_bytes() && !refill(); }

bool Input::refill() {
  bytes_.erase(0, position_);
  dropped_ += std::exchange(position_, 0);
  return source_(bytes_);
}

void Input::require_more() {
  if (!refill()) throw Error("the data ends in the middle of a command");
}

std::string Input::line() {
  constexpr size_t kLongest = size_t{64} << 10;
  size_t end = 0;
  while ((end = bytes_.find('\n', position_)) == std::string::npos) {
    if (bytes_.size() - position_ > kLongest) throw Error("a line is too long");
    require_more();
  }
  std::string text = bytes_.substr(position_, end - position_);
  position_ = end + 1;
  if (text.ends_with('\r')) text.pop_back();
  return text;
}

std::string Input::block(size_t size) {
  constexpr size_t kLargest = size_t{4} << 30;
  if (size > kLargest) throw Error("a value is too large");
  require_room(size);
  std::string text;
  while (text.size() < size) {
    if (!has_bytes()) require_more();
    const size_t count = std::min(size - text.size(), bytes_.size() - position_);
    text.append(bytes_, position_, count);
    position_ += count;
  }
  if (!line().empty()) throw Error("a value is longer than announced");
  return text;
}

RespTree Input::reply() {
  uint64_t bytes = 0;
  return read(0, bytes);
}

RespTree Input::read(int depth, uint64_t& bytes) {
  using enum RespTree::Kind;
  constexpr int kDeepest = 10;
  const std::string head = line();
  require_room(bytes += head.size());
  const char type = head.empty() ? '\0' : head.front();
  if (type == '+' || type == '-')
    return {.kind = type == '+' ? kText : kError, .text = head.substr(1)};
  if (type == ':') {
    const int64_t integer = base::parse_integer<int64_t>(head.substr(1)).value_or(0);
    return {.kind = kInteger, .integer = integer, .text = head.substr(1)};
  }
  if (type == '_') return {};
  const bool has_elements = type == '*' || type == '>' || type == '%';
  const bool has_size = type == '$' || (has_elements && depth < kDeepest);
  const int64_t size =
      has_size ? base::parse_integer<int64_t>(std::string_view(head).substr(1)).value_or(-2) : -2;
  if (size < -1) throw not_resp(head);
  if (size == -1) return {};
  const size_t count = static_cast<size_t>(size) * (type == '%' ? 2 : 1);
  require_room(count);  // so that the product cannot overflow
  require_room(bytes += count * (type == '$' ? 1 : sizeof(RespTree)));
  if (type == '$') return {.kind = kText, .is_bulk = true, .text = block(count)};
  RespTree array{.kind = kArray};
  for (size_t i = 0; i < count; ++i) array.elements.push_back(read(depth + 1, bytes));
  return array;
}

std::vector<std::string> Input::command(size_t max_words) {
  const auto size_behind = [this](char type, size_t max) {
    const std::string head = line();
    const auto size =
        head.starts_with(type) ? base::parse_integer<size_t>(head.substr(1)) : std::nullopt;
    if (!size) throw not_resp(head);
    if (*size <= max) return *size;
    throw Error("the file has a command that no backup has: " + printable(head));
  };
  std::vector<std::string> words;
  uint64_t bytes = 0;
  for (size_t left = size_behind('*', max_words); left > 0; --left) {
    const size_t size = size_behind('$', UINT32_MAX);
    require_room(bytes += sizeof(std::string) + size);
    words.push_back(block(size));
  }
  return words;
}

}  // namespace quorate::keys
