// Publications: the messages of scripts and transactions of quorum pools, from the moment their
// change is chosen until they are sent to a server.
//
// A message goes to all servers (message_writer.h), and waits while no majority can take it. There
// is no retry. Before cluster version 3, it goes to the server that the channel's name hashes to,
// or to any other if that server has no connection.
#pragma once

#include <cstddef>
#include <deque>
#include <string>
#include <string_view>

#include "backends/link/link.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/quorum/message_writer.h"
#include "proxy/relay/shared/serving_plan.h"

namespace quorate::redis {

class Publications {
 public:
  Publications(Core& relay, cluster::PoolId pool) : relay_(relay), pool_(pool) {}

  /// Queues `messages`, in the format of take_message(). Drops them if kMaxBytes are
  /// waiting.
  void add(const std::string& messages);
  /// Sends the waiting messages in order. Schedules another attempt if some cannot be sent.
  void send(const Receiver& receiver);

 private:
  static constexpr size_t kMaxBytes = size_t{64} << 20;

  /// Returns false if the message must wait.
  bool send_one(std::string_view command, std::string_view channel, std::string_view payload,
                const Receiver& receiver);
  /// Returns nullptr if no server can take a message now.
  link::Link* link_for(std::string_view channel);

  Core& relay_;
  const cluster::PoolId pool_;
  MessageWriter writer_{relay_};
  std::deque<std::string> waiting_;
  size_t sent_of_front_ = 0;
  size_t bytes_ = 0;
};

}  // namespace quorate::redis
