#include "proxy/control/workload/workload_gossip.h"

#include <algorithm>
#include <utility>

#include "consensus/base/limits.h"
#include "proxy/control/phrases.h"

namespace quorate::control {

relay::Workload& WorkloadGossip::table_of(const std::string& pool) {
  relay::Workload& table = sum_.pools[pool];
  table.share_memory(sum_.pools.size());
  return table;
}

bool WorkloadGossip::add_news(const std::string& pool, const relay::Workload& news, bool passes_on,
                              uint64_t now_ms) {
  const bool has_new_row = table_of(pool).merge(news, relay::Workload::Merge::kAdd, now_ms);
  if (!passes_on) return has_new_row;
  news_[pool].share_memory(sum_.pools.size());
  news_[pool].merge(news, relay::Workload::Merge::kAdd, now_ms);
  const auto is_refusal = [](const auto& kind) { return kind.first.refusal.has_value(); };
  is_urgent_ = is_urgent_ || has_new_row || std::ranges::any_of(news.kinds(), is_refusal);
  return has_new_row;
}

bool WorkloadGossip::add_sum(const std::string& pool, const relay::Workload& sum, uint64_t now_ms) {
  if (!table_of(pool).merge(sum, relay::Workload::Merge::kMaximum, now_ms)) return false;
  // The other members may lack that row, too.
  for (auto& [link, round] : rounds_) round.begins_at = std::min(round.begins_at, seconds_ + 2);
  return true;
}

bool WorkloadGossip::admits(uint64_t link, size_t bytes) {
  if ((admitted_bytes_[link] += bytes) <= 8 * limits::kKiB) return true;
  if ((shared_bytes_ += bytes) <= 2 * limits::kMiB) return true;
  repaired_at_ = seconds_ + kSecondsBetweenSums + sum_.pools.size();
  return false;
}

void WorkloadGossip::forget(const std::string& pool) {
  news_.erase(pool);
  sum_.pools.erase(pool);
}

std::vector<WorkloadGossip::Message> WorkloadGossip::take_news(std::span<const uint64_t> links) {
  std::vector<Message> messages;
  is_urgent_ = false;
  for (const auto& pool : std::exchange(news_, {})) {
    for (const uint64_t link : links)
      messages.push_back({link, {false, encode_workload({{pool}})}});
  }
  return messages;
}

std::vector<WorkloadGossip::Message> WorkloadGossip::on_second(std::span<const uint64_t> links,
                                                               uint64_t now_ms) {
  admitted_bytes_.clear();
  shared_bytes_ = 0;
  if (seconds_++ % kSecondsBetweenSums == 0) {
    for (auto& [name, pool] : sum_.pools) pool.expire(elapsed_ms(kRetentionMs, now_ms));
  }
  std::erase_if(rounds_, [&](const auto& one) { return !std::ranges::contains(links, one.first); });
  const auto is_due = [this](uint64_t link) { return rounds_[link].begins_at <= seconds_; };
  // The sum has the news already. They go first, or the receiver would count them twice.
  const bool sends_news =
      is_urgent_ || seconds_ % kSecondsBetweenNews == 0 || std::ranges::any_of(links, is_due);
  std::vector<Message> messages = sends_news ? take_news(links) : std::vector<Message>();
  for (const uint64_t link : links) {
    if (!is_due(link)) continue;
    Round& round = rounds_[link];
    const auto pool = std::find_if(sum_.pools.upper_bound(round.last_pool), sum_.pools.end(),
                                   [](const auto& one) { return !one.second.kinds().empty(); });
    if (pool == sum_.pools.end()) {
      round = {seconds_ + kSecondsBetweenSums};
    } else {
      round.last_pool = pool->first;
      messages.push_back({link, {true, encode_workload({{*pool}})}});
    }
  }
  return messages;
}

}  // namespace quorate::control
