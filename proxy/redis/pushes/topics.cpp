#include "proxy/redis/pushes/topics.h"

#include <algorithm>
#include <functional>

#include "backends/redis/costly_commands.h"
#include "proxy/redis/pushes/feed_message.h"
#include "proxy/redis/quorum/message_writer.h"

namespace quorate::redis {

bool has_home(Core& relay, const Topic& topic, const link::Backend& backend) {
  if (topic.is_for_invalidations()) return false;
  PoolRuntime& pool = relay.pools[topic.pool];
  if (copies_messages(relay, *pool.plan)) return true;
  const bool comes_from_everywhere =
      topic.kind == TopicKind::kPattern ||
      (topic.kind == TopicKind::kChannel && is_keyspace_channel(topic.name));
  if (!comes_from_everywhere) return &relay.backends.for_key(pool, topic.name) == &backend;
  return std::ranges::find(pool.plan->nodes, backend.number()) != pool.plan->nodes.end() &&
         !pool.plan->is_off_ring(backend.number());
}

const Topic* Topics::find(uint32_t pool, TopicKind kind, std::string_view name) const {
  const auto found = topics_.find(Topic::Key{pool, kind, name});
  return found != topics_.end() ? &*found : nullptr;
}

Topics::Range Topics::of_pool(uint32_t pool, TopicKind kind, std::string_view name) const {
  return {topics_.lower_bound(Topic::Key{pool, kind, name}),
          topics_.lower_bound(Topic::Key{pool + 1, TopicKind::kChannel, {}})};
}

const Topic& Topics::find_or_add(uint32_t pool, TopicKind kind, std::string_view name) {
  if (const Topic* topic = find(pool, kind, name)) return *topic;
  if (kind == TopicKind::kPattern) glob_factors_[pool] += glob_factor(name);
  auto number = static_cast<uint32_t>(by_number_.size());
  if (free_numbers_.empty()) {
    by_number_.emplace_back();
  } else {
    std::ranges::pop_heap(free_numbers_, std::greater());
    number = free_numbers_.back();
    free_numbers_.pop_back();
  }
  by_number_[number] =
      &*topics_.insert({number, static_cast<uint16_t>(pool), kind, std::string(name)}).first;
  return *by_number_[number];
}

void Topics::erase(const Topic& topic) {
  if (topic.kind == TopicKind::kPattern) glob_factors_[topic.pool] -= glob_factor(topic.name);
  by_number_[topic.number] = nullptr;
  free_numbers_.push_back(topic.number);
  std::ranges::push_heap(free_numbers_, std::greater());
  topics_.erase(topics_.find(topic.key()));
}

std::optional<size_t> Topics::shrink() {
  if (by_number_.size() < std::max(limits::kTopicsAtOnce, 4 * topics_.size())) return std::nullopt;
  size_t size = by_number_.size();
  while (size > 0 && by_number_[size - 1] == nullptr) --size;
  if (size > by_number_.size() / 2) return std::nullopt;
  std::erase_if(free_numbers_, [size](uint32_t number) { return number >= size; });
  std::ranges::make_heap(free_numbers_, std::greater());
  free_numbers_.shrink_to_fit();
  by_number_.resize(size);
  by_number_.shrink_to_fit();
  return size;
}

}  // namespace quorate::redis
