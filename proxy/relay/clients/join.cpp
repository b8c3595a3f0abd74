#include "proxy/relay/clients/join.h"

#include <algorithm>

#include "backends/wire/resp_reply.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/saturating.h"
#include "consensus/base/text.h"

namespace quorate::relay {

namespace {

/// Reads the elements of one fragment's array, in order.
class ElementReader {
 public:
  /// Returns false if `reply` is not an array.
  bool open(std::string_view reply) {
    if (reply.size() < 4 || (reply[0] != '*' && reply[0] != '~')) return false;
    const size_t line_end = reply.find("\r\n");
    const auto count = base::parse_integer<int64_t>(reply.substr(1, line_end - 1));
    if (!count || *count < 0) return false;
    left_ = static_cast<size_t>(*count);
    rest_ = reply.substr(line_end + 2);
    return true;
  }
  size_t left() const { return left_; }
  std::string_view rest() const { return rest_; }

  /// Returns the next element's bytes, or an empty view if the reply is malformed.
  /// REQUIRES: left() > 0.
  [[gnu::always_inline]] std::string_view next() {
    if (rest_.empty()) return {};
    const char* end = rest_.data() + rest_.size();
    size_t size = wire::whole_plain_reply(rest_.data(), end);
    if (size == 0) {
      scanner_.reset();
      const auto progress = scanner_.feed(rest_.data(), end);
      if (!progress.done) return {};
      size = progress.consumed;
    }
    const std::string_view element(rest_.data(), size);
    rest_.remove_prefix(size);
    --left_;
    return element;
  }

 private:
  std::string_view rest_;
  size_t left_ = 0;
  wire::ReplyScanner scanner_;
};

std::optional<int64_t> integer_of(std::string_view reply) {
  if (reply.size() < 4 || reply[0] != ':') return std::nullopt;
  return base::parse_integer<int64_t>(reply.substr(1, reply.size() - 3));
}

bool render_elements(const Join& join, base::ChunkPool& pool, base::ByteChain& out) {
  const auto& memory = join.memory;
  std::vector<ElementReader> readers(memory.fragments.size());
  std::vector<size_t> expected(memory.fragments.size());
  for (const uint16_t fragment : memory.order) ++expected[fragment];
  for (size_t i = 0; i < readers.size(); ++i) {
    if (!readers[i].open(memory.fragments[i].reply) || readers[i].left() != expected[i])
      return false;
  }
  std::string header;
  wire::append_array(header, memory.order.size());
  out.append(pool, header);
  for (const uint16_t fragment : memory.order) {
    const std::string_view element = readers[fragment].next();
    if (element.empty()) return false;
    out.append(pool, element);
  }
  return true;
}

bool render_concat(const Join& join, base::ChunkPool& pool, base::ByteChain& out) {
  size_t count = 0;
  std::vector<ElementReader> readers(join.memory.fragments.size());
  for (size_t i = 0; i < readers.size(); ++i) {
    if (!readers[i].open(join.memory.fragments[i].reply)) return false;
    count += readers[i].left();
  }
  std::string header;
  wire::append_header(header, join.memory.fragments[0].reply[0], static_cast<int64_t>(count));
  out.append(pool, header);
  for (const auto& reader : readers) out.append(pool, reader.rest());
  return true;
}

/// Renders the sum of the fragments' integers, or for kMinimum the least of them.
bool render_integer(const Join& join, base::ChunkPool& pool, base::ByteChain& out) {
  const bool is_sum = join.kind == JoinKind::kSum;
  int64_t result = is_sum ? 0 : INT64_MAX;
  for (const Fragment& fragment : join.memory.fragments) {
    const auto value = integer_of(fragment.reply);
    if (!value) return false;
    result = is_sum ? base::saturating_add(result, *value) : std::min(result, *value);
  }
  std::string text;
  wire::append_integer(text, result);
  out.append(pool, text);
  return true;
}

bool is_nil(std::string_view reply) { return reply == "$-1\r\n" || reply == "_\r\n"; }

/// Returns the first reply that is no error, or the first reply if all are errors.
std::string_view first_success(const Join& join) {
  for (const Fragment& fragment : join.memory.fragments) {
    if (!fragment.reply.starts_with('-')) return fragment.reply;
  }
  return join.memory.fragments[0].reply;
}

/// REQUIRES: the join has a fragment.
std::string_view first_non_nil(const Join& join) {
  const auto& fragments = join.memory.fragments;
  for (size_t i = 0;; ++i) {
    const std::string& reply = fragments[(join.opaque + i) % fragments.size()].reply;
    if (!is_nil(reply) || i + 1 == fragments.size()) return reply;
  }
}

bool render_each_minimum(const Join& join, base::ChunkPool& pool, base::ByteChain& out) {
  std::vector<ElementReader> readers(join.memory.fragments.size());
  for (size_t i = 0; i < readers.size(); ++i) {
    if (!readers[i].open(join.memory.fragments[i].reply)) return false;
    if (readers[i].left() != readers[0].left()) return false;
  }
  std::string text;
  const size_t count = readers[0].left();
  wire::append_array(text, count);
  for (size_t place = 0; place < count; ++place) {
    int64_t least = INT64_MAX;
    for (auto& reader : readers) {
      const auto value = integer_of(reader.next());
      if (!value) return false;
      least = std::min(least, *value);
    }
    const auto& known = join.memory.order;
    if (known.size() == count) least = std::max<int64_t>(least, known[place]);
    wire::append_integer(text, least);
  }
  out.append(pool, text);
  return true;
}

}  // namespace

const Fragment* Join::first_error() const {
  for (const Fragment& fragment : memory.fragments) {
    if (fragment.end == FragmentEnd::kAnswered && fragment.reply.starts_with('-')) return &fragment;
  }
  return nullptr;
}

const Fragment* Join::first_without_reply() const {
  const Fragment* found = nullptr;
  for (const Fragment& fragment : memory.fragments) {
    if (fragment.end == FragmentEnd::kUnknown) return &fragment;
    if (fragment.end == FragmentEnd::kNotExecuted || fragment.end == FragmentEnd::kTimedOut) {
      if (found == nullptr) found = &fragment;
    }
  }
  return found;
}

bool Join::is_too_large() const {
  return std::ranges::any_of(memory.fragments, [](const Fragment& fragment) {
    return fragment.end == FragmentEnd::kTooLarge;
  });
}

bool Join::render(base::ChunkPool& pool, base::ByteChain& out) const {
  ASSERT(open_fragments == 0);
  const Fragment* error = first_error();
  if (error != nullptr && kind != JoinKind::kFirstSuccess) {
    out.append(pool, error->reply);
    return true;
  }
  base::ByteChain rendered;
  bool fits = false;
  switch (kind) {
    case JoinKind::kElements: fits = render_elements(*this, pool, rendered); break;
    case JoinKind::kConcat: fits = render_concat(*this, pool, rendered); break;
    case JoinKind::kSum:
    case JoinKind::kMinimum: fits = render_integer(*this, pool, rendered); break;
    case JoinKind::kEachMinimum: fits = render_each_minimum(*this, pool, rendered); break;
    case JoinKind::kFirstNonNil: out.append(pool, first_non_nil(*this)); return true;
    case JoinKind::kFirst:
    case JoinKind::kFirstSuccess: out.append(pool, first_success(*this)); return true;
    case JoinKind::kReceivers:
    case JoinKind::kScan:
    case JoinKind::kValues:
    case JoinKind::kParts:
    case JoinKind::kWatched:
    case JoinKind::kCrossPool:
    case JoinKind::kListing:
    case JoinKind::kExec:
    case JoinKind::kSettings:
    case JoinKind::kInfo:
    case JoinKind::kVisibleKeys:
    case JoinKind::kTextValues:
    case JoinKind::kTextFirst:
    case JoinKind::kTextStats:
    case JoinKind::kBinaryFirst:
    case JoinKind::kBinaryStats: break;
  }
  if (fits) out.splice(pool, rendered);
  rendered.clear(pool);
  return fits;
}

}  // namespace quorate::relay
