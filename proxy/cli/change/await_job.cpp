#include "proxy/cli/change/await_job.h"

#include <algorithm>
#include <csignal>
#include <ctime>
#include <ostream>
#include <thread>
#include <utility>

#include "consensus/base/error.h"
#include "proxy/cli/admin_client.h"
#include "proxy/common/clock.h"
#include "proxy/config/utf8.h"

namespace quorate::cli {

namespace {

constexpr base::Duration kFirstPollPause = std::chrono::milliseconds(5);
constexpr base::Duration kProgressLineInterval = std::chrono::seconds(5);

/// Sleeps. A signal that would end the process meanwhile does so only after `cancel`. A signal
/// during a poll ends the process at once, and the proxy then notices that the polls have ended.
void sleep_or_cancel(base::Duration pause, const std::function<void()>& cancel) {
  sigset_t signals;
  sigemptyset(&signals);
  for (const int number : {SIGINT, SIGTERM}) {
    struct sigaction action{};
    ::sigaction(number, nullptr, &action);
    if (action.sa_handler == SIG_DFL) sigaddset(&signals, number);
  }
  const timespec timeout{.tv_sec = pause / std::chrono::seconds(1),
                         .tv_nsec = pause % std::chrono::seconds(1) / std::chrono::nanoseconds(1)};
  sigset_t before;
  ::pthread_sigmask(SIG_BLOCK, &signals, &before);
  const int number = ::sigtimedwait(&signals, nullptr, &timeout);
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
  if (number < 0) return;
  cancel();
  static_cast<void>(std::raise(number));
}

}  // namespace

int await_job(const Job& job, std::ostream& err) {
  const base::Instant began = common::monotonic_now();
  base::Duration next_line = job.first_line;
  bool is_line_open = false;
  for (base::Duration pause = kFirstPollPause;; pause = std::min(2 * pause, job.interval)) {
    const base::Duration waited = common::monotonic_now() - began;
    const JobStatus status = job.poll(waited);
    if (!status.progress.empty() && job.redraws) {
      err << "\r" << status.progress << "\x1b[K";
      is_line_open = true;
    } else if (!status.progress.empty() && waited >= next_line) {
      err << status.progress << "\n";
      next_line = waited + kProgressLineInterval;
    }
    if ((status.exit_code || !status.message.empty()) && std::exchange(is_line_open, false))
      err << "\n";
    err << status.message << std::flush;
    if (status.exit_code) return *status.exit_code;
    job.cancel ? sleep_or_cancel(pause, job.cancel) : std::this_thread::sleep_for(pause);
  }
}

bool ends_wait(std::string_view refusal) {
  return !refusal.empty() && !base::tells_of(refusal, base::ErrorKind::kMissedPoll);
}

std::optional<admin::StatusReply> poll_status(const std::string& admin) {
  const AdminAnswer answer = admin_get_status(admin);
  if (!answer.is_ok()) return std::nullopt;
  return reply_in<admin::StatusReply>(answer);
}

std::optional<std::string> unfinished_save(const admin::StatusReply& status,
                                           const std::string& pool, uint64_t index) {
  if (status.cluster.applied < index) return "the proxy has not applied the change";
  const auto found = std::ranges::find(status.pools, pool, &admin::PoolReply::name);
  if (found == status.pools.end()) return "the proxy does not serve the pool";
  if (found->save.empty()) return std::nullopt;
  return config::printable(found->save);
}

}  // namespace quorate::cli
