// Fuzzes memcached text and meta replies. Reply boundaries must not depend on how the input is
// split, and the hits of a retrieval must be safe to iterate.
#include "backends/wire/memcached/memcached_match.h"
#include "backends/wire/memcached/memcached_reply.h"
#include "tests/fuzz/stream.h"

using namespace quorate;
using namespace quorate::wire;

namespace {

void walk(const std::string& reply) {
  ValueCursor cursor(reply);
  ValueBlock block;
  size_t bytes = 0;
  while (cursor.next(block)) {
    ASSERT(!block.key.empty());
    bytes += block.bytes.size();
  }
  ASSERT(bytes + cursor.rest().size() == reply.size());
  ASSERT(cursor.rest().find('\n') == cursor.rest().size() - 1);
}

void compare(std::string& reply) {
  const bool is_plain = whole_plain_text_reply(reply.data(), reply.data() + reply.size()) != 0;
  for (const std::string_view request :
       {"get a\r\n", "get a b\r\n", "set a 0 0 0\r\n\r\n", "mg a v k O1\r\n", "me YQ== b\r\n"}) {
    const bool matches = text_reply_matches(request, reply);
    ASSERT(!is_plain || plain_text_reply_matches(request, reply) == matches);
  }
  ASSERT(remove_meta_flag(reply.data(), reply.size(), 'k') < reply.size());
}

fuzz::Story tell(fuzz::Stream& stream) {
  fuzz::Story story;
  TextReplyScanner scanner;
  std::string reply;
  while (true) {
    const auto progress = scanner.feed(stream.begin(), stream.end());
    ASSERT(!progress.done || progress.consumed > 0);
    const size_t plain = reply.empty() ? whole_plain_text_reply(stream.begin(), stream.end()) : 0;
    ASSERT(plain == 0 || (progress.done && progress.consumed == plain));
    reply.append(stream.begin(), progress.consumed);
    stream.consume(progress.consumed);
    if (progress.broken) {
      story.push_back("broken");
      return story;
    }
    if (progress.done) {
      const TextReplyKind kind = scanner.kind();
      ASSERT(kind == classify_text_reply(reply));
      if (kind == TextReplyKind::kValues || kind == TextReplyKind::kEnd) walk(reply);
      story.push_back(std::to_string(static_cast<int>(kind)) + reply);
      compare(reply);
      reply.clear();
      scanner.reset();
      continue;
    }
    if (!stream.wait()) return story;
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  return fuzz::check_every_cut(data, size, tell);
}
