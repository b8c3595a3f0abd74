#include "proxy/cli/child.h"

#include <fcntl.h>
#include <sys/auxv.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstring>
#include <filesystem>
#include <thread>
#include <utility>

namespace quorate::cli {

using base::Failure;

base::Result<Child, std::string> Child::start(const std::vector<std::string>& command,
                                              const std::string& output) {
  std::vector<char*> arguments;
  arguments.reserve(command.size() + 1);
  for (const std::string& word : command) arguments.push_back(const_cast<char*>(word.c_str()));
  arguments.push_back(nullptr);
  // A successful exec closes this pipe. A failed exec writes errno to it.
  int report[2];
  if (::pipe2(report, O_CLOEXEC) != 0) return Failure{std::string(std::strerror(errno))};
  const pid_t parent = ::getpid();
  const pid_t pid = ::fork();
  if (pid == 0) {
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (::getppid() != parent) ::_exit(1);  // the parent died before the prctl
    ::setpgid(0, 0);                        // only the parent receives Ctrl-C
    const int log = output.empty() ? STDERR_FILENO
                                   : ::open(output.c_str(), O_WRONLY | O_CREAT | O_APPEND, 0600);
    const int null = ::open("/dev/null", O_RDONLY);
    ::dup2(null, STDIN_FILENO);
    ::dup2(log >= 0 ? log : null, STDOUT_FILENO);
    ::dup2(log >= 0 ? log : null, STDERR_FILENO);
    ::execvp(arguments[0], arguments.data());
    const int error = errno;
    static_cast<void>(!::write(report[1], &error, sizeof error));
    ::_exit(127);
  }
  ::close(report[1]);
  int error = pid < 0 ? errno : 0;
  if (pid > 0) static_cast<void>(!::read(report[0], &error, sizeof error));
  ::close(report[0]);
  if (error != 0) {
    if (pid > 0) ::waitpid(pid, nullptr, 0);
    return Failure{command[0] + ": " + std::strerror(error)};
  }
  return Child(pid);
}

Child::Child(Child&& other) noexcept : pid_(std::exchange(other.pid_, 0)), status_(other.status_) {}

bool Child::runs() {
  if (pid_ != 0 && ::waitpid(pid_, &status_, WNOHANG) == pid_) pid_ = 0;
  return pid_ != 0;
}

void Child::signal(int number) {
  if (runs()) ::kill(pid_, number);
}

Child::~Child() {
  if (!runs()) return;
  ::kill(pid_, SIGTERM);
  const auto until = std::chrono::steady_clock::now() + std::chrono::seconds(2);
  while (runs()) {
    if (std::chrono::steady_clock::now() >= until) {
      ::kill(pid_, SIGKILL);
      ::waitpid(pid_, nullptr, 0);
      return;
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  }
}

std::string own_program() {
  std::error_code ignored;
  // The launcher of the tarball starts the loader as the program, and puts its own path in argv[0].
  if (::getauxval(AT_BASE) == 0) return std::filesystem::absolute(program_invocation_name, ignored);
  return std::filesystem::read_symlink("/proc/self/exe", ignored);
}

}  // namespace quorate::cli
