#include "backends/wire/resp_tree.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <utility>

#include "consensus/base/text.h"

namespace quorate::wire {
namespace {

constexpr int kMaxDepth = 10;
/// An element of three bytes takes 72 in the tree.
constexpr int64_t kMaxElements = 1 << 20;

class Reader {
 public:
  explicit Reader(std::string_view bytes) : bytes_(bytes) {}

  bool read(RespTree& tree, int depth);
  bool at_end() const { return position_ == bytes_.size(); }
  RespTreeError error() const { return error_; }

 private:
  bool fail(RespTreeError error) {
    error_ = error;
    return false;
  }
  std::optional<std::string_view> read_line();
  bool read_bulk(RespTree& tree, std::string_view length_text);
  bool read_array(RespTree& tree, std::string_view count_text, int depth);

  std::string_view bytes_;
  size_t position_ = 0;
  int64_t elements_ = 0;
  RespTreeError error_ = RespTreeError::kMalformed;
};

std::optional<std::string_view> Reader::read_line() {
  const size_t end = bytes_.find('\r', position_);
  if (end == std::string_view::npos || end + 1 == bytes_.size()) {
    error_ = RespTreeError::kIncomplete;
    return std::nullopt;
  }
  if (bytes_[end + 1] != '\n') {
    error_ = RespTreeError::kMalformed;
    return std::nullopt;
  }
  const std::string_view line = bytes_.substr(position_, end - position_);
  position_ = end + 2;
  return line;
}

bool Reader::read(RespTree& tree, int depth) {
  const auto line = read_line();
  if (!line) return false;
  if (line->empty()) return fail(RespTreeError::kMalformed);
  const std::string_view rest = line->substr(1);
  switch (line->front()) {
    case '+':
      tree.kind = RespTree::Kind::kText;
      tree.text = rest;
      return true;
    case '-':
      tree.kind = RespTree::Kind::kError;
      tree.text = rest;
      return true;
    case ':': {
      const auto integer = base::parse_integer<int64_t>(rest);
      if (!integer) return fail(RespTreeError::kMalformed);
      tree.kind = RespTree::Kind::kInteger;
      tree.integer = *integer;
      tree.text = rest;
      return true;
    }
    case '$': return read_bulk(tree, rest);
    case '*': return read_array(tree, rest, depth);
    default: return fail(RespTreeError::kMalformed);
  }
}

bool Reader::read_bulk(RespTree& tree, std::string_view length_text) {
  const auto length = base::parse_integer<int64_t>(length_text);
  if (!length || *length < -1) return fail(RespTreeError::kMalformed);
  if (*length == -1) return true;
  const auto size = static_cast<size_t>(*length);
  const size_t available = bytes_.size() - position_;
  if (available < size || available - size < 2) return fail(RespTreeError::kIncomplete);
  tree.kind = RespTree::Kind::kText;
  tree.is_bulk = true;
  tree.text = bytes_.substr(position_, size);
  if (bytes_.substr(position_ + size, 2) != "\r\n") return fail(RespTreeError::kMalformed);
  position_ += size + 2;
  return true;
}

bool Reader::read_array(RespTree& tree, std::string_view count_text, int depth) {
  const auto count = base::parse_integer<int64_t>(count_text);
  if (!count || *count < -1 || depth == kMaxDepth) return fail(RespTreeError::kMalformed);
  if (*count == -1) return true;
  tree.kind = RespTree::Kind::kArray;
  // The declared count is not trusted, so each element is allocated only when it is read.
  for (int64_t i = 0; i < *count; ++i) {
    if (++elements_ > kMaxElements) return fail(RespTreeError::kMalformed);
    if (!read(tree.elements.emplace_back(), depth + 1)) return false;
  }
  return true;
}

}  // namespace

const RespTree* RespTree::find(std::string_view name) const {
  for (size_t i = 0; i + 1 < elements.size(); i += 2) {
    if (elements[i].text == name) return &elements[i + 1];
  }
  return nullptr;
}

std::string_view RespTree::text_of(std::string_view name) const {
  const RespTree* value = find(name);
  return value != nullptr ? std::string_view(value->text) : std::string_view();
}

std::string RespTree::summary() const {
  constexpr size_t kLongest = 200;
  if (kind == Kind::kNil) return "$-1";
  if (is_bulk) return "$" + std::to_string(text.size());
  if (kind == Kind::kArray) return "*" + std::to_string(elements.size());
  std::string line = is_error() ? "" : is_text() ? "+" : ":";
  return line.append(text, 0, std::min(text.find_first_of("\r\n"), kLongest));
}

base::Result<RespTree, RespTreeError> parse_resp_tree(std::string_view bytes) {
  Reader reader(bytes);
  RespTree tree;
  if (!reader.read(tree, 0)) return base::Failure{reader.error()};
  if (!reader.at_end()) return base::Failure{RespTreeError::kMalformed};
  return tree;
}

RespTree tree_of(std::string_view reply) {
  auto tree = parse_resp_tree(reply);
  if (tree) return std::move(tree).value();
  return {.kind = RespTree::Kind::kError, .text = "the reply is not RESP2"};
}

bool is_bulk(std::string_view reply) { return reply.starts_with('$') && !reply.starts_with("$-"); }

bool is_error(std::string_view reply, std::string_view start) {
  return reply.starts_with('-') && reply.substr(1).starts_with(start);
}

}  // namespace quorate::wire
