#include "proxy/memcached/text_broadcasts.h"

#include <algorithm>
#include <string_view>
#include <vector>

#include "backends/wire/memcached/memcached_match.h"
#include "backends/wire/memcached/memcached_reply.h"
#include "proxy/memcached/broadcast.h"
#include "proxy/memcached/stats_sum.h"
#include "proxy/memcached/text_request.h"

namespace quorate::memcached {

using wire::TextVerb;

namespace {

constexpr std::string_view kOk = "OK\r\n";

/// Returns the first error, or else the first reply that is not OK (a crawler's BUSY), or else OK.
std::string_view worst_reply(const std::vector<std::string_view>& replies) {
  const auto error =
      std::ranges::find(replies, wire::TextReplyKind::kError, wire::classify_text_reply);
  if (error != replies.end()) return *error;
  const auto other =
      std::ranges::find_if(replies, [](std::string_view reply) { return reply != kOk; });
  return other != replies.end() ? *other : kOk;
}

bool render_text_stats(std::string_view topic, const std::vector<std::string_view>& replies,
                       std::string& out) {
  const bool all_list = std::ranges::all_of(replies, [](std::string_view reply) {
    const wire::TextReplyKind kind = wire::classify_text_reply(reply);
    return kind == wire::TextReplyKind::kStats || kind == wire::TextReplyKind::kEnd;
  });
  if (!all_list) {  // "stats detail on" replies OK
    out = worst_reply(replies);
    return true;
  }
  StatsSum sum(topic);
  PrefixSum prefixes;
  for (std::string_view rest : replies) {
    while (!rest.empty() && rest != "END\r\n") {
      const std::string_view line = rest.substr(0, rest.find("\r\n"));
      rest.remove_prefix(line.size() + 2);
      if (prefixes.add(line)) continue;
      constexpr std::string_view kStat = "STAT ";
      const size_t space = line.find(' ', kStat.size());
      if (!line.starts_with(kStat) || space == std::string_view::npos) {
        out.assign(line).append("\r\n");  // an error
        return wire::classify_text_reply(line) == wire::TextReplyKind::kError;
      }
      sum.add(line.substr(kStat.size(), space - kStat.size()), line.substr(space + 1));
    }
  }
  for (const auto& line : sum.lines()) {
    out.append("STAT ").append(line.name).append(1, ' ').append(line.value).append("\r\n");
  }
  prefixes.append(out);
  out.append("END\r\n");
  return true;
}

}  // namespace

bool TextBroadcasts::needs_sync(const wire::TextRequest& request) {
  if (request.verb != TextVerb::kStats) return request.verb == TextVerb::kAdmin;
  std::string topic;
  for (const std::string_view word : request.words)
    topic.append(topic.empty() ? "" : " ").append(word);
  return !wire::is_plain_stats_topic(topic);
}

DispatchResult TextBroadcasts::send(Session& session, const wire::TextRequest& request,
                                    const char* frame) {
  const auto& nodes = relay_.pools[session.pool].plan->nodes;
  const bool is_checked = needs_sync(request);
  // A lent connection would not hold the reply until the sync marker.
  if (is_checked && session.side != nullptr) return session::Wait::kAnswered;
  const bool is_reset = !request.words.empty() && request.words[0] == "reset";
  const bool adds_up = request.verb == TextVerb::kStats && !is_reset && nodes.size() != 1;
  const relay::JoinKind kind = adds_up ? relay::JoinKind::kTextStats : relay::JoinKind::kTextFirst;
  Broadcast broadcast(relay_, may_write(request));
  const auto pick = broadcast.pick(session);
  if (pick.result == relay::Pick::kWait) return pick.wait;
  if (pick.result == relay::Pick::kUnavailable)
    return replies_.refuse(session, broadcast.first(), request.noreply);
  relay::Join& join = broadcast.send(session, forwarded_form(request, frame, text_), kind,
                                     is_checked, request.noreply);
  if (!request.words.empty()) join.memory.keys = request.words[0];
  broadcast.notify_replicas(replicas_, request);
  return kDone;
}

bool TextBroadcasts::render(const relay::Join& join, std::string& out) const {
  const auto replies = replies_of(join);
  if (join.kind == relay::JoinKind::kTextStats)
    return render_text_stats(join.memory.keys, replies, out);
  out = worst_reply(replies);
  const relay::Fragment* failed = join.first_without_reply();
  if (failed != nullptr && out == kOk) {
    out.clear();
    wire::append_text_in_part(relay_.backends[failed->backend].label(), out);
  }
  return true;
}

}  // namespace quorate::memcached
