#include "proxy/cli/backup/standard_streams.h"

#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstdlib>
#include <system_error>

#include "proxy/cli/output_form.h"
#include "proxy/exit_code.h"

namespace quorate::backup {

namespace {

[[noreturn]] void fail_at_stream(const std::string& name) {
  throw Error(name + ": " + std::generic_category().message(errno));
}

void await_stream(pollfd stream, const RetryPolicy& retry_policy) {
  constexpr int kBetweenChecksMs = 100;
  retry_policy.check();
  while (::poll(&stream, 1, kBetweenChecksMs) <= 0) retry_policy.check();
}

}  // namespace

std::string scratch_path() {
  const char* chosen = std::getenv("TMPDIR");
  if (chosen != nullptr && *chosen != 0) return std::string(chosen) + "/quorate";
  // /tmp is often in memory. A container with a read-only root has only /dev/shm.
  for (const std::string folder : {"/var/tmp", "/tmp", "/dev/shm"}) {
    if (::access(folder.c_str(), W_OK) == 0) return folder + "/quorate";
  }
  throw Error("no folder for temporary files is writable; name one with TMPDIR");
}

void copy_standard_input(File& file, const RetryPolicy& retry_policy) {
  if (cli::is_terminal(STDIN_FILENO)) {
    throw Error(
        "standard input is a terminal: redirect it from a file, and use no -t with kubectl or "
        "docker",
        kExitUsage);
  }
  std::string piece(size_t{128} << 10, '\0');
  while (true) {
    await_stream({STDIN_FILENO, POLLIN, 0}, retry_policy);
    const ssize_t count = ::read(STDIN_FILENO, piece.data(), piece.size());
    if (count == 0) break;
    if (count < 0 && errno == EAGAIN) continue;
    if (count < 0) fail_at_stream("standard input");
    try {
      file.append({piece.data(), static_cast<size_t>(count)});
    } catch (const Error& error) {
      throw Error(std::string(error.what()) +
                  "; the whole input is copied there first, and TMPDIR names another folder");
    }
  }
  if (file.size() == 0) throw Error("standard input is empty; kubectl and docker need -i");
}

void write_standard_output(std::string_view bytes, const RetryPolicy& retry_policy) {
  while (!bytes.empty()) {
    await_stream({STDOUT_FILENO, POLLOUT, 0}, retry_policy);
    // A pipe that is ready takes PIPE_BUF bytes without a wait.
    const ssize_t count =
        ::write(STDOUT_FILENO, bytes.data(), std::min<size_t>(bytes.size(), PIPE_BUF));
    if (count < 0 && errno == EAGAIN) continue;
    if (count < 0) fail_at_stream("standard output");
    bytes.remove_prefix(static_cast<size_t>(count));
  }
}

void sync_standard_output() {
  if (::fsync(STDOUT_FILENO) == 0 || errno == EINVAL || errno == EROFS || errno == ENOTSUP) return;
  fail_at_stream("standard output");
}

}  // namespace quorate::backup
