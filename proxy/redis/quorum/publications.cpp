#include "proxy/redis/quorum/publications.h"

#include "backends/redis/quorum/script_effects.h"
#include "backends/wire/resp_write.h"
#include "proxy/quorum/limits.h"
#include "proxy/redis/quorum/quorum_links.h"

namespace quorate::redis {

void Publications::add(const std::string& messages) {
  if (bytes_ >= kMaxBytes) return;
  bytes_ += messages.size();
  waiting_.push_back(messages);
}

void Publications::send(const Receiver& receiver) {
  while (!waiting_.empty()) {
    std::string_view rest = std::string_view(waiting_.front()).substr(sent_of_front_);
    while (const auto message = take_message(rest)) {
      if (!send_one(message->command, message->channel, message->payload, receiver))
        return relay_.turn.wake_in(quorum::limits::kRetryDelay);
      sent_of_front_ = waiting_.front().size() - rest.size();
    }
    bytes_ -= waiting_.front().size();
    waiting_.pop_front();
    sent_of_front_ = 0;
  }
}

// The requests have no owner, so their replies are dropped.
bool Publications::send_one(std::string_view command, std::string_view channel,
                            std::string_view payload, const Receiver& receiver) {
  const PoolPlan& pool = *relay_.pools[pool_].plan;
  if (copies_messages(relay_, pool))
    return writer_.send(pool, command, channel, payload, receiver, {}) != 0;
  link::Link* link = link_for(channel);
  if (link == nullptr) return false;
  std::string bytes;
  wire::append_command(bytes, {command, channel, payload});
  send_on_quorum_link(relay_, receiver, *link, bytes, {}, 1);
  return true;
}

link::Link* Publications::link_for(std::string_view channel) {
  const auto ready = [this](link::Backend& backend) {
    link::Link* link = quorum_link(relay_, backend);
    return link != nullptr && link->state() == link::LinkState::kReady ? link : nullptr;
  };
  PoolRuntime& pool = relay_.pools[pool_];
  if (link::Link* link = ready(relay_.backends.for_key(pool, channel))) return link;
  for (const cluster::BackendId backend : pool.plan->nodes) {
    if (link::Link* link = ready(relay_.backends[backend])) return link;
  }
  return nullptr;
}

}  // namespace quorate::redis
