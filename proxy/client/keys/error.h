// Error: what ends a copy of keys, such as a backup or an import. A copy is a long sequence of
// blocking steps, and any step may fail, so a step throws. The command catches, prints and exits.
#pragma once

#include <stdexcept>
#include <string>
#include <string_view>

#include "proxy/exit_code.h"

namespace quorate::keys {

class Error : public std::runtime_error {
 public:
  explicit Error(const std::string& sentence, int exit_code = kExitFailed)
      : std::runtime_error(sentence), exit_code_(exit_code) {}
  int exit_code() const { return exit_code_; }

 private:
  int exit_code_;
};

/// An error that may pass, such as a failover. RetryPolicy repeats the step.
class TransientError : public Error {
 public:
  using Error::Error;
};

/// A TransientError that has not passed within the time of its RetryPolicy.
class RepeatedError : public Error {
 public:
  using Error::Error;
};

/// What a command says after std::bad_alloc.
inline constexpr std::string_view kOutOfMemory = "this command has run out of memory";

/// Returns the start of `bytes`, with \xNN for each byte that could disturb a terminal.
std::string printable(std::string_view bytes);
/// Returns `key "NAME"`.
std::string named_key(std::string_view key);

}  // namespace quorate::keys
