// What a backup, a restore, an import and `pool reencrypt` share: their progress, their retries,
// the signals that end them, and the report of a failure.
#pragma once

#include <fmt/format.h>

#include <csignal>
#include <cstdint>
#include <functional>
#include <new>
#include <optional>
#include <string>

#include "proxy/cli/backup/commands.h"
#include "proxy/cli/backup/key_types.h"
#include "proxy/cli/backup/progress.h"
#include "proxy/cli/drill/interruptions.h"
#include "proxy/exit_code.h"

namespace quorate::backup {

/// Decides which signals end the command. Its RetryPolicy asks between the steps.
class StopSignals {
 public:
  /// Returns why the work must end, or nullopt.
  std::optional<std::string> interruption() const {
    if (signals_.count() > tolerated_) return "stopped by " + signals_.last();
    return std::nullopt;
  }
  /// From now on the first signal only sets is_asked_to_end().
  void tolerate_one() { tolerated_ = 1; }
  /// From now on any further signal ends the work.
  void tolerate_no_more() { tolerated_ = signals_.count(); }
  bool is_asked_to_end() const { return signals_.count() > 0; }

 private:
  cli::Interruptions signals_;
  int tolerated_ = 0;
};

/// What each of these commands needs while it runs.
struct CommandRun {
  CommandRun(const Options& given, std::ostream& err)
      : options(given), progress(err, given.is_terminal) {
    std::signal(SIGXFSZ, SIG_IGN);  // so that a write fails, and a partial file is removed
  }

  /// Returns the exit code of `work`. If that throws, prints why, and then `aftermath`.
  int attempt(const std::function<int()>& work) {
    try {
      return work();
    } catch (const Error& error) {
      progress.note(fmt::format("quorate: {}\n{}", error.what(), aftermath));
      return error.exit_code();
    } catch (const std::bad_alloc&) {
      progress.note(fmt::format("quorate: {}\n{}", kOutOfMemory, aftermath));
      return kExitFailed;
    }
  }

  const Options& options;
  Progress progress;
  StopSignals signals;
  RetryPolicy retry_policy{options.retry_for,
                           {.note = [this](const std::string& line) { progress.note(line); },
                            .interruption = [this] { return signals.interruption(); }}};
  std::string aftermath;  ///< what a failure would leave behind now
};

/// Returns the final path of a backup with so many keys.
using PathForKeys = std::function<std::string(uint64_t keys)>;
/// The work of `quorate backup`. Returns the report.
std::string save_pool(CommandRun& run, const PathForKeys& path_for);
/// The work of `quorate restore`. Returns the exit code.
int restore_pool(CommandRun& run, std::ostream& out);

}  // namespace quorate::backup
