// UrgentRequests: commands for a server that may be running a long script. They wait for no other
// command, and ignore whether the server is ejected, down, or no longer a primary.
//
// Each backend has one link for them, whose handshake has only the login: a busy server refuses
// SELECT, INFO and SCRIPT LOAD. The link is closed when it has been idle for a second.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "proxy/redis/common/relay_names.h"

namespace quorate::redis {

/// A Redis answers nobody for the first 5 s of a script, unless its busy-reply-threshold is lower.
inline constexpr base::Duration kUntilBusyReply = std::chrono::seconds(6);
/// The part of that time in which the reply must arrive and be judged.
inline constexpr base::Duration kBusyReplyMargin = std::chrono::seconds(1);

class UrgentRequests final : public Receiver {
 public:
  struct Result {
    std::string_view reply;  ///< empty if no reply has come
    bool is_silent =
        false;  ///< the server has accepted the connection, but has not answered in time
  };
  using OnResult = std::function<void(const Result&)>;

  explicit UrgentRequests(Core& relay) : Receiver(relay.receivers), relay_(relay) {}

  /// Calls `on_result` once, and not before it returns.
  void ask(link::Backend& backend, std::string request, OnResult on_result);

  void on_reply(link::Link& link, link::Pending& pending, const link::ReplyPiece& piece) override;
  void on_no_reply(link::Backend& backend, const link::Pending& pending, RequestEnd end) override;
  void on_link_closing(const link::Link& link, relay::LinkLoss loss) override;
  void on_time() override;

 private:
  struct Request {
    cluster::BackendId backend;
    std::string bytes;
    OnResult on_result;
    base::Instant deadline;
    base::Instant send_at;  ///< kNever while the request is on the link
    bool is_lost = false;
  };

  void send(uint32_t number, Request& request);
  void finish(uint32_t number, const Result& result);

  Core& relay_;
  std::map<uint32_t, Request> requests_;
  uint32_t last_number_ = 0;
  std::map<cluster::BackendId, base::Instant> close_at_;
  bool may_send_again_ = false;  // the link that is closing may succeed at its next attempt
};

}  // namespace quorate::redis
