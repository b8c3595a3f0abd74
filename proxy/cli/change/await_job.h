// The one poller for long work: slot moves, switchovers, drains, sweeps for orphans. A Job says
// how to read the progress; await_job() polls, shows the progress, and passes Ctrl-C on.
//
// Work that follows a change of the map is known by the log index of that change. The status page
// shows its progress, and it goes on without this command. Other work has an id at one proxy
// (control/io/job.h), and can be cancelled.
#pragma once

#include <chrono>
#include <functional>
#include <iosfwd>
#include <optional>
#include <string>
#include <string_view>

#include "consensus/base/time.h"
#include "proxy/admin/status_reply.h"

namespace quorate::cli {

struct JobStatus {
  std::optional<int> exit_code{};  ///< set when the wait is over
  std::string progress{};          ///< one line without its line break, or "" to show nothing
  std::string message{};           ///< whole lines, which are printed at once
};

struct Job {
  /// Asks the proxy once. `waited` is the time since the wait has begun.
  std::function<JobStatus(base::Duration waited)> poll;
  /// Called before SIGINT or SIGTERM ends the command. Empty if the work goes on.
  std::function<void()> cancel{};
  /// The longest pause between two polls. The first pauses are shorter.
  base::Duration interval = std::chrono::milliseconds(50);
  /// The progress is printed after this time, and then every five seconds.
  base::Duration first_line = std::chrono::seconds(5);
  bool redraws = false;  ///< each progress replaces the last one instead, on a terminal
};

/// Returns the exit code of the job's last status.
int await_job(const Job& job, std::ostream& err);

/// Returns true if the leader's note about a server (cluster::JoinRefusal) ends the wait for that
/// server. A missed poll does not, because the server may answer the next one.
bool ends_wait(std::string_view refusal);

/// Returns the status page of the proxy, or nullopt if it does not answer. Prints nothing.
std::optional<admin::StatusReply> poll_status(const std::string& admin);
/// Returns why the pool's saves are not finished, as far as they were requested up to the log
/// entry `index`; or nullopt. The text is safe for a terminal.
std::optional<std::string> unfinished_save(const admin::StatusReply& status,
                                           const std::string& pool, uint64_t index);

}  // namespace quorate::cli
