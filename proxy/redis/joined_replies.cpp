#include "proxy/redis/joined_replies.h"

#include <string_view>
#include <utility>

#include "backends/wire/resp_write.h"
#include "consensus/base/saturating.h"
#include "consensus/base/text.h"
#include "proxy/redis/common/errors.h"
#include "proxy/redis/common/hidden_keys.h"
#include "proxy/redis/data/config_secrets.h"
#include "proxy/redis/prefixes/cross_pool_commands.h"
#include "proxy/redis/prefixes/cross_pool_listings.h"
#include "proxy/redis/quorum/quorum_data_commands.h"
#include "proxy/redis/quorum/quorum_transactions.h"
#include "proxy/redis/slowlog/slowlog_commands.h"

namespace quorate::redis {

[[gnu::always_inline]] inline void JoinedReplies::append_failure(const Join& join) {
  size_t executed = 0;
  for (const relay::Fragment& fragment : join.memory.fragments) {
    const bool answered = fragment.end == relay::FragmentEnd::kAnswered;
    executed += answered && !fragment.reply.starts_with('-') ? 1 : 0;
  }
  const bool in_part = join.is_write && executed > 0 && join.kind != JoinKind::kFirstSuccess;
  const auto executed_in_part = [&](const relay::Fragment& fragment, const std::string& why) {
    wire::append_error(text_, "INDETERMINATE executed in part: backend " +
                                  relay_.backends[fragment.backend].label() + " " + why);
  };
  if (const relay::Fragment* failed = join.first_without_reply()) {
    if (in_part && failed->end != relay::FragmentEnd::kUnknown) {
      executed_in_part(*failed, "unavailable");
    } else {
      append_no_reply(text_, relay_.backends[failed->backend], failed->request_end());
    }
  } else if (join.lacks_memory) {
    wire::append_error(text_, kNoMemoryForReply);
  } else if (join.is_too_large()) {
    wire::append_error(text_,
                       "ERR reply is larger than max_split, and comes from several backends");
  } else if (const relay::Fragment* error = join.first_error(); error != nullptr && in_part) {
    const std::string_view said = error->reply;
    executed_in_part(*error, "said: " + std::string(said.substr(1, said.find("\r\n") - 1)));
  }
}

[[gnu::always_inline]] inline void JoinedReplies::append_rewritten(const Session& session,
                                                                   const Join& join) {
  if (join.kind == JoinKind::kReceivers) {
    const std::string_view reply = join.memory.fragments[0].reply;
    const auto counted = base::parse_integer<int64_t>(reply.substr(1, reply.find("\r\n") - 1));
    if (!reply.starts_with(':') || !counted) {
      text_ = reply;
      return;
    }
    const bool is_shard = join.opcode == static_cast<uint16_t>(wire::RedisCommand::kSpublish);
    const uint64_t unseen = relay_.facts.subscriber_counts.unseen_receivers(
        relay_.backends[join.memory.fragments[0].backend].pool(), join.memory.keys, is_shard);
    wire::append_integer(text_, base::saturating_add(*counted, static_cast<int64_t>(unseen)));
  } else if (join.kind == JoinKind::kSettings) {
    text_ = without_secrets(join.memory.fragments[0].reply,
                            slowlog_settings(relay_.facts.slow_log, session.listener_pool));
  } else if (join.kind == JoinKind::kScan && !join.first_error()) {
    scans_.render(join, text_);
  }
}

void JoinedReplies::render(const Session& session, const Join& join, base::ByteChain& out) {
  text_.clear();
  switch (join.kind) {
    case JoinKind::kExec: return exec_replies_.keep(session, join);
    case JoinKind::kInfo: info_.render(session, join, text_); break;
    case JoinKind::kValues:
    case JoinKind::kParts: QuorumDataCommands::render(session, join, text_); break;
    case JoinKind::kWatched: QuorumTransactions::on_watched(session, join, text_); break;
    case JoinKind::kCrossPool: CrossPoolCommands::render(relay_, session, join, text_); break;
    case JoinKind::kListing: CrossPoolListings::render(relay_, session, join, text_); break;
    case JoinKind::kVisibleKeys:
      append_failure(join);
      if (text_.empty()) render_visible_keys(relay_, session, join, text_);
      break;
    default:
      append_failure(join);
      if (text_.empty()) append_rewritten(session, join);
      if (!text_.empty()) break;
      if (join.render(relay_.chunks, out)) return;
      wire::append_error(text_, kRepliesDoNotFit);
  }
  out.append(relay_.chunks, text_);
  trim_scratch(text_);
}

}  // namespace quorate::redis
