// Interruptions: counts SIGINT, SIGTERM and SIGHUP while it lives, so that a drill can end its
// fault and report. The third Ctrl-C ends the process, as if it were killed. SIGPIPE and Ctrl-Z are
// ignored, because a process that is gone or stopped cannot end a fault in time. There is at most
// one at a time.
#pragma once

#include <array>
#include <csignal>
#include <string>

namespace quorate::cli {

class Interruptions {
 public:
  Interruptions();
  Interruptions(const Interruptions&) = delete;
  Interruptions& operator=(const Interruptions&) = delete;
  ~Interruptions();

  int count() const;
  /// Returns "Ctrl-C", "SIGTERM" or "SIGHUP". REQUIRES: count() > 0.
  std::string last() const;

 private:
  static constexpr std::array kSignals = {SIGINT, SIGTERM, SIGHUP, SIGPIPE, SIGTSTP, SIGCHLD};

  std::array<struct sigaction, kSignals.size()> earlier_{};
};

}  // namespace quorate::cli
