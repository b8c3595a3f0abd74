#include "proxy/process/upgrade/new_program.h"

#include <fcntl.h>
#include <spawn.h>
#include <sys/auxv.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <filesystem>
#include <system_error>
#include <utility>

#include "consensus/base/limits.h"

namespace quorate::process::upgrade {

namespace {

constexpr int kChannelDescriptor = 3;
constexpr size_t kMaxOutputBytes = 32 * limits::kKiB;

/// Returns the environment without the variables that systemd has meant for this process alone.
std::vector<char*> environment_to_pass() {
  std::vector<char*> passed;
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::string_view text = *entry;
    const std::string_view name = text.substr(0, text.find('='));
    const bool is_own = name == "WATCHDOG_PID" || name == "LISTEN_PID" || name == "LISTEN_FDS" ||
                        name == "LISTEN_FDNAMES";
    if (!is_own) passed.push_back(*entry);
  }
  passed.push_back(nullptr);
  return passed;
}

}  // namespace

std::vector<std::string> own_command(const std::vector<std::string>& arguments) {
  std::vector<std::string> command = arguments;
  const auto option = std::ranges::find(command, kTakeOverOption);
  if (command.end() - option >= 2) command.erase(option, option + 2);
  // Without a slash, the program was found in PATH, and the kernel has noted where.
  if (command.front().find('/') == std::string::npos) {
    // NOLINTNEXTLINE(performance-no-int-to-ptr)
    command.front() = reinterpret_cast<const char*>(::getauxval(AT_EXECFN));
  }
  std::error_code error;
  const std::filesystem::path absolute = std::filesystem::absolute(command.front(), error);
  if (!error) command.front() = absolute;
  return command;
}

NewProgram::NewProgram(pid_t pid, common::Descriptor output)
    : pid_(pid), output_(std::move(output)) {}

base::Result<NewProgram, std::string> NewProgram::start(std::vector<std::string> command,
                                                        const common::Descriptor& channel) {
  common::Descriptor output(::memfd_create("quorate-upgrade", MFD_CLOEXEC));
  if (!output.is_open()) return base::Failure{std::string(std::strerror(errno))};
  command.emplace_back(kTakeOverOption);
  command.push_back(std::to_string(kChannelDescriptor));
  std::vector<char*> arguments;
  arguments.reserve(command.size() + 1);
  for (std::string& word : command) arguments.push_back(word.data());
  arguments.push_back(nullptr);

  posix_spawn_file_actions_t actions;
  ::posix_spawn_file_actions_init(&actions);
  ::posix_spawn_file_actions_adddup2(&actions, output.number(), STDERR_FILENO);
  ::posix_spawn_file_actions_adddup2(&actions, channel.number(), kChannelDescriptor);
  ::posix_spawn_file_actions_addclosefrom_np(&actions, kChannelDescriptor + 1);
  // Unlike fork(), posix_spawn() copies no page table, so the workers do not stand still.
  pid_t pid = 0;
  const int error = ::posix_spawn(&pid, arguments.front(), &actions, nullptr, arguments.data(),
                                  environment_to_pass().data());
  ::posix_spawn_file_actions_destroy(&actions);
  if (error != 0) return base::Failure{std::string(std::strerror(error))};
  return NewProgram(pid, std::move(output));
}

std::optional<std::string> NewProgram::end() {
  if (end_) return end_;
  int status = 0;
  const pid_t found = ::waitpid(pid_, &status, WNOHANG);
  if (found < 0) {
    end_ = "has ended";  // SIGCHLD is ignored, so the kernel has dropped the status
  } else if (found != 0 && WIFEXITED(status)) {
    exit_code_ = WEXITSTATUS(status);
    end_ = "exited with " + std::to_string(*exit_code_);
  } else if (found != 0) {
    end_ = "was ended by signal " + std::to_string(WTERMSIG(status)) + " (" +
           ::strsignal(WTERMSIG(status)) + ")";
  }
  return end_;
}

void NewProgram::kill() const {
  if (!end_) ::kill(pid_, SIGKILL);
}

std::string NewProgram::output() const {
  std::string text(kMaxOutputBytes, '\0');
  const ssize_t size = ::pread(output_.number(), text.data(), text.size(), 0);
  text.resize(static_cast<size_t>(std::max<ssize_t>(size, 0)));
  return text;
}

}  // namespace quorate::process::upgrade
