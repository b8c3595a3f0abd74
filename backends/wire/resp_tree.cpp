#include "backends/wire/resp_tree.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "backends/wire/resp_cursor.h"
#include "consensus/base/text.h"

namespace quorate::wire {
namespace {

constexpr int kMaxDepth = 10;
/// An element of three bytes takes 72 in the tree.
constexpr int64_t kMaxElements = 1 << 20;

/// Returns false unless a reply of RESP2 comes next. `elements` counts those of the whole reply.
bool read_tree(RespCursor& cursor, int depth, int64_t& elements, RespTree& tree) {
  const std::string_view bytes = cursor.rest();
  RespElement element;
  if (!cursor.read(element)) return false;
  tree.text = element.text;
  tree.is_bulk = element.is_bulk();
  switch (element.type) {
    case '_': return bytes.starts_with("$-1\r\n") || bytes.starts_with("*-1\r\n");
    case '+':
    case '$': tree.kind = RespTree::Kind::kText; return true;
    case '-': tree.kind = RespTree::Kind::kError; return true;
    case ':': {
      const auto integer = base::parse_integer<int64_t>(element.text);
      tree.kind = RespTree::Kind::kInteger;
      tree.integer = integer.value_or(0);
      return integer.has_value();
    }
    case '*':
      if (depth == kMaxDepth) return false;
      tree.kind = RespTree::Kind::kArray;
      // The declared count is not trusted, so each element is allocated only when it is read.
      for (int64_t i = 0; i < element.count; ++i) {
        if (++elements > kMaxElements) return false;
        if (!read_tree(cursor, depth + 1, elements, tree.elements.emplace_back())) return false;
      }
      return true;
    default: return false;
  }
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

std::optional<RespTree> parse_resp_tree(std::string_view bytes) {
  RespCursor cursor(bytes);
  int64_t elements = 0;
  RespTree tree;
  if (!read_tree(cursor, 0, elements, tree) || !cursor.at_end()) return std::nullopt;
  return tree;
}

RespTree tree_of(std::string_view reply) {
  auto tree = parse_resp_tree(reply);
  if (tree) return *std::move(tree);
  return {.kind = RespTree::Kind::kError, .text = "the reply is not RESP2"};
}

bool is_bulk(std::string_view reply) { return reply.starts_with('$') && !reply.starts_with("$-"); }

bool is_error(std::string_view reply, std::string_view start) {
  return reply.starts_with('-') && reply.substr(1).starts_with(start);
}

}  // namespace quorate::wire
