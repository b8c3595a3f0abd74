// Interruptions: counts SIGINT, SIGTERM and SIGHUP while it lives, so that a drill can end its
// fault and report. It also ignores SIGPIPE: a reader that has gone must not end the drill. There
// is at most one at a time.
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
  static constexpr std::array kSignals = {SIGINT, SIGTERM, SIGHUP, SIGPIPE, SIGCHLD};

  std::array<struct sigaction, kSignals.size()> earlier_{};
};

}  // namespace quorate::cli
