// FanOut: copies a message to the subscribers of its topic, no faster than max_memory allows. It
// also closes the subscribers that have missed a message. Feeds and its parts call it.
//
// One read from a feed can become gigabytes of output. So the copying stops when the worker's
// allowance is used up (relay/memory.h), and the feed is not read meanwhile. The worker then writes
// its sockets and sheds the clients that do not read, and the copying goes on. No command starts in
// between, so a message never reaches a client that has unsubscribed.
#pragma once

#include <deque>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proxy/redis/pushes/topics.h"

namespace quorate::redis {

class FanOut {
 public:
  FanOut(Core& relay, const Topics& topics) : relay_(relay), topics_(topics) {}

  /// Sends a whole message of a feed to the subscribers of its topic.
  void deliver(uint32_t pool, std::string_view message);
  void deliver(const Topic& topic, std::string_view message);
  /// Returns true while an earlier message waits for memory. resume() ends that.
  bool is_interrupted() const { return !interrupted_.empty(); }
  /// Stops the reading of a feed while a message is interrupted. Call this after each message.
  void pace(link::Link& feed);
  /// Goes on with the interrupted messages, and reads the feeds again.
  void resume();
  /// Returns the bound of the messages that wait for other feeds, for each of `parts` users.
  size_t max_waiting_bytes(size_t parts) const;

  /// Closes the subscribers that may have missed messages of the backend, or of its shard.
  void close_affected_subscribers(const link::Backend& backend);
  void close_all_subscribers(uint32_t pool);
  void close_keyspace_subscribers(uint32_t pool);
  /// Closes the subscribers that would have got one of these messages.
  void close_subscribers_of(uint32_t pool, const std::vector<std::string_view>& messages);
  /// Closes the subscribers of a message that is too long. `start` is the part that was kept.
  void cut_off_subscribers(uint32_t pool, std::string_view start);

 private:
  struct Interrupted {
    std::string message;
    std::vector<base::SlabId> sessions{};  ///< still to be served
  };

  void send(const base::ShortList<Subscriber>& subscribers, std::string_view message);
  void close_subscribers(uint32_t pool, auto is_affected);

  Core& relay_;
  const Topics& topics_;
  std::deque<Interrupted> interrupted_;
  std::vector<std::pair<link::Link*, uint64_t>> paused_;  // feeds, and their openings
};

}  // namespace quorate::redis
