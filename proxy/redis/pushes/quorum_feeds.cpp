#include "proxy/redis/pushes/quorum_feeds.h"

#include "backends/wire/resp_write.h"
#include "proxy/redis/common/command.h"
#include "proxy/redis/quorum/message_writer.h"

namespace quorate::redis {

void QuorumFeeds::on_message(uint32_t pool, uint32_t topic, const FeedMessage& message) {
  std::string_view payload = message.payload;
  const auto id = take_message_id(payload);
  if (!id) {
    // Keyspace events tell what quorate does on one server, not what a client has done.
    if (!is_keyspace_channel(message.channel)) fan_out_.deliver(pool, message.bytes);
    return;
  }
  bytes_ = message.before_payload;
  wire::append_bulk(bytes_, payload);
  Deduplicator& copies = pools_[pool];
  copies.on_copy(*id, topic, bytes_,
                 {.majority = majority_of_servers(*relay_.pools[pool].plan),
                  .max_bytes = fan_out_.max_waiting_bytes(pools_.size())},
                 relay_.turn.now());
  trim_scratch(bytes_);
  deliver_ready(pool, copies);
}

void QuorumFeeds::run() {
  const auto& plans = relay_.pools.plan().pools;
  std::erase_if(pools_, [&plans](const auto& entry) {
    return entry.first >= plans.size() || plans[entry.first] == nullptr;
  });
  for (auto& [pool, copies] : pools_) {
    copies.on_time(relay_.turn.now());
    deliver_ready(pool, copies);
  }
}

void QuorumFeeds::deliver_ready(uint32_t pool, Deduplicator& copies) {
  while (!fan_out_.is_interrupted()) {
    const auto message = copies.next();
    if (!message) break;
    fan_out_.deliver(pool, *message);
  }
  relay_.turn.wake_at(copies.deadline());
}

}  // namespace quorate::redis
