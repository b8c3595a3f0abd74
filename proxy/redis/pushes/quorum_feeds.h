// QuorumFeeds: the messages of quorum pools. Each is published on all servers
// (redis/quorum/message_writer.h), so subscribers stay while a majority of the feeds is left.
//
// A Deduplicator for each pool decides. Feeds opens the feeds, and is the only caller.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "proxy/redis/messages/deduplicator.h"
#include "proxy/redis/pushes/fan_out.h"
#include "proxy/redis/pushes/feed_message.h"

namespace quorate::redis {

class QuorumFeeds {
 public:
  QuorumFeeds(Core& relay, FanOut& fan_out) : relay_(relay), fan_out_(fan_out) {}

  /// Takes a message of any feed of the pool. `topic` is the number of its topic.
  void on_message(uint32_t pool, uint32_t topic, const FeedMessage& message);
  /// Does the work that is due in all pools, and forgets the pools that are gone.
  void run();

 private:
  void deliver_ready(uint32_t pool, Deduplicator& copies);

  Core& relay_;
  FanOut& fan_out_;
  std::map<uint32_t, Deduplicator> pools_;
  std::string bytes_;
};

}  // namespace quorate::redis
