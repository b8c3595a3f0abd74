#include "proxy/control/workload/refusal_history.h"

#include <algorithm>

#include "backends/link/refusals.h"
#include "proxy/control/phrases.h"

namespace quorate::control {

bool is_unexpected(const CommandUse& refusal, std::span<const std::string> accepted) {
  return !link::is_capability_probe(refusal.command, refusal.keys.prefix) &&
         !is_accepted(refusal, accepted);
}

const char* remedy_for(link::RefusalReason reason) {
  using enum link::RefusalReason;
  switch (reason) {
    case kCrossShard:
      return "keep these keys on one shard: list only the others in sharded_prefixes, or give them "
             "one hash tag";
    case kUndeclaredKey:
      return "keep these keys on one shard: list only the others in sharded_prefixes, or declare "
             "them in KEYS with one hash tag";
    case kCrossPool: return "let the application use the keys of only one pool in each command";
    case kConsistency:
      return "give the application a pool whose consistency serves this command; \"all\" serves "
             "nearly all";
    case kCompression:
      return "list these keys in compress_except, or take their entry out of compress_prefixes";
    case kEncryption:
      return "keep these keys under a prefix of their own, and list that in encrypt_except";
    case kLeases:
      return "list these keys in lease_except, or take their entry out of lease_prefixes";
    case kDatabase:
      return "let all clients select the number of the pool's setting `database`. Or remove db = 0 "
             "from the backends, if they have it, and no other program uses their databases";
    case kAdminCommand:
      return "if the client should administer the servers, grant that in `users`, or for memcached "
             "by operator_commands";
    case kReservedName: return "let the application use another name";
    case kLimit: return "send smaller commands, or raise the limit that the client's error names";
    case kUnsupported: break;
  }
  return "let the application do without this command";
}

std::vector<admin::RefusalReply> refusal_replies(const relay::Workload& workload,
                                                 bool with_prefixes) {
  constexpr size_t kMaxReplies = 32;
  std::vector<CommandUse> rows = summarize(refusals_in(workload));
  std::ranges::stable_sort(rows, std::greater(), &CommandUse::last_ms);
  std::vector<admin::RefusalReply> replies;
  for (const CommandUse& one : std::span(rows).first(std::min(rows.size(), kMaxReplies))) {
    replies.push_back({.reason = std::string(link::name_of(*one.refusal)),
                       .command = command_text(one.command),
                       .prefix = with_prefixes ? one.keys.view().text() : "",
                       .client_data_hidden = !with_prefixes && one.has_keys(),
                       .count = one.count,
                       .last_ms = one.last_ms});
  }
  return replies;
}

void RefusalHistory::add(const relay::Workload& news, std::span<const std::string> accepted,
                         uint64_t now_ms) {
  for (CommandUse& refusal : refusals_in(news)) {
    if (!is_unexpected(refusal, accepted)) continue;
    refusal.first_ms = refusal.last_ms = now_ms;
    std::deque<CommandUse>& latest = latest_[{*refusal.refusal, refusal.command}];
    latest.push_back(std::move(refusal));
    if (latest.size() > kMaxOfKind) latest.pop_front();
    if (latest_.size() <= kMaxKinds) continue;
    latest_.erase(std::ranges::min_element(
        latest_, {}, [](const auto& kind) { return kind.second.back().last_ms; }));
  }
}

std::vector<CommandUse> RefusalHistory::repeated(std::span<const std::string> accepted,
                                                 uint64_t now_ms) const {
  std::vector<CommandUse> all;
  for (const auto& [kind, latest] : latest_) {
    // The refusals of the last hour of a command count. Older ones count only if these are too few.
    std::vector<CommandUse> recent;  // the newest first
    uint64_t count = 0;
    for (auto one = latest.rbegin(); one != latest.rend(); ++one) {
      if (is_accepted(*one, accepted)) continue;
      const uint64_t window_ms = (count < kRepeatedCount ? 72 : 1) * uint64_t{3'600'000};
      if (!recent.empty() && elapsed_ms(one->last_ms, recent.front().last_ms) > window_ms) break;
      recent.push_back(*one);
      count += one->count;
    }
    if (count < kRepeatedCount) continue;
    const uint64_t last_ms = recent.front().last_ms;
    const uint64_t gap_ms =
        elapsed_ms(recent.back().last_ms, last_ms) / std::max<size_t>(recent.size() - 1, 1);
    if (elapsed_ms(last_ms, now_ms) <= std::clamp(2 * gap_ms, kShortestMs, kLongestMs))
      all.insert(all.end(), recent.begin(), recent.end());
  }
  return summarize(all);
}

}  // namespace quorate::control
