#include "proxy/relay/shared/audited_commands.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace quorate::relay {

bool add_details(std::string& details, std::string_view more) {
  constexpr size_t kMaxBytes = 1000;  // the audit log cuts a text after 1,024 bytes
  constexpr std::string_view kSeparator = ", ";
  constexpr std::string_view kFull = "and more";
  while (!more.empty() && !details.ends_with(kFull)) {
    const std::string_view item = more.substr(0, more.find(kSeparator));
    more.remove_prefix(std::min(more.size(), item.size() + kSeparator.size()));
    const auto enclosed = [&](std::string_view text) {
      return std::string(kSeparator).append(text).append(kSeparator);
    };
    if (enclosed(details).contains(enclosed(item))) continue;
    if (!details.empty()) details.append(kSeparator);
    details.append(details.size() + item.size() <= kMaxBytes ? item : kFull);
  }
  return !details.ends_with(kFull);
}

void AuditedCommands::add(Record record, const std::string& host) {
  const std::lock_guard lock(mutex_);
  decltype(sources_)::key_type key{record.pool, record.command, record.user, host};
  if (sources_.size() >= kMaxSources && !sources_.contains(key))
    key = {record.pool, record.command, record.user, ""};
  Record& untold = sources_[key].untold;
  record.count += untold.count;
  add_details(untold.detail, record.detail);
  record.detail = std::move(untold.detail);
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
