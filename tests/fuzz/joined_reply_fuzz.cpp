// Fuzzes each function that reads, joins or rewrites server replies. No function may throw or
// overflow, and complete replies must give exactly one complete reply.
//
// An input is the replies of up to four servers, separated by "`".
#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "backends/redis/identity.h"
#include "backends/redis/redirection.h"
#include "backends/wire/command_reply.h"
#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_downgrade.h"
#include "consensus/base/assert.h"
#include "proxy/control/discovery/discovery.h"
#include "proxy/memcached/stats_sum.h"
#include "proxy/redis/connection/info_text.h"
#include "proxy/redis/data/config_secrets.h"
#include "proxy/relay/clients/join.h"

using namespace quorate;
using relay::JoinKind;

namespace {

using Texts = std::vector<std::string_view>;

Texts split(std::string_view text, char separator) {
  Texts parts;
  while (!text.empty()) {
    parts.push_back(text.substr(0, text.find(separator)));
    text.remove_prefix(std::min(text.size(), parts.back().size() + 1));
  }
  return parts;
}

bool is_one_reply(std::string_view bytes) {
  return !bytes.empty() && wire::RespCursor(bytes).skip().size() == bytes.size();
}

void sum_stats(const Texts& texts) {
  memcached::StatsSum sum("");
  memcached::PrefixSum prefixes;
  for (const std::string_view text : texts) {
    for (const std::string_view line : split(text, '\n')) {
      const Texts words = split(line, ' ');
      if (!prefixes.add(line) && words.size() == 2) sum.add(words[0], words[1]);
    }
  }
  std::string lines;
  prefixes.append(lines);
}

void merge_info(const Texts& texts) {
  auto info = redis::InfoText::parse(texts.front());
  info.merge(std::span(texts).subspan(1));
  info.remove_numbered("slave");
  const std::string text = info.render();
  ASSERT(redis::InfoText::parse(text).render() == text);
  redis::read_identity(text);
}

void join_as(JoinKind kind, const Texts& replies) {
  relay::Join join({});
  join.kind = kind;
  for (const std::string_view reply : replies) {
    join.memory.order.push_back(static_cast<uint16_t>(join.fragments().size()));
    join.fragments().push_back({.end = relay::FragmentEnd::kAnswered, .reply = std::string(reply)});
  }
  base::ChunkPool pool;
  base::ByteChain out;
  if (join.render(pool, out)) {
    std::string joined(out.size(), '\0');
    out.copy_out(0, joined.size(), joined.data());
    ASSERT(is_one_reply(joined));
    out.clear(pool);
  }
  ASSERT(out.empty());
}

void rewrite(std::string_view reply) {
  for (const bool reshapes : {false, true}) {
    wire::ReplyShape shape;
    shape.pairs_are_flat = shape.map_is_pairs = shape.last_nil_is_array = reshapes;
    std::string resp2;
    wire::append_as_resp2(reply, shape, resp2);
    ASSERT(is_one_reply(resp2));
  }
  redis::redirection_of(reply);
  static_cast<void>(wire::DynamicCommandSpec::parse(reply));
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const Texts texts = split({reinterpret_cast<const char*>(data), size}, '`');
  if (texts.empty() || texts.size() > 4) return 0;
  sum_stats(texts);
  merge_info(texts);
  rewrite(texts.front());
  // A connection passes on only valid RESP frames.
  if (!std::all_of(texts.begin(), texts.end(), is_one_reply)) return 0;
  ASSERT(is_one_reply(redis::without_secrets(texts.front())));
  for (const JoinKind kind : {JoinKind::kElements, JoinKind::kFirst, JoinKind::kSum,
                              JoinKind::kMinimum, JoinKind::kEachMinimum, JoinKind::kConcat,
                              JoinKind::kFirstNonNil, JoinKind::kFirstSuccess}) {
    join_as(kind, texts);
  }
  if (texts.size() == 3) {
    control::read_cluster({"host", 1}, texts[0], texts[1], texts[2]);
    control::read_sentinel(texts[0], texts[1], texts[2]);
  }
  return 0;
}
