#include "proxy/cli/drill/shell_step.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstring>
#include <thread>
#include <utility>
#include <vector>

#include "proxy/common/clock.h"

namespace quorate::cli {

namespace {

/// $1 is `undo`, and $2 its time limit in seconds, which is needed once nobody watches the guard.
/// The last line of the input is the process group of `run`, or is empty when `run` has ended. A
/// service manager sends SIGTERM to all processes at once, so the guard ignores that while it
/// waits.
constexpr const char* kGuardScript = R"(trap '' HUP INT TERM
running=
while read -r line; do running=$line; done
[ -z "$running" ] || kill -KILL "-$running" 2>/dev/null
trap - HUP INT TERM
command -v timeout >/dev/null && exec timeout -s KILL "$2" /bin/sh -c "$1"
exec /bin/sh -c "$1")";

/// Returns the new process, or the negative error number. `input` is -1 for no input.
pid_t spawn_shell(std::vector<std::string> words, int input, int output) {
  words.insert(words.begin(), {"sh", "-c"});
  std::vector<char*> arguments;
  arguments.reserve(words.size() + 1);
  for (std::string& word : words) arguments.push_back(word.data());
  arguments.push_back(nullptr);

  posix_spawn_file_actions_t files;
  ::posix_spawn_file_actions_init(&files);
  if (input >= 0) {
    ::posix_spawn_file_actions_adddup2(&files, input, STDIN_FILENO);
  } else {
    ::posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
  }
  ::posix_spawn_file_actions_adddup2(&files, output, STDOUT_FILENO);
  ::posix_spawn_file_actions_adddup2(&files, output, STDERR_FILENO);
  ::posix_spawn_file_actions_addclosefrom_np(&files, STDERR_FILENO + 1);
  posix_spawnattr_t attributes;
  ::posix_spawnattr_init(&attributes);
  sigset_t signals;
  ::sigfillset(&signals);
  ::posix_spawnattr_setsigdefault(&attributes, &signals);
  ::posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGDEF);

  pid_t pid = 0;
  const int error = ::posix_spawn(&pid, "/bin/sh", &files, &attributes, arguments.data(), environ);
  ::posix_spawnattr_destroy(&attributes);
  ::posix_spawn_file_actions_destroy(&files);
  return error == 0 ? pid : -error;
}

}  // namespace

std::optional<std::string> ShellStep::run(const Waiting& waiting) {
  std::FILE* const file = std::tmpfile();
  if (file == nullptr) return fmt::format("no file for the output: {}", std::strerror(errno));
  output_.reset(file, [](std::FILE* open) { static_cast<void>(std::fclose(open)); });
  if (auto problem = start_guard()) return problem;
  const pid_t pid = spawn_shell({step_.run}, -1, ::fileno(file));
  if (pid < 0) return fmt::format("/bin/sh does not start: {}", std::strerror(-pid));
  tell_guard(std::to_string(pid));
  const auto problem = wait_for(pid, "run", waiting);
  tell_guard("");
  if (!problem) return std::nullopt;
  return *problem + last_output(0);
}

std::optional<std::string> ShellStep::undo(const Waiting& waiting) {
  if (guard_ == 0) return std::nullopt;
  const off_t written = ::lseek(::fileno(output_.get()), 0, SEEK_CUR);
  // A guard that somebody has killed is replaced.
  if (::waitpid(guard_, nullptr, WNOHANG) == guard_) {
    if (auto problem = start_guard()) return problem;
  }
  to_guard_ = {};
  const auto problem = wait_for(std::exchange(guard_, 0), "undo", [&] {
    waiting();
    return true;
  });
  if (!problem || step_.undo.empty()) return std::nullopt;
  return *problem + last_output(written);
}

std::optional<std::string> ShellStep::start_guard() {
  int ends[2];
  if (::pipe2(ends, O_CLOEXEC) != 0) return fmt::format("no pipe: {}", std::strerror(errno));
  const common::Descriptor input(ends[0]);
  to_guard_ = common::Descriptor(ends[1]);
  const auto seconds = std::chrono::ceil<std::chrono::seconds>(step_.timeout).count() + 1;
  const pid_t pid = spawn_shell({kGuardScript, "sh", step_.undo, std::to_string(seconds)},
                                input.number(), ::fileno(output_.get()));
  if (pid < 0) return fmt::format("/bin/sh does not start: {}", std::strerror(-pid));
  guard_ = pid;
  return std::nullopt;
}

void ShellStep::tell_guard(const std::string& line) const {
  static_cast<void>(!::write(to_guard_.number(), (line + "\n").c_str(), line.size() + 1));
}

std::optional<std::string> ShellStep::wait_for(pid_t pid, const char* what,
                                               const Waiting& waiting) const {
  const base::Instant deadline = common::monotonic_now() + step_.timeout;
  int status = 0;
  while (::waitpid(pid, &status, WNOHANG) == 0) {
    const bool is_late = common::monotonic_now() >= deadline;
    if (is_late || !waiting()) {
      ::kill(-pid, SIGKILL);
      ::waitpid(pid, nullptr, 0);
      return is_late
                 ? fmt::format("{} did not end within {}", what, drill::written_time(step_.timeout))
                 : fmt::format("{} was interrupted", what);
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  if (WIFSIGNALED(status)) return fmt::format("{} was ended by signal {}", what, WTERMSIG(status));
  if (WEXITSTATUS(status) == 0) return std::nullopt;
  return fmt::format("{} exited with {}", what, WEXITSTATUS(status));
}

std::string ShellStep::last_output(off_t from) const {
  constexpr off_t kShownBytes = 300;
  const int file = ::fileno(output_.get());
  const off_t begin = std::max(from, ::lseek(file, 0, SEEK_CUR) - kShownBytes);
  std::string text(kShownBytes, '\0');
  text.resize(
      static_cast<size_t>(std::max<ssize_t>(0, ::pread(file, text.data(), text.size(), begin))));
  while (text.ends_with('\n')) text.pop_back();
  std::ranges::replace(text, '\n', ' ');
  return text.empty() ? text : ": " + text;
}

}  // namespace quorate::cli
