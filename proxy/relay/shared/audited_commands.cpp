#include "proxy/relay/shared/audited_commands.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace quorate::relay {

void AuditedCommands::add(Record record, const std::string& host) {
  const std::lock_guard lock(mutex_);
  decltype(sources_)::key_type key{record.pool, record.command, record.user, host};
  if (sources_.size() >= kMaxSources && !sources_.contains(key))
    key = {record.pool, record.command, "", ""};
  Record& untold = sources_[key].untold;
  record.count += untold.count;
  untold = std::move(record);
}

std::vector<AuditedCommands::Record> AuditedCommands::take(base::Instant now) {
  constexpr base::Duration kShortestPause = std::chrono::seconds(1);
  constexpr base::Duration kLongestPause = std::chrono::minutes(1);
  const std::lock_guard lock(mutex_);
  std::erase_if(sources_, [&](const auto& one) {
    return one.second.untold.count == 0 && now >= one.second.told_at + kLongestPause;
  });
  std::vector<Record> due;
  for (auto& [key, source] : sources_) {
    if (source.untold.count == 0 || now < source.told_at + source.pause) continue;
    due.push_back(std::exchange(source.untold, {.count = 0}));
    source.told_at = std::min(now, base::kNever - kLongestPause);
    source.pause = std::clamp(2 * source.pause, kShortestPause, kLongestPause);
  }
  return due;
}

}  // namespace quorate::relay
