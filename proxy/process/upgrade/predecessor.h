// Predecessor: the new process's side of an upgrade (protocol.h). Receives the listening sockets,
// says when this process can serve, and receives clients until the old process ends.
//
// Runs on the control loop. Called by Takeover.
#pragma once

#include <uv.h>

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "proxy/common/listening_sockets.h"
#include "proxy/process/upgrade/channel.h"
#include "proxy/worker/transfer_batch.h"

namespace quorate::process::upgrade {

class Predecessor final : private Channel::Listener {
 public:
  struct Upcalls {
    std::function<void(const Script&)> on_script;
    std::function<void(const Stages&)> on_stages;
    /// Returns true if this process now accepts connections.
    std::function<bool(const Commit&)> on_commit;
    /// The old process has been told, and stops accepting.
    std::function<void()> on_serving;
    std::function<void(worker::TransferredClient)> on_client;
    /// The old process has gone before its Commit.
    std::function<void()> on_abandoned;
  };

  Predecessor(uv_loop_t* loop, Upcalls upcalls);

  /// Returns a problem, or nullopt. Runs the loop until the offer is there, and gives the
  /// sockets to `sockets`.
  std::optional<std::string> await_offer(common::Descriptor channel,
                                         common::ListeningSockets& sockets);
  /// Returns an empty offer if no upgrade has started this process.
  const Offer& offer() const { return offer_; }
  /// Returns the time of the message ReadySince, or 0.
  uint64_t ready_since_ms() const { return ready_since_ms_; }
  /// Returns true between the offer and the commit. The old process still owns everything.
  bool is_taking_over() const { return stage_ != Stage::kNone && stage_ != Stage::kServing; }
  /// Returns true if report() without a blocker says that this process is ready.
  bool has_joined() const { return stage_ == Stage::kJoined; }
  /// Returns true while clients may still come.
  bool is_there() const { return channel_.is_open(); }

  /// Adds a warning to the answer of `quorate upgrade`.
  void warn(std::string warning);
  void say_subscribed();
  /// This process has its place in the cluster, or needs none.
  void say_joined();
  /// Says Ready once the process has joined and `blocker` is empty.
  void report(const std::string& blocker);
  void close() { channel_.close(); }

 private:
  enum class Stage { kNone, kGreeted, kOffered, kJoined, kReady, kServing };

  void on_message(Message message, common::Descriptor descriptor) override;
  void on_closed(const std::string& problem) override;
  void on_greeting_answered(Message& message, common::Descriptor descriptor);
  void commit(const Commit& terms);
  void refuse(const std::string& problem);

  uv_loop_t* loop_;
  Upcalls upcalls_;
  Channel channel_;
  Stage stage_ = Stage::kNone;
  std::optional<std::string> problem_;
  std::vector<common::ListeningSockets::Entry> sockets_;
  common::Descriptor error_output_;
  Offer offer_;
  uint64_t ready_since_ms_ = 0;
  bool has_offer_ = false;
  std::vector<std::string> warnings_;
  std::string blocker_;
};

}  // namespace quorate::process::upgrade
