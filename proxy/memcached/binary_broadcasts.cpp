#include "proxy/memcached/binary_broadcasts.h"

#include <algorithm>
#include <vector>

#include "proxy/memcached/binary_request.h"
#include "proxy/memcached/broadcast.h"
#include "proxy/memcached/stats_sum.h"

namespace quorate::memcached {

using wire::BinaryOpcode;
using wire::BinaryStatusCode;

namespace {

BinaryStatusCode status_of(std::string_view reply) {
  return wire::read_binary_reply_header(reply.data()).status;
}

void render_binary_stats(const relay::Join& join, const std::vector<std::string_view>& replies,
                         std::string& out) {
  constexpr std::string_view kDetailed = "detailed";  // one value with all lines of "detail dump"
  StatsSum sum(join.memory.keys);
  PrefixSum prefixes;
  bool is_detailed = false;
  for (std::string_view rest : replies) {
    while (rest.size() >= wire::kBinaryHeaderBytes) {
      const auto header = wire::read_binary_reply_header(rest.data());
      const std::string_view body = rest.substr(wire::kBinaryHeaderBytes, header.body_size);
      rest.remove_prefix(wire::kBinaryHeaderBytes + header.body_size);
      if (header.key_size == 0) break;  // the terminating packet
      const std::string_view name = body.substr(0, header.key_size);
      std::string_view value = body.substr(header.key_size);
      if (name != kDetailed) {
        sum.add(name, value);
        continue;
      }
      is_detailed = true;
      while (!value.empty()) {
        const std::string_view line = value.substr(0, value.find("\r\n"));
        value.remove_prefix(std::min(line.size() + 2, value.size()));
        prefixes.add(line);
      }
    }
  }
  if (is_detailed) {
    std::string lines;
    prefixes.append(lines);
    wire::append_binary_stat(join.opaque, kDetailed, lines + "END\r\n", out);
  }
  for (const auto& line : sum.lines()) {
    wire::append_binary_stat(join.opaque, line.name, line.value, out);
  }
  wire::append_binary_stat(join.opaque, {}, {}, out);
}

}  // namespace

DispatchResult BinaryBroadcasts::send(Session& session, const wire::BinaryRequest& request,
                                      std::string_view bytes) {
  const relay::JoinKind kind = request.loud == BinaryOpcode::kStat ? relay::JoinKind::kBinaryStats
                                                                   : relay::JoinKind::kBinaryFirst;
  Broadcast broadcast(relay_);
  const bool is_write = !only_reads(request.loud);
  const auto pick = broadcast.pick(session, is_write);
  if (pick.result == relay::Pick::kWait) return pick.wait;
  if (pick.result == relay::Pick::kUnavailable)
    return replies_.refuse(session, request, broadcast.first());
  relay::Join& join = broadcast.open(session, kind, is_write, false);
  join.opcode = static_cast<uint16_t>(request.opcode);
  join.opaque = request.opaque;
  join.memory.keys = request.key;
  broadcast.send(session, join, bytes, has_odd_topic(request));
  broadcast.notify_replicas(replicas_, request);
  return kDone;
}

void BinaryBroadcasts::render(const relay::Join& join, std::string& out) const {
  const auto opcode = static_cast<BinaryOpcode>(join.opcode);
  const auto replies = replies_of(join);
  const auto error = std::ranges::find_if(
      replies, [](std::string_view reply) { return status_of(reply) != BinaryStatusCode::kOk; });
  const relay::Fragment* failed = join.first_without_reply();
  if (failed != nullptr && (replies.empty() || failed->end == relay::FragmentEnd::kUnknown)) {
    relay_.dialects.of(link::Flavor::kMemcachedBinary)
        .append_end(out, relay_.backends[failed->backend],
                    {.detail = join.opaque, .opcode = join.opcode}, failed->request_end());
  } else if (join.is_too_large()) {
    wire::append_binary_reply(opcode, join.opaque, BinaryStatusCode::kInternal,
                              join.lacks_memory ? "no room for the reply within max_memory"
                                                : "reply is larger than max_split",
                              out);
  } else if (error != replies.end()) {
    out = *error;
    wire::set_reply_opcode(out.data(), opcode);
  } else if (join.kind == relay::JoinKind::kBinaryStats) {
    render_binary_stats(join, replies, out);
  } else if (failed != nullptr) {
    wire::append_binary_in_part(opcode, join.opaque, relay_.backends[failed->backend].label(), out);
  } else if (!wire::hides_reply(opcode, BinaryStatusCode::kOk)) {
    out = replies.front();
  }
}

}  // namespace quorate::memcached
