// Takeover: the new process's side of an upgrade (protocol.h). It receives the listening sockets,
// says when this process can serve, and holds the ports back until the old process commits. Then it
// receives clients until that process ends. In any other start it does nothing. A component of
// Process.
#pragma once

#include <uv.h>

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proxy/control/io/component.h"
#include "proxy/process/admin_port.h"
#include "proxy/process/listeners.h"
#include "proxy/process/membership_driver.h"
#include "proxy/process/upgrade/channel.h"
#include "proxy/process/upgrade/state_transfer.h"
#include "proxy/worker/transfer_batch.h"

namespace quorate::process {

struct TakeoverDependencies {
  uv_loop_t* loop_;
  common::ListeningSockets& sockets_;
  Listeners& listeners_;
  AdminPort& admin_port_;
  MembershipDriver& membership_;
  StateTransfer& state_;
};

class Takeover final : public control::Component, upgrade::Channel::Listener, TakeoverDependencies {
 public:
  struct Upcalls {
    /// Returns false if that has failed, and the process has stopped. Opens the admin port and
    /// writes the ready file.
    std::function<bool()> open_ports;
    std::function<void()> publish_plan;
    /// The old process stops accepting.
    std::function<void()> on_serving;
    std::function<void(worker::TransferredClient)> on_client;
    /// An announced client will not come; without an id, none will.
    std::function<void(std::optional<uint64_t>)> stop_expecting;
    /// Stops the process. `why` may be empty.
    std::function<void(std::string_view event, const std::string& why)> fail;
  };

  Takeover(const TakeoverDependencies& dependencies, Upcalls upcalls)
      : TakeoverDependencies(dependencies), upcalls_(std::move(upcalls)) {}

  /// Returns an error text, or nullopt. Blocks until the old process has sent its sockets and its
  /// offer.
  std::optional<std::string> await_offer(common::Descriptor channel);
  /// Takes the old process's place in the cluster. REQUIRES: the workers run.
  void begin();
  void on_tick(const control::Tick& tick) override;
  void close() override { channel_.close(); }

  /// Returns an empty offer if no upgrade has started this process.
  const upgrade::Offer& offer() const { return offer_; }
  /// Returns the time of the message ReadySince, or 0.
  uint64_t ready_since_ms() const { return ready_since_ms_; }
  /// Returns the text of the message Databases, if one has come.
  const std::optional<std::string>& databases() const { return databases_; }
  /// Returns true between the offer and the commit. The old process still owns everything.
  bool is_taking_over() const { return stage_ != Stage::kNone && stage_ != Stage::kServing; }
  /// Returns true while clients may still come from the old process.
  bool awaits_clients() const { return channel_.is_open(); }
  void answer(upgrade::Expects expects) { channel_.send(expects); }

 private:
  /// From kJoined on, this process has its place in the cluster, or needs none.
  enum class Stage { kNone, kGreeted, kOffered, kJoined, kReady, kServing };

  void on_message(upgrade::Message message, common::Descriptor descriptor) override;
  void on_closed(const std::string& problem) override;
  void on_greeting_answered(upgrade::Message& message, common::Descriptor descriptor);
  void on_client(session::MovedClient client, common::Descriptor socket);
  void on_commit(const upgrade::Commit& commit);
  void refuse(const std::string& problem);
  /// Adds warnings to the answer of `quorate upgrade`.
  void warn(const std::vector<std::string>& warnings);

  const Upcalls upcalls_;
  upgrade::Channel channel_{loop_};  ///< to the old process
  Stage stage_ = Stage::kNone;
  std::optional<std::string> problem_;
  std::vector<common::ListeningSockets::Entry> received_sockets_;
  common::Descriptor error_output_;
  upgrade::Offer offer_;
  uint64_t ready_since_ms_ = 0;
  std::optional<std::string> databases_;
  bool has_offer_ = false;
  std::vector<std::string> warnings_;
  std::string blocker_;  ///< as last told to the old process
};

}  // namespace quorate::process
