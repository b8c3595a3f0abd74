// ClientTransfer: the old process's side of an upgrade, once the new process serves. Passes the
// clients that the workers give up (relay/clients/session_transfer.h) through the channel, and
// knows when none is left.
//
// Only a few clients of each worker are on their way at a time. That bounds the channel's queue,
// and a client with a command does not wait behind thousands of idle ones. Runs on the control
// loop.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "proxy/common/mailbox.h"
#include "proxy/control/io/worker_queries.h"
#include "proxy/process/upgrade/channel.h"
#include "proxy/worker/transfer_batch.h"

namespace quorate::process::upgrade {

class ClientTransfer final : private Channel::Listener {
 public:
  /// Makes the workers stop accepting. `before_clients` sends what the clients may depend on.
  ClientTransfer(Channel& channel, const control::Workers& workers, common::Mailbox& mailbox,
                 uint16_t format, base::Duration drain_timeout,
                 std::function<void()> before_clients);

  /// Returns false if a worker of this process must take the client first.
  bool can_pass_on(const session::MovedClient& client) const {
    return client.step == session::MovedClient::Step::kOnly &&
           (takes_state_ || !client.has_state());
  }
  /// Passes on a client that has just come from an even older process. That process has had the
  /// client's memory and descriptor, so its clients bound these.
  void pass_on(worker::TransferredClient transferred);

  uint64_t moved() const { return moved_; }
  uint64_t staying() const;
  /// Returns true while clients are on their way, or a worker has not reported yet.
  bool has_clients() const;
  /// Returns true if every client has arrived or ended.
  bool is_complete() const;

 private:
  /// A MovedClient that has not arrived yet.
  struct Sent {
    worker::Worker* sender;  ///< nullptr after pass_on()
    bool is_announcement;
  };

  void on_clients(uint32_t worker, worker::TransferBatch& clients);
  void on_message(Message message, common::Descriptor descriptor) override;
  void on_closed(const std::string& problem) override;

  Channel& channel_;
  const control::Workers& workers_;
  const bool takes_state_;
  std::function<void()> before_clients_;
  std::vector<std::optional<uint32_t>> staying_;  // by worker; nullopt before its first report
  std::deque<Sent> sent_;
  uint64_t moved_ = 0;
};

}  // namespace quorate::process::upgrade
