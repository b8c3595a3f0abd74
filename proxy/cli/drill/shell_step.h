// ShellStep: runs an operator's `run` and `undo` commands with /bin/sh.
//
// Invariant: once `run` may have started, `undo` runs exactly once, also if this process is killed.
// For that a second shell, the guard, is started first. It waits for the end of a pipe, which comes
// when this process closes the pipe or dies. The guard then kills an unfinished `run`, and runs
// `undo`.
//
// Each command has a session of its own, so Ctrl-C does not reach it, and it has no terminal. Its
// output goes to a nameless file: a server that it starts must not hold the caller's pipes.
#pragma once

#include <sys/types.h>

#include <cstdio>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "proxy/common/descriptor.h"
#include "proxy/drill/plan/scenario.h"

namespace quorate::cli {

class ShellStep {
 public:
  /// Called while a command runs. Returns false to kill `run`; `undo` is not killed by it.
  using Waiting = std::function<bool()>;

  explicit ShellStep(drill::Step step) : step_(std::move(step)) {}

  /// Both return what went wrong, or nullopt.
  std::optional<std::string> run(const Waiting& waiting);
  std::optional<std::string> undo(const Waiting& waiting);

 private:
  std::optional<std::string> start_guard();
  void tell_guard(const std::string& line) const;
  std::optional<std::string> wait_for(pid_t pid, const char* what, const Waiting& waiting) const;
  std::string last_output(off_t from) const;

  drill::Step step_;
  std::shared_ptr<std::FILE> output_;
  pid_t guard_ = 0;
  common::Descriptor to_guard_;  ///< closing it lets `undo` start, if that has not run
};

}  // namespace quorate::cli
