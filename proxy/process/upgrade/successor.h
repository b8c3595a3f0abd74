// Successor: the old process's side of an upgrade, from the start of the new program until that
// program serves (protocol.h). If anything goes wrong, the new program is killed, and the old
// process has lost nothing. Runs on the control loop. Called by Upgrader.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "consensus/base/time.h"
#include "proxy/process/upgrade/channel.h"
#include "proxy/process/upgrade/new_program.h"
#include "proxy/process/upgrade/outcome.h"

namespace quorate::process::upgrade {

class Successor final : private Channel::Listener {
 public:
  struct Upcalls {
    std::function<std::optional<std::string>()> send_offer;  ///< returns a problem, or nullopt
    std::function<void()> on_subscribed;
    std::function<void()> send_commit;
    /// Ends each attempt. After a success, the callee takes the channel over.
    std::function<void(Outcome)> on_end;
  };

  Successor(Channel& channel, Upcalls upcalls);

  /// Starts the program, which has `timeout` to serve. REQUIRES: !is_starting().
  void start(const std::vector<std::string>& command, base::Duration timeout, base::Instant now);
  bool is_starting() const { return stage_ != Stage::kNone; }
  /// Returns the format that both processes use.
  uint16_t format() const { return format_; }
  /// Ends an attempt, if there is one, with this problem.
  void give_up(const std::string& problem);
  void on_tick(base::Instant now);

 private:
  /// The message that comes next.
  enum class Stage { kNone, kHello, kSubscribed, kReady, kServing };

  void on_message(Message message, common::Descriptor descriptor) override;
  void on_closed(const std::string& problem) override;
  void on_hello(const Hello& hello);

  Channel& channel_;
  Upcalls upcalls_;
  Stage stage_ = Stage::kNone;
  uint16_t format_ = kOldestFormat;
  std::string path_;
  std::optional<NewProgram> program_;  // after a failure: until its end was seen
  base::Duration timeout_{};
  base::Instant deadline_{};
  std::string waits_for_;
  Outcome outcome_;
};

}  // namespace quorate::process::upgrade
