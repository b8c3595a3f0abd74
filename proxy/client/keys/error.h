// Error: what ends a copy of keys, such as a backup or an import. A copy is a long sequence of
// blocking steps, and any step may fail, so a step throws. The command catches, prints and exits.
#pragma once

#include <stdexcept>
#include <string>
#include <string_view>

#include "consensus/base/format.h"
#include "consensus/base/problem.h"
#include "proxy/exit_code.h"

namespace quorate::keys {

class Error : public std::runtime_error {
 public:
  explicit Error(const std::string& sentence, int exit_code = kExitFailed)
      : std::runtime_error(sentence), exit_code_(exit_code) {}
  /// For a `sentence` with client data. `summary` says the same without any.
  Error(const std::string& sentence, const std::string& summary, int exit_code = kExitFailed)
      : std::runtime_error(sentence), summary_(summary), exit_code_(exit_code) {}
  int exit_code() const { return exit_code_; }
  /// Says where the error has happened. `summary` has no client data.
  void prepend(const std::string& sentence, const std::string& summary) {
    *this = Error(sentence + what(), summary + problem().text, exit_code_);
  }
  /// A proxy must use this, because everybody may read what it reports. A command prints what().
  base::Problem problem() const {
    const std::string summary = summary_.what();
    return summary.empty() ? base::Problem{what()} : base::Problem{summary, what()};
  }

 private:
  std::runtime_error summary_{""};  // unlike a string, it is copied without an exception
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
  explicit RepeatedError(const TransientError& last) : Error(last) {}
};

/// What a command says after std::bad_alloc.
inline constexpr std::string_view kOutOfMemory = "this command has run out of memory";

/// Returns the start of `bytes`, with \xNN for each byte that could disturb a terminal.
inline std::string printable(std::string_view bytes) {
  constexpr size_t kMaxShown = 200;
  return base::printable(bytes, kMaxShown);
}
/// Returns `key "NAME"`.
inline std::string named_key(std::string_view key) { return "key \"" + printable(key) + "\""; }

}  // namespace quorate::keys
