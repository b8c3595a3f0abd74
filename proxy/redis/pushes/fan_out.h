// FanOut: copies a message to the subscribers of its topic, no faster than max_memory allows.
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

#include "consensus/base/short_list.h"
#include "proxy/redis/common/relay_names.h"

namespace quorate::redis {

class FanOut {
 public:
  explicit FanOut(Core& relay) : relay_(relay) {}

  void send(const base::ShortList<session::Subscriber>& subscribers, std::string_view message);
  bool is_interrupted() const { return !interrupted_.empty(); }
  /// Stops the reading of a feed while a message is interrupted. Call this after each message.
  void pace(link::Link& feed);
  /// Goes on with the interrupted messages, and reads the feeds again.
  void resume();

 private:
  struct Interrupted {
    std::string message;
    std::vector<base::SlabId> sessions{};  ///< still to be served
  };

  Core& relay_;
  std::deque<Interrupted> interrupted_;
  std::vector<std::pair<link::Link*, uint64_t>> paused_;  // feeds, and their openings
};

}  // namespace quorate::redis
