#include "proxy/process/upgrade/successor.h"

#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <utility>

#include "proxy/common/clock.h"
#include "proxy/common/log.h"
#include "proxy/config/units.h"
#include "proxy/exit_code.h"

namespace quorate::process::upgrade {

namespace {

/// After the Commit, the new process may have clients, so it gets at least this time to say so.
constexpr base::Duration kTimeToCommit = std::chrono::seconds(10);

}  // namespace

Successor::Successor(Channel& channel, Upcalls upcalls)
    : channel_(channel), upcalls_(std::move(upcalls)) {}

void Successor::start(const std::vector<std::string>& command, base::Duration timeout,
                      base::Instant now) {
  if (program_) program_->end();
  program_.reset();
  stage_ = Stage::kHello;
  path_ = command.front();
  timeout_ = timeout;
  deadline_ = now + timeout;
  waits_for_.clear();
  outcome_ = {};
  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0) {
    return give_up("cannot start " + path_ + ": " + std::strerror(errno));
  }
  const common::Descriptor far_end(ends[1]);
  if (!channel_.open(common::Descriptor(ends[0]), *this)) return give_up("cannot watch a socket");
  auto started = NewProgram::start(command, far_end);
  if (!started.ok()) return give_up("cannot start " + path_ + ": " + started.error());
  program_.emplace(std::move(started).value());
}

void Successor::give_up(const std::string& problem) {
  if (!is_starting()) return;
  stage_ = Stage::kNone;
  if (program_) program_->kill();
  channel_.close();
  upcalls_.on_end({.problem = problem, .output = program_ ? program_->output() : ""});
}

void Successor::on_tick(base::Instant now) {
  if (!program_) return;
  if (const auto end = program_->end()) {
    const bool refuses_option = stage_ == Stage::kHello && program_->exit_code() == kExitUsage;
    give_up(path_ + " " + *end +
            (refuses_option
                 ? ": it seems to be a release that cannot take over, so it needs a restart"
                 : ""));
    program_.reset();
  } else if (is_starting() && deadline_ <= now) {
    give_up(path_ + " did not serve within " + config::duration_text(timeout_) +
            ", and was killed" + (waits_for_.empty() ? "" : "; it was waiting for: " + waits_for_));
  }
}

/// A program that has closed its end is about to exit, and on_tick() will tell how.
void Successor::on_closed(const std::string& problem) {
  if (!problem.empty()) give_up("cannot talk with " + path_ + ": " + problem);
}

void Successor::on_message(Message message, common::Descriptor /*descriptor*/) {
  if (const auto* hello = std::get_if<Hello>(&message);
      hello != nullptr && stage_ == Stage::kHello) {
    on_hello(*hello);
  } else if (auto* waiting = std::get_if<Waiting>(&message)) {
    waits_for_ = std::move(waiting->reason);
  } else if (std::holds_alternative<Subscribed>(message) && stage_ == Stage::kSubscribed) {
    stage_ = Stage::kReady;
    upcalls_.on_subscribed();
  } else if (auto* ready = std::get_if<Ready>(&message);
             ready != nullptr && stage_ == Stage::kReady) {
    stage_ = Stage::kServing;
    waits_for_.clear();
    deadline_ = std::max(deadline_, common::monotonic_now() + kTimeToCommit);
    outcome_.warnings = std::move(ready->warnings);
    upcalls_.send_commit();
  } else if (std::holds_alternative<Serving>(message) && stage_ == Stage::kServing) {
    stage_ = Stage::kNone;
    common::print_error_output(std::string(program_->output()));
    // The child is never reaped: if it ends, the service manager must inherit its exit status.
    program_.reset();
    upcalls_.on_end(std::move(outcome_));
  } else {
    give_up(path_ + " sent a message out of order");
  }
}

void Successor::on_hello(const Hello& hello) {
  if (kFormat < hello.oldest_format || hello.newest_format < kOldestFormat) {
    return give_up("release " + hello.release + " reads the handover formats " +
                   std::to_string(hello.oldest_format) + " to " +
                   std::to_string(hello.newest_format) + ", but this process writes format " +
                   std::to_string(kOldestFormat) + " or " + std::to_string(kFormat) +
                   ", so it needs a restart");
  }
  stage_ = Stage::kSubscribed;
  format_ = std::min(hello.newest_format, kFormat);
  outcome_.new_pid = hello.pid;
  outcome_.new_release = hello.release;
  if (const auto problem = upcalls_.send_offer()) give_up(*problem);
}

}  // namespace quorate::process::upgrade
