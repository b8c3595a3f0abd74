#include "backends/wire/hiredis_reader/hiredis_reader.h"

#include <hiredis/hiredis.h>

#include <memory>
#include <utility>

#include "consensus/base/assert.h"

namespace quorate::wire {
namespace {

using Reader = std::unique_ptr<redisReader, decltype(&redisReaderFree)>;

/// The maximum number of nested arrays. hiredis 0.14 has this bound itself, but 1.2 has none, and
/// the destructor of a deep tree would overflow the stack.
constexpr int kMaxDepth = 8;

/// Without `functions`, the reader builds nothing.
Reader reader_of(std::string_view bytes, redisReplyObjectFunctions* functions) {
  Reader reader(redisReaderCreateWithFunctions(functions), redisReaderFree);
  ASSERT(reader != nullptr);
  redisReaderFeed(reader.get(), bytes.data(), bytes.size());  // a failure shows in first_reply_size
  return reader;
}

base::Result<size_t, std::string> first_reply_size(redisReader& reader) {
  const size_t fed = reader.len;
  void* reply = nullptr;
  if (redisReaderGetReply(&reader, &reply) != REDIS_OK) {
    return base::Failure{std::string(reader.errstr)};
  }
  if (reader.ridx > kMaxDepth)
    return base::Failure{std::string("the arrays are nested too deeply")};
  return reply == nullptr ? 0 : fed - (reader.len - reader.pos);
}

/// The private data of the callbacks. A callback that returns nullptr fails the reader.
struct TreeBuilder {
  static constexpr size_t kMaxElements = size_t{1} << 20;

  std::string_view bytes;
  const char* copy;  ///< the reader's copy of `bytes`, which stays in place during one reply
  RespTree root{};
  size_t elements = 0;
};

/// An array gets no sibling while it is read, so the address that its elements see stays valid.
RespTree* add_node(const redisReadTask* task, RespTree node) noexcept {
  auto& builder = *static_cast<TreeBuilder*>(task->privdata);
  if (task->parent == nullptr) return &(builder.root = std::move(node));
  int depth = 0;
  for (const redisReadTask* above = task->parent; above != nullptr; above = above->parent) ++depth;
  if (depth > kMaxDepth || ++builder.elements > TreeBuilder::kMaxElements) return nullptr;
  return &static_cast<RespTree*>(task->parent->obj)->elements.emplace_back(std::move(node));
}

void* add_text(const redisReadTask* task, char* text, size_t size) {
  const auto& builder = *static_cast<TreeBuilder*>(task->privdata);
  const std::string_view rest = builder.bytes.substr(static_cast<size_t>(text - builder.copy));
  if (!rest.substr(size).starts_with("\r\n")) return nullptr;  // hiredis skips any two bytes
  const auto kind =
      task->type == REDIS_REPLY_ERROR ? RespTree::Kind::kError : RespTree::Kind::kText;
  return add_node(
      task,
      {.kind = kind, .is_bulk = task->type == REDIS_REPLY_STRING, .text = std::string(text, size)});
}

}  // namespace

base::Result<size_t, std::string> hiredis_reply_size(std::string_view bytes) {
  return first_reply_size(*reader_of(bytes, nullptr));
}

std::optional<RespTree> parse_with_hiredis(std::string_view bytes) {
  redisReplyObjectFunctions functions{};
  functions.createString = add_text;
  functions.createArray = [](const redisReadTask* task, auto /*count*/) -> void* {
    return add_node(task, {.kind = RespTree::Kind::kArray});
  };
  functions.createInteger = [](const redisReadTask* task, auto value) -> void* {
    return add_node(
        task, {.kind = RespTree::Kind::kInteger, .integer = value, .text = std::to_string(value)});
  };
  functions.createNil = [](const redisReadTask* task) -> void* { return add_node(task, {}); };
  const Reader reader = reader_of(bytes, &functions);
  TreeBuilder builder{bytes, reader->buf};
  reader->privdata = &builder;
  const auto size = first_reply_size(*reader);
  if (!size || size.value() == 0 || size.value() != bytes.size()) return std::nullopt;
  return std::move(builder.root);
}

}  // namespace quorate::wire
