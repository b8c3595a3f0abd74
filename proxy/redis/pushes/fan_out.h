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
#include <vector>

#include "consensus/base/short_list.h"
#include "proxy/redis/common/relay_names.h"

namespace quorate::redis {

class FanOut {
 public:
  explicit FanOut(Core& relay) : relay_(relay) {}

  /// Sends a message that has arrived on `feed`.
  void send(link::Link& feed, const base::ShortList<session::Subscriber>& subscribers,
            std::string_view message);
  /// Goes on with the interrupted messages, and reads their feeds again.
  void resume();

 private:
  /// A feed has at most one interrupted message per connection.
  struct Interrupted {
    link::Link* feed;
    uint64_t opening;
    std::string message;
    std::vector<base::SlabId> sessions{};  ///< still to be served
  };

  Core& relay_;
  std::deque<Interrupted> interrupted_;
};

}  // namespace quorate::redis
